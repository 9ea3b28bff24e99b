# deploy/helm/generate writes this file from deploy/helm/raftcluster. Don't edit it.
# A drain takes one node at a time, so a majority stays.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: raftcluster
  labels:
    app.kubernetes.io/name: raftcluster
spec:
  maxUnavailable: 1
  # Without a leader no pod is ready, and then no machine could be drained.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: { app.kubernetes.io/name: raftcluster }
