{{- if and .Values.auth.enabled (not .Values.auth.existingSecret) (include "raftcluster.rendersSecrets" .) -}}
{{- $secret := include "raftcluster.adminSecret" . }}
{{- $stored := (lookup "v1" "Secret" .Release.Namespace $secret).data }}
{{- include "raftcluster.checkSecret" (dict "root" . "value" "auth" "volume" "admin" "secret" $secret "isNew" (not $stored)) -}}
# Generated once. It stays after an uninstall, as the volumes do.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secret }}
  {{- include "raftcluster.metadata" . | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
data: {{- $stored | default (dict "token" (randAlphaNum 48 | b64enc)) | toYaml | nindent 2 }}
{{- end }}
