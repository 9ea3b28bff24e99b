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

x-options: &options
  RAFT_MEMBERS: ${MEMBERS}
  # A node with an empty volume joins the cluster. Only three empty nodes together start a new one.
  RAFT_JOIN: https://${N1}:8001
  RAFT_FIRST_START: all
  RAFT_INSECURE: 'false'
  RAFT_TLS_CA: /secrets/ca.crt
  RAFT_TLS_CERT: /secrets/node.crt
  RAFT_TLS_KEY: /secrets/node.key
  RAFT_ADMIN_TOKEN_FILE: /secrets/admin-token

services:
  n1:
    <<: *node
    environment: { <<: *options, RAFT_NODE: n1, RAFT_LISTEN: '${N1}' }
    volumes: ['n1:/data', 'backups:/backups', './secrets/n1:/secrets:ro,z']
  n2:
    <<: *node
    environment: { <<: *options, RAFT_NODE: n2, RAFT_LISTEN: '${N2}' }
    volumes: ['n2:/data', 'backups:/backups', './secrets/n2:/secrets:ro,z']
  n3:
    <<: *node
    environment: { <<: *options, RAFT_NODE: n3, RAFT_LISTEN: '${N3}' }
    volumes: ['n3:/data', 'backups:/backups', './secrets/n3:/secrets:ro,z']

volumes: { n1: {}, n2: {}, n3: {}, backups: {} }
