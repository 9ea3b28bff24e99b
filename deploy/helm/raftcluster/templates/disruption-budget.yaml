# A drain takes one node at a time, so a majority stays.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "raftcluster.name" . }}
  {{- include "raftcluster.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { {{ include "raftcluster.selector" . }} }
