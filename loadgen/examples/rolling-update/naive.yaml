# The Service sends requests to a new pod before it listens, and to an old one after it has exited.
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  replicas: 2
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      containers:
        - name: web
          image: busybox:1.37
          # Like most servers, it takes a moment to start. It exits as soon as it is asked to.
          command:
            - sh
            - -c
            - |
              trap exit TERM
              mkdir /www && echo hello > /www/index.html
              sleep 3
              httpd -f -v -p 8080 -h /www &
              wait
---
apiVersion: v1
kind: Service
metadata: { name: web }
spec:
  selector: { app: web }
  ports: [{ port: 80, targetPort: 8080 }]
