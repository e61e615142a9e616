x-python: &python
  image: job-queues-example
  restart: unless-stopped
  environment:
    QUEUE: ${QUEUE:-dramatiq}
  # The name of a stopped container is looked up outside, which can take long.
  dns_opt: ["timeout:1", "attempts:1"]
  depends_on:
    redis: { condition: service_healthy }

services:
  web:
    <<: *python
    build:
      context: .
      args: [PYTHON_IMAGE]
    command: [web]

  worker:
    <<: *python
    pull_policy: never
    command: [worker]

  redis:
    image: ${REDIS_IMAGE:-redis:7}
    restart: unless-stopped
    command: redis-server --appendonly yes --appendfsync always --save ""
    healthcheck:
      test: [CMD, redis-cli, ping]
      interval: 5s
      start_period: 2m

  db:
    profiles: [procrastinate]
    image: ${POSTGRES_IMAGE:-postgres:15}
    restart: unless-stopped
    environment:
      POSTGRES_PASSWORD: example
