{{- $budget := .Values.disruptionBudget | default dict }}
{{- if dig "enabled" true $budget -}}
# A drain takes one node at a time, so a majority stays.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "raftcluster.name" . }}
  {{- include "raftcluster.metadata" . | nindent 2 }}
spec:
  maxUnavailable: {{ dig "maxUnavailable" 1 $budget }}
  # Without a leader no pod is ready, and then no machine could be drained.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: { {{ include "raftcluster.selector" . }} }
{{- end }}
