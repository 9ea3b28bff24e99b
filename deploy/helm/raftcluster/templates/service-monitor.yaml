{{- if .Values.monitoring.serviceMonitor.enabled -}}
{{- $name := include "raftcluster.name" . -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  {{- include "raftcluster.monitoringMetadata" . | nindent 2 }}
spec:
  selector:
    matchLabels: { {{ include "raftcluster.selector" . }}, app.kubernetes.io/component: nodes }
  endpoints:
    - port: http
      path: /metrics
      interval: {{ quote .Values.monitoring.serviceMonitor.interval }}
      {{- if .Values.tls.enabled }}
      scheme: https
      tlsConfig:
        serverName: {{ include "raftcluster.serviceHost" . }}
        ca:
          secret: { name: {{ include "raftcluster.tlsSecret" . | quote }}, key: ca.crt }
      {{- end }}
      {{- if .Values.auth.enabled }}
      authorization:
        credentials: { name: {{ include "raftcluster.monitorSecret" . | quote }}, key: token }
      {{- end }}
      relabelings:
        # The rules take each job that begins with raftcluster for one cluster.
        - { targetLabel: job, replacement: raftcluster/{{ .Release.Namespace }}/{{ $name }} }
        - { targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
{{- end }}
