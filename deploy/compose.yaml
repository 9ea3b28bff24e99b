# Three nodes, Prometheus and Grafana on one machine, for evaluation:
#
#   docker compose -f deploy/compose.yaml up --build
#
# The nodes answer at http://127.0.0.1:8001 to 8003, Prometheus at :9090, Grafana at :3000 (no login; it opens on the overview).
# The nodes use no TLS, and accept any client in their network. Do not use this in production.
# containers/compose.yaml has TLS and tokens (docs/start/containers.md).
name: raftcluster

x-node: &node
  image: raftcluster-node:local
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 30s

x-options: &options
  RAFT_MEMBERS: n1=http://n1:8001/n1:7001,n2=http://n2:8001/n2:7001,n3=http://n3:8001/n3:7001
  RAFT_INSECURE: 'true'
  # Once the cluster exists, this file keeps empty nodes from starting another. 'down --volumes' removes it.
  RAFTCLUSTER_MARK: /mark/cluster-exists

services:
  n1:
    <<: *node
    # Only one service builds the image, because parallel builds of one tag can fail.
    build:
      context: ..
      dockerfile: deploy/node.dockerfile
    environment:
      <<: *options
      RAFT_NODE: n1
    ports: ['127.0.0.1:8001:8001']
    volumes: ['n1:/data', 'mark:/mark']
    networks: [raft]
  n2:
    <<: *node
    environment:
      <<: *options
      RAFT_NODE: n2
    ports: ['127.0.0.1:8002:8001']
    volumes: ['n2:/data', 'mark:/mark']
    networks: [raft]
  n3:
    <<: *node
    environment:
      <<: *options
      RAFT_NODE: n3
    ports: ['127.0.0.1:8003:8001']
    volumes: ['n3:/data', 'mark:/mark']
    networks: [raft]

  prometheus:
    image: prom/prometheus:v2.53.0
    command: ['--config.file=/etc/prometheus/prometheus.yml', '--enable-feature=exemplar-storage']
    volumes:
      - ./prometheus/compose.yml:/etc/prometheus/prometheus.yml:ro
      - ./prometheus/rules:/etc/prometheus/rules:ro
    ports: ['127.0.0.1:9090:9090']
    networks: [raft]

  grafana:
    image: grafana/grafana:11.1.0
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: 'true'
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /var/lib/grafana/dashboards/raftcluster-overview.json
      PROMETHEUS_URL: http://prometheus:9090
    volumes:
      - ./grafana/provisioning:/etc/grafana/provisioning:ro
      - ./grafana/dashboards:/var/lib/grafana/dashboards:ro
    ports: ['127.0.0.1:3000:3000']
    networks: [raft]

volumes: { n1: {}, n2: {}, n3: {}, mark: {} }

networks: { raft: {} }
