{{- /* After 'helm template', kubectl would apply this pod like any other object. */}}
{{- if and (include "raftcluster.canLook" .) (not .Values.restore.enabled) -}}
{{- $name := printf "%s-test" (include "raftcluster.name" .) -}}
# For 'helm test': a client with the CA and the token reaches the service, and a majority confirms its read.
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  {{- /* With the nodes' label, it would be behind their services. */}}
  labels: {{- merge (dict "app.kubernetes.io/name" $name) (.Values.commonLabels | default dict) | toYaml | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  {{- include "raftcluster.pod" . | nindent 2 }}
  restartPolicy: Never
  containers:
    - name: test
      {{- include "raftcluster.container" . | nindent 6 }}
      command: [sh, -ec, "raftctl list --prefix helm-test/ --timeout=1m; raftctl status"]
      env:
        - name: RAFT_ENDPOINTS
          value: {{ include "raftcluster.scheme" . }}://{{ include "raftcluster.serviceHost" . }}:8001
        {{- if .Values.tls.enabled }}
        - { name: RAFT_CA, value: /etc/raftcluster/tls/ca.crt }
        {{- end }}
        {{- if .Values.auth.enabled }}
        - { name: RAFT_TOKEN_FILE, value: /etc/raftcluster/admin/token }
        {{- end }}
      resources:
        requests: { cpu: 50m, memory: 64Mi }
        limits: { memory: 256Mi }
      volumeMounts:
        - { name: tmp, mountPath: /tmp }
        {{- if .Values.tls.enabled }}
        - { name: tls, mountPath: /etc/raftcluster/tls, readOnly: true }
        {{- end }}
        {{- if .Values.auth.enabled }}
        - { name: admin, mountPath: /etc/raftcluster/admin, readOnly: true }
        {{- end }}
  volumes:
    - { name: tmp, emptyDir: {} }
    {{- if .Values.tls.enabled }}
    - name: tls
      secret:
        secretName: {{ include "raftcluster.tlsSecret" . | quote }}
        items: [{ key: ca.crt, path: ca.crt }]
    {{- end }}
    {{- if .Values.auth.enabled }}
    - { name: admin, secret: { secretName: {{ include "raftcluster.adminSecret" . | quote }} } }
    {{- end }}
{{- end }}
