{{- define "raftcluster.secretsRules" }}
{{- $name := include "raftcluster.name" . }}
# Kubernetes can't limit 'create' to names.
- { apiGroups: [""], resources: [secrets], verbs: [create] }
- apiGroups: [""]
  resources: [secrets]
  verbs: [patch]
  resourceNames: [{{ $name }}-admin, {{ $name }}-ca, {{ $name }}-tls]
{{- end }}

{{- /* Empty if the values bring all Secrets that the nodes need. */}}
{{- define "raftcluster.secretsVariables" }}
{{- if and .Values.auth.enabled (not .Values.auth.existingSecret) }}
- { name: ADMIN_SECRET, value: {{ include "raftcluster.adminSecret" . }} }
{{- end }}
{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) (not .Values.tls.certManager.enabled) }}
{{- $certificate := include "raftcluster.certificate" . | fromJson }}
{{- $names := list }}
{{- range $certificate.hosts }}{{ $names = append $names (print "DNS:" .) }}{{ end }}
{{- range $certificate.addresses }}{{ $names = append $names (print "IP:" .) }}{{ end }}
- { name: TLS_SECRET, value: {{ include "raftcluster.tlsSecret" . }} }
- { name: NAMES, value: {{ join "," $names | quote }} }
- { name: CHECKSUM, value: {{ quote $certificate.checksum }} }
{{- end }}
{{- end }}

{{- $env := include "raftcluster.secretsVariables" . }}
{{- if and $env (not (include "raftcluster.rendersSecrets" .)) }}
{{- /* Argo CD may count all objects with the label 'instance' as its own. */}}
{{- $labels := include "raftcluster.selector" . | fromYaml | toJson | quote }}
{{- $job := dict "root" . "component" "secrets" "script" "create-secrets.sh" "wave" -1 }}
{{- $_ := set $job "rules" (include "raftcluster.secretsRules" .) }}
{{- $_ = set $job "env" (printf "- { name: LABELS, value: %s }%s" $labels $env) -}}
# A rendering that can't see the Secrets would replace them. So this Job creates those that are missing.
{{ include "raftcluster.job" $job }}
{{- end }}
