{{/* A node's options for TLS and tokens. They need the variable NAMESPACE. */}}
{{- define "raftcluster.securityVariables" -}}
{{- $name := include "raftcluster.name" . }}
{{- if .Values.tls.enabled }}
- { name: RAFT_TLS_CERT, value: /etc/raftcluster/tls/tls.crt }
- { name: RAFT_TLS_KEY, value: /etc/raftcluster/tls/tls.key }
- { name: RAFT_TLS_CA, value: /etc/raftcluster/tls/ca.crt }
# The CA may sign other certificates too. Only those that cover this name pass for a node's.
- name: RAFT_TLS_NAME
  value: {{ $name }}-0.{{ $name }}-nodes.$(NAMESPACE).svc
{{- if .Values.tls.optional }}
- { name: RAFT_TLS_OPTIONAL, value: "true" }
{{- end }}
{{- end }}
{{- if .Values.auth.enabled }}
- { name: RAFT_ADMIN_TOKEN_FILE, value: /etc/raftcluster/admin/token }
{{- end }}
{{- /* Not in the ConfigMap: a pod of the old template must not get it while it still has its tokens. */}}
{{- $isSecure := and (eq (include "raftcluster.tlsMode" .) "required") .Values.auth.enabled }}
{{- $isInsecure := or (not $isSecure) (and .Values.archive.enabled .Values.archive.s3.allowHttp) }}
- { name: RAFT_INSECURE, value: {{ toJson $isInsecure | quote }} }
{{- end }}

{{/* The mounts of those files. */}}
{{- define "raftcluster.securityMounts" -}}
{{- if .Values.tls.enabled }}
- { name: tls, mountPath: /etc/raftcluster/tls, readOnly: true }
{{- end }}
{{- if .Values.auth.enabled }}
- { name: admin, mountPath: /etc/raftcluster/admin, readOnly: true }
{{- end }}
{{- end }}

{{/* Their volumes. */}}
{{- define "raftcluster.securityVolumes" -}}
{{- if .Values.tls.enabled }}
- { name: tls, secret: { secretName: {{ include "raftcluster.tlsSecret" . | quote }} } }
{{- end }}
{{- if .Values.auth.enabled }}
- { name: admin, secret: { secretName: {{ include "raftcluster.adminSecret" . | quote }} } }
{{- end }}
{{- end }}

{{/* A node's ports and probes. */}}
{{- define "raftcluster.serving" -}}
{{- $scheme := include "raftcluster.scheme" . -}}
ports:
  - { name: http, containerPort: 8001 }
  - { name: peer, containerPort: 7001 }
# The probes need no token. A node listens once its data is open, which may take minutes with a long log.
startupProbe:
  httpGet: { path: /livez, port: http, scheme: {{ upper $scheme }} }
  {{- include "raftcluster.probeTimes" (list .Values.probes "startup" 2 2 300) | nindent 2 }}
livenessProbe:
  httpGet: { path: /livez, port: http, scheme: {{ upper $scheme }} }
  {{- include "raftcluster.probeTimes" (list .Values.probes "liveness" 10 5 3) | nindent 2 }}
readinessProbe:
  httpGet: { path: /readyz, port: http, scheme: {{ upper $scheme }} }
  {{- include "raftcluster.probeTimes" (list .Values.probes "readiness" 2 2 2) | nindent 2 }}
lifecycle:
  # Clients still come until the services have dropped the pod.
  preStop: { sleep: { seconds: 3 } }
{{- end }}
