{{/* Not empty if Helm can look into Kubernetes: even a list without items has members. */}}
{{- define "raftcluster.canLook" -}}
{{ if lookup "v1" "PersistentVolumeClaim" .Release.Namespace "" }}true{{ end }}
{{- end }}

{{/* Not empty if the generated Secrets are among the chart's objects. Otherwise secrets-job.yaml creates them. */}}
{{- define "raftcluster.rendersSecrets" -}}
{{ if or .Values.generateSecrets (include "raftcluster.canLook" .) }}true{{ end }}
{{- end }}

{{/*
What Kubernetes has of this cluster, as JSON. Only install and upgrade can look: for 'helm template' all is empty.

  claims           the names of its volume claims
  replicas         the number of its nodes; 0 for a new cluster
  tls              its TLS mode, if that is known
  keepsTokens      whether its nodes have both tokens and --insecure, and so refuse to start without tokens
  initialReplicas  the number of nodes that start it
*/}}
{{- define "raftcluster.state" -}}
{{- $name := include "raftcluster.name" . }}
{{- $namespace := .Release.Namespace }}
{{- $allClaims := lookup "v1" "PersistentVolumeClaim" $namespace "" }}
{{- $claims := list }}
{{- $lastOrdinal := -1 }}
{{- range $allClaims.items }}
  {{- if regexMatch (printf "^data-%s-[0-9]+$" $name) .metadata.name }}
    {{- $claims = append $claims .metadata.name }}
    {{- $lastOrdinal = max $lastOrdinal (splitList "-" .metadata.name | last | atoi) }}
  {{- end }}
{{- end }}
{{- $set := lookup "apps/v1" "StatefulSet" $namespace $name }}
{{- $state := dict "claims" $claims "replicas" 0 "tls" "" }}
{{- $initial := empty $allClaims | ternary (min 3 .Values.replicas) .Values.replicas }}
{{- $recorded := dict }}
{{- /* The record outlasts an uninstall. It means nothing once the volumes are gone too. */}}
{{- if or $set $claims }}
  {{- $recorded = (lookup "v1" "ConfigMap" $namespace (printf "%s-state" $name)).data | default dict }}
  {{- $replicas := int $recorded.replicas }}
  {{- $tls := $recorded.tls | default "" }}
  {{- /* An upgrade that fails may have written the record, but not the StatefulSet. */}}
  {{- if $set }}
    {{- /* 'kubectl scale' removes no members, so the recorded nodes count as far as they have had volumes. */}}
    {{- $replicas = max $set.spec.replicas (min $replicas (add1 $lastOrdinal)) }}
    {{- /* Manifests that Helm adopts may have TLS in their ConfigMap. */}}
    {{- $variables := (lookup "v1" "ConfigMap" $namespace $name).data | default dict }}
    {{- range $set.spec.template.spec.containers }}
      {{- range .env }}
        {{- $_ := set $variables .name (toString .value) }}
      {{- end }}
    {{- end }}
    {{- $tls = eq (get $variables "RAFT_TLS_OPTIONAL") "true" | ternary "optional" "required" }}
    {{- $tls = hasKey $variables "RAFT_TLS_CERT" | ternary $tls "off" }}
    {{- $isInsecure := eq (get $variables "RAFT_INSECURE") "true" }}
    {{- $_ := set $state "keepsTokens" (and $isInsecure (hasKey $variables "RAFT_ADMIN_TOKEN_FILE")) }}
  {{- end }}
  {{- $_ := set $state "replicas" ($replicas | default (len $claims)) }}
  {{- $_ = set $state "tls" $tls }}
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

{{/*
Not empty if the pods get the list of initial members, with which they start a cluster until mark-job.yaml forbids it.
After growth, the added nodes may be the only ones with data, so all pods can only join.
*/}}
{{- define "raftcluster.bootstraps" -}}
{{ if eq (int .Values.replicas) (int (include "raftcluster.state" . | fromJson).initialReplicas) }}true{{ end }}
{{- end }}
