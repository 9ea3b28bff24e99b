{{- include "raftcluster.checkValues" . }}
{{- include "raftcluster.checkChange" . -}}
# What the next upgrade or install must know about the volumes. It stays after an uninstall, as they do.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "raftcluster.name" . }}-state
  {{- include "raftcluster.metadata" . | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
data:
  initialReplicas: {{ (include "raftcluster.state" . | fromJson).initialReplicas | quote }}
  replicas: {{ .Values.restore.enabled | ternary 1 .Values.replicas | quote }}
  tls: {{ include "raftcluster.tlsMode" . | quote }}
