# What all nodes are told alike: each option --NAME-OF-IT of 'raftcluster-node --help' is RAFT_NAME_OF_IT here.
apiVersion: v1
kind: ConfigMap
metadata:
  name: raftcluster
  labels: { app.kubernetes.io/name: raftcluster }
data:
  RAFT_CLUSTER: raftcluster
  # Below the volume's root, which may have folders of its file system in it.
  RAFT_DATA: /data/node
  RAFT_LOG_FORMAT: json
  # The pod's own address is nobody else's business: others come through the node's service.
  RAFT_LISTEN: 0.0.0.0
  # Nothing is encrypted or authenticated: network-policy.yaml says who may come. docs/operate/security.md has what takes its place.
  RAFT_INSECURE: "true"
