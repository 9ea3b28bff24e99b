{{- if .Values.monitoring.prometheusRule.enabled -}}
{{- $groups := list }}
{{- range $file, $_ := .Files.Glob "files/rules/*.yml" }}
  {{- $groups = concat $groups ($.Files.Get $file | fromYaml).groups }}
{{- end -}}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "raftcluster.name" . }}
  {{- include "raftcluster.monitoringMetadata" . | nindent 2 }}
spec:
  groups: {{- toYaml $groups | nindent 4 }}
{{- end }}
