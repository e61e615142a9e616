x-checkout: &checkout
  image: checkout-example
  restart: unless-stopped
  init: true
  environment:
    BUG: ${BUG:-}
  # The name of a stopped container is looked up outside, which can take long.
  dns_opt: ["timeout:1", "attempts:1"]

services:
  api:
    <<: *checkout
    build:
      context: .
      args: [PYTHON_IMAGE]
    ports: ["127.0.0.1::8080"]
    depends_on: [bank, nats]

  bank:
    <<: *checkout
    pull_policy: never
    command: [python, bank.py]
    volumes: ["bank:/data"]

  rewards:
    <<: *checkout
    pull_policy: never
    command: [python, rewards.py]
    volumes: ["rewards:/data"]
    depends_on: [nats]

  nats:
    image: ${NATS_IMAGE:-nats:2.10}
    restart: unless-stopped
    command: [--jetstream]
    stop_signal: SIGINT

volumes:
  bank:
  rewards:
