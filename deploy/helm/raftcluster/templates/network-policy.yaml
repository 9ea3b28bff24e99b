{{- if .Values.networkPolicy.enabled -}}
{{- $clients := .Values.networkPolicy.clients }}
{{- if .Values.monitoring.serviceMonitor.enabled }}
  {{- $clients = concat $clients .Values.monitoring.serviceMonitor.from }}
{{- end }}
{{- $nodes := printf "matchLabels: { %s }" (include "raftcluster.selector" .) }}
{{- if include "raftcluster.readSelector" . }}
  {{- $values := printf "[%[1]s, %[1]s-read]" (include "raftcluster.name" .) }}
  {{- $nodes = printf "matchExpressions: [{ key: app.kubernetes.io/name, operator: In, values: %s }]" $values }}
{{- end }}
{{- $own := list }}
{{- if .Values.signIn.issuers }}
  {{- $own = append $own "issuers" }}
{{- end }}
{{- if include "raftcluster.canLook" . }}
  {{- $own = append $own "test" }}
{{- end }}
{{- range $own }}
  {{- $labels := dict "app.kubernetes.io/name" (printf "%s-%s" (include "raftcluster.name" $) .) }}
  {{- $clients = append $clients (dict "podSelector" (dict "matchLabels" $labels)) }}
{{- end -}}
# Only nodes reach the peer port. This works where the network enforces policies.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "raftcluster.name" . }}
  {{- include "raftcluster.metadata" . | nindent 2 }}
spec:
  podSelector:
    {{ $nodes }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            {{ $nodes }}
      ports:
        - { port: http }
        - { port: peer }
    {{- /* A rule with an empty 'from' would admit everybody. */}}
    {{- with $clients }}
    - from: {{- toYaml . | nindent 8 }}
      ports:
        - { port: http }
    {{- end }}
{{- end }}
