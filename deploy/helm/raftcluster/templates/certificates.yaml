{{- $name := include "raftcluster.name" . }}
{{- $secret := include "raftcluster.tlsSecret" . }}
{{- $certificate := include "raftcluster.certificate" . | fromJson }}
{{- $hosts := $certificate.hosts }}
{{- $addresses := $certificate.addresses }}
{{- if .Values.tls.certManager.enabled -}}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  {{- include "raftcluster.metadata" . | nindent 2 }}
spec:
  secretName: {{ $secret }}
  commonName: {{ $name }}
  dnsNames: {{- toYaml $hosts | nindent 4 }}
  {{- with $addresses }}
  ipAddresses: {{- toYaml . | nindent 4 }}
  {{- end }}
  # Nodes present it to each other as clients too.
  usages: [digital signature, server auth, client auth]
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
  issuerRef: {{- toYaml .Values.tls.certManager.issuerRef | nindent 4 }}
{{- else if and .Values.tls.enabled (not .Values.tls.existingSecret) (include "raftcluster.rendersSecrets" .) -}}
{{- $authority := (lookup "v1" "Secret" .Release.Namespace (printf "%s-ca" $name)).data }}
{{- $stored := lookup "v1" "Secret" .Release.Namespace $secret }}
{{- $data := $stored.data }}
{{- $isNew := not (or $stored $authority) }}
{{- include "raftcluster.checkSecret" (dict "root" . "value" "tls" "volume" "tls" "secret" $secret "isNew" $isNew) }}
{{- $checksum := $certificate.checksum }}
{{- /* Only a certificate that is missing, or has other names, is issued again. */}}
{{- if ne $checksum (dig "metadata" "annotations" "checksum/names" "" $stored) }}
  {{- $ca := "" }}
  {{- if $authority }}
    {{- $ca = buildCustomCert (get $authority "tls.crt") (get $authority "tls.key") }}
  {{- else if $stored }}
    {{- fail (printf "The Secret %s needs a new certificate, but its CA, the Secret %s-ca, is missing. %s" $secret $name
        "Put that back, or use tls.existingSecret.") }}
  {{- else }}
    {{- $ca = genCA (printf "%s CA" $name) 7300 }}
    {{- $authority = dict "tls.crt" (b64enc $ca.Cert) "tls.key" (b64enc $ca.Key) }}
  {{- end }}
  {{- $issued := genSignedCert $name $addresses $hosts 1825 $ca }}
  {{- /* While the CA is being replaced, the nodes must go on trusting both. */}}
  {{- $trusted := dig "data" "ca.crt" "" $stored | b64dec }}
  {{- $trusted = contains (trim $ca.Cert) $trusted | ternary $trusted $ca.Cert }}
  {{- $data = dict "tls.crt" (b64enc $issued.Cert) "tls.key" (b64enc $issued.Key) "ca.crt" (b64enc $trusted) }}
{{- end -}}
# The nodes' certificate. It stays after an uninstall, as the volumes do.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secret }}
  {{- include "raftcluster.metadata" . | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
    checksum/names: {{ quote $checksum }}
type: kubernetes.io/tls
data: {{- toYaml $data | nindent 2 }}
{{- with $authority }}
---
# The CA with its key, which no pod mounts.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-ca
  {{- include "raftcluster.metadata" $ | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
type: kubernetes.io/tls
data: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
