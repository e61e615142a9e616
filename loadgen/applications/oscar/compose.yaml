x-app: &app
  build: { context: ., target: app, args: { BASE: "${BASE:-debian:12}" } }

services:
  db:
    build: { context: ., target: db, args: { BASE: "${BASE:-debian:12}" } }
    restart: unless-stopped
    environment: { POSTGRES_DB: oscar, POSTGRES_PASSWORD: example-db-password }
    volumes: ["db:/var/lib/postgresql/data"]
    healthcheck: { test: [CMD, pg_isready, -h, 127.0.0.1, -U, postgres], interval: 5s, timeout: 5s, retries: 12 }
  install:
    <<: *app
    command: [python, install.py]
    depends_on: { db: { condition: service_healthy } }
  oscar:
    <<: *app
    restart: unless-stopped
    ports: ["127.0.0.1:8080:8080"]
    depends_on: { install: { condition: service_completed_successfully } }

volumes:
  db:
