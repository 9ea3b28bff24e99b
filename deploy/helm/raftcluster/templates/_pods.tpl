{{/* The part of a pod's spec that the nodes and the Jobs share. */}}
{{- define "raftcluster.pod" -}}
automountServiceAccountToken: false
# Variables of services could begin with RAFT_, and a node rejects options that it does not know.
enableServiceLinks: false
{{- with include "raftcluster.serviceAccount" . }}
serviceAccountName: {{ quote . }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.podSecurityContext }}
securityContext: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The part of a container that the nodes and the Jobs share. */}}
{{- define "raftcluster.container" -}}
{{- with .Values.image }}
{{- $tagged := printf "%s:%s" .repository (.tag | default $.Chart.AppVersion) -}}
image: {{ empty .digest | ternary $tagged (printf "%s@%s" .repository .digest) | quote }}
imagePullPolicy: {{ .pullPolicy }}
{{- end }}
{{- /* 'helm upgrade --reuse-values' from an older chart lacks this value. */}}
{{- $strict := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true }}
{{- $_ := set $strict "capabilities" (dict "drop" (list "ALL")) }}
securityContext: {{- .Values.containerSecurityContext | default $strict | toYaml | nindent 2 }}
{{- end }}

{{/* The times of a probe. It takes a list of .Values.probes, the probe's name, and its period, timeout and threshold. */}}
{{- define "raftcluster.probeTimes" -}}
{{- $times := dict "periodSeconds" (index . 2) "timeoutSeconds" (index . 3) "failureThreshold" (index . 4) }}
{{- mergeOverwrite $times (get (index . 0 | default dict) (index . 1) | default dict) | toYaml }}
{{- end }}

{{/* The spec of a node's volume claim. */}}
{{- define "raftcluster.claim" -}}
accessModes: [{{ .Values.storage.accessMode }}]
{{- with .Values.storage.className }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: { storage: {{ quote .Values.storage.size }} }
{{- end }}

{{/* The nodes' options as variables, in JSON. They are the data of the ConfigMap. */}}
{{- define "raftcluster.variables" -}}
{{- $values := .Values }}
{{- $options := deepCopy ($values.options | default dict) }}
{{- $_ := set $options "cluster" (include "raftcluster.name" .) }}
{{- /* Below the volume's root, which may have folders of its file system. */}}
{{- $_ = set $options "data" "/data/node" }}
{{- $_ = set $options "listen" ($options.listen | default "0.0.0.0") }}
{{- with $values.signIn.allow }}
  {{- $_ = set $options "issuer-allow" (join "," .) }}
{{- end }}
{{- $variables := dict }}
{{- range $option, $value := $options }}
  {{- /* JSON writes 2000000 where a template would write 2e+06. */}}
  {{- $text := kindIs "string" $value | ternary $value (toJson $value) }}
  {{- if not (kindIs "invalid" $value) }}
    {{- $_ = set $variables (printf "RAFT_%s" (upper $option | replace "-" "_")) $text }}
  {{- end }}
{{- end }}
{{- toJson $variables }}
{{- end }}

{{/* Quotes a text for env or args, where Kubernetes would replace $(NAME). */}}
{{- define "raftcluster.literal" -}}
{{ replace "$" "$$" . | toJson }}
{{- end }}
