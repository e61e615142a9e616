services:
  etcd1:
    image: etcd-tests-example
    volumes: [/data]
    command: etcd --name etcd1 --initial-advertise-peer-urls http://etcd1:2380 --advertise-client-urls http://etcd1:2379
    environment: &shared
      ETCD_DATA_DIR: /data
      ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
      ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
      ETCD_INITIAL_CLUSTER: etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380
      ETCD_PRE_VOTE: "true"
  etcd2:
    image: etcd-tests-example
    volumes: [/data]
    command: etcd --name etcd2 --initial-advertise-peer-urls http://etcd2:2380 --advertise-client-urls http://etcd2:2379
    environment: *shared
  etcd3:
    image: etcd-tests-example
    volumes: [/data]
    command: etcd --name etcd3 --initial-advertise-peer-urls http://etcd3:2380 --advertise-client-urls http://etcd3:2379
    environment: *shared
  tests:
    image: etcd-tests-example
    command: [python3, /opt/antithesis/test/v1/etcd/helper_etcd.py]
    environment:
      ENDPOINTS: etcd1:2379 etcd2:2379 etcd3:2379
      SERIALIZABLE: ${SERIALIZABLE:-false}
