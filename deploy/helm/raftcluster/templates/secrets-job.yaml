{{- $tls := and .Values.tls.enabled (not .Values.tls.existingSecret) (not .Values.tls.certManager.enabled) }}
{{- $token := and .Values.auth.enabled (not .Values.auth.existingSecret) }}
{{- if and (or $tls $token) (not (include "raftcluster.rendersSecrets" .)) -}}
{{- $name := include "raftcluster.name" . }}
{{- $account := printf "%s-secrets" $name }}
{{- $certificate := include "raftcluster.certificate" . | fromJson }}
{{- $names := list }}
{{- range $certificate.hosts }}{{ $names = append $names (print "DNS:" .) }}{{ end }}
{{- range $certificate.addresses }}{{ $names = append $names (print "IP:" .) }}{{ end -}}
# A rendering that can't see the Secrets would replace them. So this Job creates those that are missing.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $account }}
  {{- include "raftcluster.metadata" . | nindent 2 }}
  annotations: { argocd.argoproj.io/sync-wave: "-1" }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $account }}
  {{- include "raftcluster.metadata" . | nindent 2 }}
  annotations: { argocd.argoproj.io/sync-wave: "-1" }
rules:
  # Kubernetes can't limit 'create' to names.
  - { apiGroups: [""], resources: [secrets], verbs: [create] }
  - apiGroups: [""]
    resources: [secrets]
    verbs: [patch]
    resourceNames: [{{ $name }}-admin, {{ $name }}-ca, {{ $name }}-tls]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $account }}
  {{- include "raftcluster.metadata" . | nindent 2 }}
  annotations: { argocd.argoproj.io/sync-wave: "-1" }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $account }} }
subjects: [{ kind: ServiceAccount, name: {{ $account }}, namespace: {{ .Release.Namespace | quote }} }]
---
# It is no hook, because some tools leave hooks out.
apiVersion: batch/v1
kind: Job
metadata:
  # A Job can't change, so other values give it another name.
  name: {{ $name }}-s{{ list .Values .Chart.Version .Release.Name | toJson | sha256sum | trunc 8 }}
  {{- include "raftcluster.metadata" . | nindent 2 }}
    app.kubernetes.io/component: secrets
  annotations: { argocd.argoproj.io/sync-wave: "-1" }
spec:
  template:
    metadata:
      # A sidecar would keep the Job from ending.
      labels: { app.kubernetes.io/name: {{ $account }}, sidecar.istio.io/inject: "false" }
    spec:
      {{- $own := dict "serviceAccountName" $account "automountServiceAccountToken" true "restartPolicy" "Never" }}
      {{- mergeOverwrite (include "raftcluster.pod" . | fromYaml) $own | toYaml | nindent 6 }}
      containers:
        - name: secrets
          {{- include "raftcluster.container" . | nindent 10 }}
          command: [sh, -c]
          args:
            - |
              {{- .Files.Get "scripts/create-secrets.sh" | replace "$" "$$" | trim | nindent 14 }}
          env:
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - { name: ACCOUNT, value: /var/run/secrets/kubernetes.io/serviceaccount }
            - { name: NAME, value: {{ $name }} }
            {{- /* Argo CD may count all objects with the label 'instance' as its own. */}}
            - { name: LABELS, value: {{ include "raftcluster.selector" . | fromYaml | toJson | quote }} }
            {{- if $token }}
            - { name: ADMIN_SECRET, value: {{ include "raftcluster.adminSecret" . }} }
            {{- end }}
            {{- if $tls }}
            - { name: TLS_SECRET, value: {{ include "raftcluster.tlsSecret" . }} }
            - { name: NAMES, value: {{ join "," $names | quote }} }
            - { name: CHECKSUM, value: {{ quote $certificate.checksum }} }
            {{- end }}
          resources:
            requests: { cpu: 50m, memory: 32Mi }
            limits: { memory: 128Mi }
          volumeMounts: [{ name: tmp, mountPath: /tmp }]
      volumes: [{ name: tmp, emptyDir: { medium: Memory } }]
{{- end }}
