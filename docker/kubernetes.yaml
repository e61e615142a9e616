# Load generators on Kubernetes for a cluster of Veil that exists: a Job with a pod for each. docs/testing/drivers.md says
# how to use it.
apiVersion: batch/v1
kind: Job
metadata:
  name: veil-load
spec:
  # Each pod is a run of its own, with its own users and its own share of the load: the rate in the scenario is that of one
  # pod.
  completionMode: Indexed
  completions: 3
  parallelism: 3
  # A run that failed is a result, not something to try again, and no reason to end the other pods.
  backoffLimitPerIndex: 0
  template:
    metadata:
      labels: { app: veil-load }
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      # One a machine, as far as there are enough.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app: veil-load } }
      containers:
        - name: load
          image: veil-loadgen:latest # as pushed to your registry
          env:
            - name: SEED
              valueFrom:
                fieldRef: { fieldPath: "metadata.annotations['batch.kubernetes.io/job-completion-index']" }
          args:
            - run
            - /scenario/scenario.toml
            - --nodes=10.0.0.2:7100,10.0.0.3:7100,10.0.0.4:7100 # your nodes
            - --operator=/operator
            - --no-faults
            - --seed=$(SEED)
            - --no-tui
            - --output=/data
            - --json
          resources:
            requests: { cpu: "1", memory: 512Mi }
            limits: { memory: 4Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: scenario, mountPath: /scenario, readOnly: true }
            - { name: operator, mountPath: /operator, readOnly: true }
            - { name: runs, mountPath: /data }
      volumes:
        - name: scenario
          configMap: { name: veil-scenario }
        - name: operator
          secret: { secretName: veil-operator, defaultMode: 0440 }
        # Gone with the pod. A claim instead keeps the run directories.
        - name: runs
          emptyDir: {}
