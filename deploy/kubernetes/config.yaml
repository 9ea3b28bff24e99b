# deploy/helm/generate writes this file from deploy/helm/raftcluster. Don't edit it.
# Options of all nodes: --name-of-it in 'raftcluster-node --help' is RAFT_NAME_OF_IT here.
apiVersion: v1
kind: ConfigMap
metadata:
  name: raftcluster
  labels:
    app.kubernetes.io/name: raftcluster
data:
  RAFT_CLUSTER: raftcluster
  RAFT_DATA: /data/node
  RAFT_LISTEN: 0.0.0.0
  RAFT_LOG_FORMAT: json
