x-shop: &shop
  image: shop-example
  restart: unless-stopped
  environment:
    DATABASE_URL: postgresql://postgres:example@db/postgres
    REDIS_URL: redis://redis
    BUG: ${BUG:-}
  # The name of a stopped container is looked up outside, which can take long.
  dns_opt: ["timeout:1", "attempts:1"]
  depends_on:
    db: { condition: service_healthy }
    redis: { condition: service_healthy }

services:
  app:
    <<: *shop
    build:
      context: .
      args: [PYTHON_IMAGE]
    ports: ["127.0.0.1::8080"]
    healthcheck:
      test: [CMD, python, -c, "import urllib.request as r; r.urlopen('http://127.0.0.1:8080/health')"]
      interval: 30s

  worker:
    <<: *shop
    pull_policy: never
    command: [python, worker.py]

  payments:
    <<: *shop
    pull_policy: never
    command: [python, payments.py]

  db:
    image: ${POSTGRES_IMAGE:-postgres:15}
    restart: unless-stopped
    # The timeouts free the locks and connections of clients that have vanished.
    command: >-
      postgres -c synchronous_commit=${SYNCHRONOUS_COMMIT:-on}
      -c lock_timeout=2s -c idle_in_transaction_session_timeout=3s
      -c tcp_keepalives_idle=2 -c tcp_keepalives_interval=1 -c tcp_user_timeout=4s
    environment:
      POSTGRES_PASSWORD: example
    volumes:
      - db:/var/lib/postgresql/data
      - ./schema.sql:/docker-entrypoint-initdb.d/schema.sql:ro
    healthcheck:
      # Over TCP, since the server that loads the schema listens only on a Unix socket.
      test: [CMD, pg_isready, --host=127.0.0.1, --username=postgres]
      interval: 5s
      start_period: 2m

  redis:
    image: ${REDIS_IMAGE:-redis:7}
    restart: unless-stopped
    # All of its data can be rebuilt from PostgreSQL. Snapshots only keep it warm.
    command: redis-server --save 1 1 --stop-writes-on-bgsave-error no --shutdown-on-sigterm force
    volumes:
      - redis:/data
    healthcheck:
      test: [CMD, redis-cli, ping]
      interval: 5s
      start_period: 2m

volumes:
  db:
  redis:
