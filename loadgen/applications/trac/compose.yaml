services:
  trac:
    build: { context: ., args: { BASE: "${BASE:-debian:12}" } }
    restart: unless-stopped
    ports: ["127.0.0.1:8080:8080"]
    volumes: ["data:/data"]

volumes:
  data:
