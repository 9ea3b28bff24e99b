{{/* The name of the cluster, which all objects' names begin with. */}}
{{- define "raftcluster.name" -}}
{{- $suffix := contains "raftcluster" .Release.Name | ternary "" "-raftcluster" -}}
{{ .Values.fullnameOverride | default (print .Release.Name $suffix) }}
{{- end }}

{{/* The label that selects this cluster's nodes. It is the only one in selectors, which can never change. */}}
{{- define "raftcluster.selector" -}}
app.kubernetes.io/name: {{ include "raftcluster.name" . }}
{{- end }}

{{/* The label that selects the read replicas; empty if there are none. */}}
{{- define "raftcluster.readSelector" -}}
{{- if and (or (.Values.readReplicas).count (.Values.readReplicas).autoscaled) (not .Values.restore.enabled) -}}
app.kubernetes.io/name: {{ include "raftcluster.name" . }}-read
{{- end }}
{{- end }}

{{/* The metadata that all objects have. It ends with the labels, so that a template can add some. */}}
{{- define "raftcluster.metadata" -}}
namespace: {{ .Release.Namespace | quote }}
labels:
  {{ include "raftcluster.selector" . }}
  app.kubernetes.io/instance: {{ .Release.Name | quote }}
  {{- with .Values.commonLabels }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{/* The same with the labels by which Prometheus selects its objects. They may replace the chart's. */}}
{{- define "raftcluster.monitoringMetadata" -}}
{{- $metadata := include "raftcluster.metadata" . | fromYaml }}
{{- mergeOverwrite $metadata (dict "labels" .Values.monitoring.labels) | toYaml }}
{{- end }}

{{/* The scheme of the addresses that the nodes advertise. */}}
{{- define "raftcluster.scheme" -}}
{{ eq (include "raftcluster.tlsMode" .) "required" | ternary "https" "http" }}
{{- end }}

{{- define "raftcluster.tlsMode" -}}
{{ if not .Values.tls.enabled }}off{{ else if .Values.tls.optional }}optional{{ else }}required{{ end }}
{{- end }}

{{- define "raftcluster.serviceHost" -}}
{{ include "raftcluster.name" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{/* The domain in which each pod has its name. */}}
{{- define "raftcluster.nodesDomain" -}}
{{ include "raftcluster.name" . }}-nodes.{{ .Release.Namespace }}.svc
{{- end }}

{{/*
The hosts and addresses of the nodes' certificate, and their checksum, as JSON. They cover the most pods that the schema
allows, so growth needs no new certificate. The pods' bare names are the members' ids: a node that missed the growth
knows a caller only by its id.
*/}}
{{- define "raftcluster.certificate" -}}
{{- $name := include "raftcluster.name" . }}
{{- $names := list (printf "*.%s" (include "raftcluster.nodesDomain" .)) }}
{{- range until 9 }}
  {{- $names = append $names (printf "%s-%d" $name .) }}
{{- end }}
{{- $services := list $name (printf "%s-leaderless" $name) }}
{{- if include "raftcluster.readSelector" . }}
  {{- $names = append $names (printf "*.%s.pod" .Release.Namespace) }}
  {{- $services = append $services (printf "%s-read" $name) }}
{{- end }}
{{- range $service := $services }}
  {{- $host := printf "%s.%s" $service $.Release.Namespace }}
  {{- $names = concat $names (list $service $host (printf "%s.svc" $host) (printf "%s.svc.cluster.local" $host)) }}
{{- end }}
{{- $names = concat $names .Values.tls.extraNames | uniq }}
{{- /* This name is not in the checksum, so that a certificate without it stays. */}}
{{- $hosts := list (printf "*.%s.cluster.local" (include "raftcluster.nodesDomain" .)) }}
{{- $addresses := list }}
{{- range $names }}
  {{- if regexMatch "^[0-9.]+$|:" . }}
    {{- $addresses = append $addresses . }}
  {{- else }}
    {{- $hosts = append $hosts . }}
  {{- end }}
{{- end }}
{{- dict "hosts" $hosts "addresses" $addresses "checksum" (toJson $names | sha256sum) | toJson }}
{{- end }}

{{/* Empty for the namespace's default account. */}}
{{- define "raftcluster.serviceAccount" -}}
{{ .Values.serviceAccountName | default ((.Values.serviceAccount).create | default false | ternary (include "raftcluster.name" .) "") }}
{{- end }}

{{/* The HTTP port of a service. A mesh such as Istio takes the name for plain HTTP, unless appProtocol says otherwise. */}}
{{- define "raftcluster.httpPort" -}}
{{- $protocol := get (dict "required" "https" "optional" "tcp") (include "raftcluster.tlsMode" .) -}}
{ name: http, port: 8001, targetPort: http{{ with $protocol }}, appProtocol: {{ . }}{{ end }} }
{{- end }}

{{- define "raftcluster.tlsSecret" -}}
{{ .Values.tls.existingSecret | default (printf "%s-tls" (include "raftcluster.name" .)) }}
{{- end }}

{{- define "raftcluster.adminSecret" -}}
{{ .Values.auth.existingSecret | default (printf "%s-admin" (include "raftcluster.name" .)) }}
{{- end }}

{{- define "raftcluster.monitorSecret" -}}
{{ .Values.monitoring.serviceMonitor.tokenSecret | default (printf "%s-monitor" (include "raftcluster.name" .)) }}
{{- end }}
