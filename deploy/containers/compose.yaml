# Three nodes with TLS and tokens (docs/start/containers.md). Run ./init-cluster first: it writes .env and secrets/.
# Each node listens on its own address of the host, so the nodes can share one machine or have one each.
x-node: &node
  image: ${IMAGE:?run ./init-cluster first}
  network_mode: host
  restart: unless-stopped
  stop_grace_period: 30s
  read_only: true
  cap_drop: [ALL]
  security_opt: [no-new-privileges]
  mem_limit: ${MEMORY:-512m}
  env_file: node.env
  logging: { driver: json-file, options: { max-size: 20m, max-file: '5' } }

x-options: &options
  # A node with an empty volume joins the cluster. Three empty nodes together start a new one, but only until this file
  # records that it exists. 'down --volumes' removes the file.
  RAFTCLUSTER_MARK: /mark/cluster-exists
  # These two are the defaults, but not those of the image of 0.8.0, to which you can roll back.
  RAFT_FIRST_START: all
  RAFT_INSECURE: 'false'
  RAFT_TLS_CA: /secrets/ca.crt
  RAFT_TLS_CERT: /secrets/node.crt
  RAFT_TLS_KEY: /secrets/node.key
  RAFT_ADMIN_TOKEN_FILE: /secrets/admin-token
  # For raftctl in the container.
  RAFT_ENDPOINTS: https://${N1}:8001,https://${N2}:8001,https://${N3}:8001
  RAFT_CA: /secrets/ca.crt
  RAFT_TOKEN_FILE: /secrets/admin-token

# Each node joins through the next, so any one node with data is enough for the others.
services:
  n1:
    <<: *node
    environment:
      <<: *options
      RAFT_NODE: n1
      RAFT_LISTEN: ${N1}
      RAFT_HTTP: https://${N1}:8001
      RAFT_PEER: ${N1}:7001
      RAFT_JOIN: https://${N2}:8001
    volumes: ['n1:/data', 'mark:/mark', 'backups:/backups', './secrets/n1:/secrets:ro,z']
  n2:
    <<: *node
    environment:
      <<: *options
      RAFT_NODE: n2
      RAFT_LISTEN: ${N2}
      RAFT_HTTP: https://${N2}:8001
      RAFT_PEER: ${N2}:7001
      RAFT_JOIN: https://${N3}:8001
    volumes: ['n2:/data', 'mark:/mark', 'backups:/backups', './secrets/n2:/secrets:ro,z']
  n3:
    <<: *node
    environment:
      <<: *options
      RAFT_NODE: n3
      RAFT_LISTEN: ${N3}
      RAFT_HTTP: https://${N3}:8001
      RAFT_PEER: ${N3}:7001
      RAFT_JOIN: https://${N1}:8001
    volumes: ['n3:/data', 'mark:/mark', 'backups:/backups', './secrets/n3:/secrets:ro,z']
  # These run only after './init-cluster node' has added them.
  n4:
    <<: *node
    profiles: [n4]
    environment:
      <<: *options
      RAFT_NODE: n4
      RAFT_LISTEN: ${N4-}
      RAFT_HTTP: https://${N4-}:8001
      RAFT_PEER: ${N4-}:7001
      RAFT_JOIN: https://${N1}:8001
    volumes: ['n4:/data', 'mark:/mark', 'backups:/backups', './secrets/n4:/secrets:ro,z']
  n5:
    <<: *node
    profiles: [n5]
    environment:
      <<: *options
      RAFT_NODE: n5
      RAFT_LISTEN: ${N5-}
      RAFT_HTTP: https://${N5-}:8001
      RAFT_PEER: ${N5-}:7001
      RAFT_JOIN: https://${N2}:8001
    volumes: ['n5:/data', 'mark:/mark', 'backups:/backups', './secrets/n5:/secrets:ro,z']

volumes: { n1: {}, n2: {}, n3: {}, n4: {}, n5: {}, mark: {}, backups: {} }
