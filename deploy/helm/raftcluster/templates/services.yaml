{{- $name := include "raftcluster.name" . -}}
# For clients: any node that is ready. A node forwards what only the leader can do.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  {{- include "raftcluster.metadata" . | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: { {{ include "raftcluster.selector" . }} }
  ports:
    - {{ include "raftcluster.httpPort" . }}
---
# For clients of tables without a leader: also nodes that know no leader. A pod has one readiness for all services, so
# this one includes pods that start or stop, and clients must try again.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-leaderless
  {{- include "raftcluster.metadata" . | nindent 2 }}
spec:
  publishNotReadyAddresses: true
  selector: { {{ include "raftcluster.selector" . }} }
  ports:
    - {{ include "raftcluster.httpPort" . }}
---
# A name for each pod, ready or not. The nodes know each other by these names, which stay while addresses change.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  {{- include "raftcluster.metadata" . | nindent 2 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { {{ include "raftcluster.selector" . }} }
  ports:
    - {{ include "raftcluster.httpPort" . }}
    - { name: peer, port: 7001, targetPort: peer }
