# Three nodes on this machine, each in a container of its own, with an address that it keeps. See README.md.
#
#     docker/build.sh
#     docker-compose -f docker/compose.yaml up init
#     docker-compose -f docker/compose.yaml up -d
#
# Works with docker-compose 1.28 or later and with `docker compose`.

x-veil: &veil
  image: veil:latest
  # The images are made by build.sh; no registry has them.
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  # Beyond its memory a container is killed by the kernel; there is no swap.
  mem_limit: ${VEIL_MEMORY:-4g}
  memswap_limit: ${VEIL_MEMORY:-4g}
  pids_limit: 2048

x-observer: &observer
  mem_limit: 1g
  memswap_limit: 1g
  pids_limit: 512

x-node: &node
  <<: *veil
  environment: &published
    VEIL_PUBLISHED_HOST: ${VEIL_PUBLISHED_HOST:-}
  restart: on-failure
  stop_grace_period: 15s
  healthcheck:
    test: ["CMD", "/veil", "health", "--config", "/etc/veil/node.toml"]
    interval: 2s
    timeout: 3s
    start_period: 10s
    retries: 3

services:
  # Makes the cluster's keys and certificates, once. Each node reads the volume of its own; none the CA's key.
  init:
    <<: *veil
    profiles: [init]
    container_name: veil-init
    command: [cluster, init, /cluster]
    healthcheck: { disable: true }
    network_mode: none
    volumes:
      - authority:/cluster
      - key-n1:/cluster/n1
      - key-n2:/cluster/n2
      - key-n3:/cluster/n3
      - operator:/cluster/operator

  # docker-compose -f docker/compose.yaml run --rm -T backup > backup.tar
  backup:
    <<: *veil
    profiles: [backup]
    command: [cluster, backup, /cluster, --output=-]
    environment: *published
    healthcheck: { disable: true }
    # Docker would keep a copy of the output, with all keys.
    logging: { driver: none }
    # It reaches the nodes as a user of this machine does.
    network_mode: host
    volumes:
      # The trial restore writes here.
      - authority:/cluster
      - key-n1:/cluster/n1:ro
      - key-n2:/cluster/n2:ro
      - key-n3:/cluster/n3:ro
      - operator:/cluster/operator:ro
      - ./nodes/n1.toml:/cluster/n1/node.toml:ro
      - ./nodes/n2.toml:/cluster/n2/node.toml:ro
      - ./nodes/n3.toml:/cluster/n3/node.toml:ro

  # In place of init, on empty volumes: docker-compose -f docker/compose.yaml run --rm -T restore < backup.tar
  restore:
    <<: *veil
    profiles: [restore]
    command: [cluster, restore, "-", /cluster, --json]
    environment: *published
    healthcheck: { disable: true }
    network_mode: none
    volumes:
      - authority:/cluster
      - key-n1:/cluster/n1
      - key-n2:/cluster/n2
      - key-n3:/cluster/n3
      - operator:/cluster/operator
      - n1:/cluster/n1/data
      - n2:/cluster/n2/data
      - n3:/cluster/n3/data

  n1:
    <<: *node
    container_name: veil-n1
    networks: { veil: { ipv4_address: 172.30.71.11 } }
    ports: ["${VEIL_BIND:-127.0.0.1}:7101:7100", "127.0.0.1:7301:7300"]
    # It records beside its keys that it has founded the cluster.
    volumes: ["./nodes/n1.toml:/etc/veil/node.toml:ro", "key-n1:/etc/veil/key", "n1:/data"]

  n2:
    <<: *node
    container_name: veil-n2
    networks: { veil: { ipv4_address: 172.30.71.12 } }
    ports: ["${VEIL_BIND:-127.0.0.1}:7102:7100", "127.0.0.1:7302:7300"]
    volumes: ["./nodes/n2.toml:/etc/veil/node.toml:ro", "key-n2:/etc/veil/key:ro", "n2:/data"]

  n3:
    <<: *node
    container_name: veil-n3
    networks: { veil: { ipv4_address: 172.30.71.13 } }
    ports: ["${VEIL_BIND:-127.0.0.1}:7103:7100", "127.0.0.1:7303:7300"]
    volumes: ["./nodes/n3.toml:/etc/veil/node.toml:ro", "key-n3:/etc/veil/key:ro", "n3:/data"]

  # Simulated users: docker-compose -f docker/compose.yaml up load
  load:
    <<: *veil
    image: veil-loadgen:latest
    profiles: [load]
    container_name: veil-load
    # Prometheus asks for its figures by this name.
    hostname: load
    command:
      - run
      - /scenarios/steady.toml
      - --nodes=172.30.71.11:7100,172.30.71.12:7100,172.30.71.13:7100
      - --operator=/operator
      - --output=/data
      - --prometheus=0.0.0.0:7300
    healthcheck: { disable: true }
    depends_on:
      n1: { condition: service_healthy }
      n2: { condition: service_healthy }
      n3: { condition: service_healthy }
    networks: [veil]
    volumes: ["../loadgen/scenarios:/scenarios:ro", "operator:/operator:ro", "runs:/data"]

  # Figures over time: docker-compose -f docker/compose.yaml up -d prometheus grafana
  prometheus:
    <<: *observer
    profiles: [observe]
    container_name: veil-prometheus
    image: ${PROMETHEUS_IMAGE:-prom/prometheus:v3.5.0}
    networks: [veil]
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus

  grafana:
    <<: *observer
    profiles: [observe]
    container_name: veil-grafana
    image: ${GRAFANA_IMAGE:-grafana/grafana:12.1.0}
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_DISABLE_LOGIN_FORM: "true"
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/veil.json
    networks: [veil]
    ports: ["127.0.0.1:3000:3000"]
    volumes:
      - ./grafana-datasource.yml:/etc/grafana/provisioning/datasources/veil.yml:ro
      - ./grafana-dashboard.json:/etc/grafana/veil.json:ro

networks:
  veil:
    name: veil
    # Addresses would change with the order of starts otherwise, and nodes know one another by them.
    ipam: { config: [{ subnet: 172.30.71.0/24 }] }

volumes: { authority: {}, operator: {}, key-n1: {}, key-n2: {}, key-n3: {}, n1: {}, n2: {}, n3: {}, runs: {}, prometheus: {} }
