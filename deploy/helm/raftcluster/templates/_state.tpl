{{/*
What Kubernetes has of this cluster, as JSON. Only install and upgrade can look: for 'helm template' all is empty.

  claims           the names of its volume claims
  replicas         the number of its nodes; 0 for a new cluster
  tls              its TLS mode, if that is recorded
  initialReplicas  the number of nodes that start it; see stateful-set.yaml
*/}}
{{- define "raftcluster.state" -}}
{{- $name := include "raftcluster.name" . }}
{{- $namespace := .Release.Namespace }}
{{- $allClaims := lookup "v1" "PersistentVolumeClaim" $namespace "" }}
{{- $claims := list }}
{{- range $allClaims.items }}
  {{- if regexMatch (printf "^data-%s-[0-9]+$" $name) .metadata.name }}
    {{- $claims = append $claims .metadata.name }}
  {{- end }}
{{- end }}
{{- $set := lookup "apps/v1" "StatefulSet" $namespace $name }}
{{- $state := dict "claims" $claims "replicas" 0 "tls" "" }}
{{- $initial := empty $allClaims | ternary 3 .Values.replicas }}
{{- $recorded := dict }}
{{- /* The record outlasts an uninstall. It means nothing once the volumes are gone too. */}}
{{- if or $set $claims }}
  {{- $recorded = (lookup "v1" "ConfigMap" $namespace (printf "%s-state" $name)).data | default dict }}
  {{- $replicas := max (dig "spec" "replicas" 0 $set) (int $recorded.replicas) }}
  {{- $_ := set $state "replicas" ($replicas | default (len $claims)) }}
  {{- $_ = set $state "tls" ($recorded.tls | default "") }}
  {{- $initial = $recorded.initialReplicas | default 3 }}
{{- end }}
{{- if .Values.restore.enabled }}
  {{- $initial = 0 }}
{{- else if not (kindIs "invalid" .Values.initialReplicas) }}
  {{- if and $recorded .Values.initialReplicas (ne (int .Values.initialReplicas) (int $initial)) }}
    {{- fail (printf "initialReplicas is %v for this cluster, and can't change. Leave it out." $initial) }}
  {{- end }}
  {{- $initial = .Values.initialReplicas }}
{{- end }}
{{- /* Initial members that were removed must join like any other node when they come back. */}}
{{- if and $state.replicas (lt (int .Values.replicas) (int $initial)) }}
  {{- $initial = 0 }}
{{- end }}
{{- set $state "initialReplicas" (int $initial) | toJson }}
{{- end }}
