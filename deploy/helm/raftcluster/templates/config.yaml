# Options of all nodes: --name-of-it in 'raftcluster-node --help' is RAFT_NAME_OF_IT here.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "raftcluster.name" . }}
  {{- include "raftcluster.metadata" . | nindent 2 }}
data: {{- include "raftcluster.variables" . | fromJson | toYaml | nindent 2 }}
{{- if and .Values.archive.enabled .Values.archive.recipients }}
---
# Nodes read this file again when it changes.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "raftcluster.name" . }}-recipients
  {{- include "raftcluster.metadata" . | nindent 2 }}
data:
  recipients: {{ join "\n" .Values.archive.recipients | quote }}
{{- end }}
