#!/usr/bin/env bash
# Starts a Kubernetes cluster of two nodes on this machine, to try the `kubernetes` driver without a real one. It lives in network
# namespaces that have no route to the outside, and enforces no network policy.
#
#     docker/kubernetes.sh up               start it
#     docker/kubernetes.sh load IMAGE...    copy images from Docker to its nodes
#     docker/kubernetes.sh run COMMAND...   run a command whose kubectl uses it
#     docker/kubernetes.sh down             remove it
#
# Needs root, Docker, containerd, etcd, a static busybox, iptables, iproute2 and openssl. KUBERNETES_TOOLS is a conda-forge
# environment with the programs of Kubernetes:
#
#     export KUBERNETES_TOOLS=$PWD/kubernetes
#     micromamba create -p "$KUBERNETES_TOOLS" -c conda-forge kubernetes-{server,node,client} cni-plugins coredns
set -euo pipefail

state=/var/lib/veil-kubernetes
nodes=(1 2)
control=10.215.0.254
export PATH="${KUBERNETES_TOOLS:+$KUBERNETES_TOOLS/bin:}$PATH" KUBECONFIG=$state/kubeconfig

# Runs a command in the network of node $1, or with 0 in that of the control plane. `ip netns exec` would hide the cgroups.
at() {
    nsenter --net="/run/netns/veil-k$1" "${@:2}"
}

# The same in the background, with the log $2.
serve() {
    at "$1" setsid --fork "${@:3}" </dev/null >"$state/$2.log" 2>&1
}

retry() {
    local deadline=$((SECONDS + 120))
    until "$@" >/dev/null 2>&1; do
        [ $SECONDS -lt $deadline ] || { echo "kubernetes.sh: still fails: $*; see $state/*.log" >&2 && return 1; }
        sleep 0.2
    done
}

runtime() {
    ctr --address "$state/n$1/containerd.sock" --namespace k8s.io "${@:2}"
}

networks() {
    local n
    for n in 0 "${nodes[@]}"; do
        ip netns add "veil-k$n"
        at "$n" ip link set lo up
        at "$n" sysctl -qw net.ipv4.ip_forward=1
    done
    at 0 ip link add switch up type bridge
    at 0 ip address add "$control/24" dev switch
    for n in "${nodes[@]}"; do
        at 0 ip link add "n$n" master switch up type veth peer name eth0 netns "veil-k$n"
        at "$n" ip address add "10.215.0.$n/24" dev eth0
        at "$n" ip link set eth0 up
        at "$n" ip route add default via "$control"
        at 0 ip route add "10.215.$n.0/24" via "10.215.0.$n"
    done
}

control_plane() {
    local token key=$state/accounts.key authority=$state/certs/apiserver.crt
    token=$(openssl rand -hex 16)
    openssl genrsa -out "$key" 2048 2>/dev/null
    echo "$token,admin,admin,system:masters" >"$state/tokens.csv"
    {
        kubectl config set-cluster veil --server "https://$control:6443" --certificate-authority "$authority"
        kubectl config set-credentials admin --token "$token"
        kubectl config set-context veil --cluster veil --user admin
        kubectl config use-context veil
    } >/dev/null
    serve 0 etcd etcd --data-dir "$state/etcd"
    serve 0 apiserver kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir "$state/certs" --advertise-address "$control" \
        --token-auth-file "$state/tokens.csv" --authorization-mode RBAC --service-cluster-ip-range 10.215.100.0/24 \
        --service-account-key-file "$key" --service-account-signing-key-file "$key" \
        --service-account-issuer https://kubernetes.default.svc --kubelet-preferred-address-types InternalIP
    retry at 0 kubectl get --raw /readyz
    serve 0 controllers kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false \
        --service-account-private-key-file "$key" --root-ca-file "$authority"
    serve 0 scheduler kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false
    printf '.:53 {\n kubernetes cluster.local {\n  kubeconfig %s\n }\n}\n' "$KUBECONFIG" >"$state/Corefile"
    serve 0 dns coredns -conf "$state/Corefile"
}

node() {
    local n=$1 own=$state/n$1 setting hide='mount --make-rprivate /proc;'
    mkdir -p "$own"/{cni,logs,kubelet}
    cat >"$own/cni/pods.conflist" <<END
{ "cniVersion": "0.4.0", "name": "pods", "plugins": [{ "type": "bridge", "isDefaultGateway": true, "hairpinMode": true,
  "ipam": { "type": "host-local", "dataDir": "$own/ipam", "subnet": "10.215.$n.0/24" } }] }
END
    cat >"$own/containerd.toml" <<END
version = 2
root = "$own/containerd"
state = "$own/state"
grpc.address = "$own/containerd.sock"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "docker.io/library/veil-pause:local"
restrict_oom_score_adj = true
containerd.snapshotter = "native"
cni = { bin_dir = "$KUBERNETES_TOOLS/lib/cni", conf_dir = "$own/cni" }
END
    cat >"$own/kubelet.yaml" <<END
kind: KubeletConfiguration
apiVersion: kubelet.config.k8s.io/v1beta1
containerRuntimeEndpoint: unix://$own/containerd.sock
podLogsDir: $own/logs
cgroupsPerQOS: false
enforceNodeAllocatable: []
failCgroupV1: false
failSwapOn: false
resolvConf: ""
clusterDNS: [$control]
clusterDomain: cluster.local
imageGCHighThresholdPercent: 100
evictionHard: { nodefs.available: "0%", imagefs.available: "0%" }
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
END
    serve "$n" "containerd$n" containerd --config "$own/containerd.toml"
    # The kubelet would change these for the whole machine, so it is shown files with the values that it wants.
    for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1; do
        echo "${setting#*=}" >"$own/${setting#*/}"
        hide+=" mount --bind $own/${setting#*/} /proc/sys/${setting%=*};"
    done
    mount --bind --make-shared "$own/kubelet" "$own/kubelet"
    serve "$n" "kubelet$n" unshare --mount --propagation unchanged sh -c "$hide exec \"\$@\"" sh kubelet --config "$own/kubelet.yaml" \
        --kubeconfig "$KUBECONFIG" --root-dir "$own/kubelet" --cert-dir "$own/pki" --hostname-override "node$n" --node-ip "10.215.0.$n"
    serve "$n" "proxy$n" kube-proxy --kubeconfig "$KUBECONFIG" --hostname-override "node$n" --conntrack-max-per-core 0 --oom-score-adj 0
}

load() {
    local n
    for n in "${nodes[@]}"; do
        retry runtime "$n" version
        docker save "$@" | runtime "$n" images import --snapshotter native - >/dev/null
    done
}

# Makes the image $1 of busybox, with these further instructions, and loads it.
busybox_image() {
    tar --create --directory "$state/busybox" . | docker import --change 'ENV PATH=/bin' "${@:2}" - "$1" >/dev/null
    load "$1"
    docker image rm "$1" >/dev/null
}

up() {
    local n tool
    mkdir -m 700 "$state"
    networks
    control_plane
    for n in "${nodes[@]}"; do
        node "$n"
    done
    mkdir -p "$state/busybox/bin"
    cp "$(command -v busybox)" "$state/busybox/bin"
    for tool in sh sleep mkdir httpd wget; do
        ln -s busybox "$state/busybox/bin/$tool"
    done
    busybox_image veil-pause:local --change 'ENTRYPOINT ["/bin/sleep", "inf"]'
    busybox_image veil-busybox:local
    for n in "${nodes[@]}"; do
        # It stands in for the image of the example `rolling-update`.
        runtime "$n" images tag docker.io/library/{veil-busybox:local,busybox:1.37} >/dev/null
        retry at 0 kubectl wait --for condition=Ready "node/node$n"
    done
    echo "kubernetes.sh: the cluster is ready"
}

down() {
    local n task
    [ -d "$state" ] || return 0
    set +e
    for n in "${nodes[@]}"; do
        # A kubelet would start the containers again, and their shims outlive containerd.
        ip netns pids "veil-k$n" | while read -r pid; do
            [ "$(cat "/proc/$pid/comm")" != kubelet ] || kill -KILL "$pid"
        done
        for task in $(runtime "$n" tasks list --quiet); do
            runtime "$n" containers info --spec "$task" | grep -o 'netns/cni-[0-9a-f-]*' | cut -d / -f 2 >>"$state/namespaces"
            runtime "$n" tasks delete --force "$task"
        done
    done 2>/dev/null
    for n in 0 "${nodes[@]}"; do
        ip netns pids "veil-k$n" | xargs --no-run-if-empty kill -KILL
        ip netns delete "veil-k$n"
    done
    [ ! -f "$state/namespaces" ] || sort --unique "$state/namespaces" | xargs --no-run-if-empty --max-args 1 ip netns delete
    findmnt --raw --noheadings --output TARGET | grep "^$state/" | sort --reverse | xargs --no-run-if-empty umount --lazy
    rm -rf --one-file-system "$state"
}

case ${1:-} in
    up) : "${KUBERNETES_TOOLS:?is not set; see docker/kubernetes.sh help}" && up ;;
    down | load) "$@" ;;
    run) exec nsenter --net=/run/netns/veil-k0 "${@:2}" ;;
    *)
        sed -n '2,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" >&2
        [[ ${1:-} =~ ^(help|-h|--help)$ ]] || exit 2
        ;;
esac
