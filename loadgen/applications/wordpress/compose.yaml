x-app: &app
  build: { context: ., target: app, args: { BASE: "${BASE:-debian:12}" } }
  environment: { DB_PASSWORD: example-db-password }

services:
  db:
    build: { context: ., target: db, args: { BASE: "${BASE:-debian:12}" } }
    restart: unless-stopped
    environment:
      MARIADB_ROOT_PASSWORD: example-root-password
      MARIADB_DATABASE: wordpress
      MARIADB_USER: wordpress
      MARIADB_PASSWORD: example-db-password
    volumes: ["db:/var/lib/mysql"]
    healthcheck: { test: [CMD, mariadb-admin, ping, -h, 127.0.0.1], interval: 5s, timeout: 5s, retries: 12 }
  install:
    <<: *app
    command: [php, /install.php]
    depends_on: { db: { condition: service_healthy } }
  wordpress:
    <<: *app
    restart: unless-stopped
    ports: ["127.0.0.1:8080:80"]
    depends_on: { install: { condition: service_completed_successfully } }

volumes:
  db:
