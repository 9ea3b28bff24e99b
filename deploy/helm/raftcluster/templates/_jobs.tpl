{{/*
A Job that runs a script against Kubernetes' API, with an account of its own. It takes a dict:

  root       the chart's context
  component  a word for the objects' names, whose first letter no other such Job has
  script     a file in the folder scripts
  rules      the account's rights, as YAML
  env        more variables, as YAML
  wave       Argo CD waits for the Jobs of a wave before it applies the next. The nodes are in wave 0
*/}}
{{- define "raftcluster.job" -}}
{{- $root := .root }}
{{- $name := include "raftcluster.name" $root }}
{{- $account := printf "%s-%s" $name .component }}
{{- $script := print ($root.Files.Get "scripts/api.sh") ($root.Files.Get (print "scripts/" .script)) -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $account }}
  {{- include "raftcluster.metadata" $root | nindent 2 }}
  annotations: { argocd.argoproj.io/sync-wave: {{ quote .wave }} }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $account }}
  {{- include "raftcluster.metadata" $root | nindent 2 }}
  annotations: { argocd.argoproj.io/sync-wave: {{ quote .wave }} }
rules: {{- trim .rules | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $account }}
  {{- include "raftcluster.metadata" $root | nindent 2 }}
  annotations: { argocd.argoproj.io/sync-wave: {{ quote .wave }} }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $account }} }
subjects: [{ kind: ServiceAccount, name: {{ $account }}, namespace: {{ $root.Release.Namespace | quote }} }]
---
# It is not a hook, because some tools leave hooks out.
apiVersion: batch/v1
kind: Job
metadata:
  # A Job can't change, so other values give it another name.
  {{- $checksum := list $root.Values $root.Chart.Version $root.Release.Name | toJson | sha256sum | trunc 8 }}
  name: {{ $name }}-{{ trunc 1 .component }}{{ $checksum }}
  {{- include "raftcluster.metadata" $root | nindent 2 }}
    app.kubernetes.io/component: {{ .component }}
  annotations: { argocd.argoproj.io/sync-wave: {{ quote .wave }} }
spec:
  template:
    metadata:
      # A sidecar would keep the Job from ending.
      labels: { app.kubernetes.io/name: {{ $account }}, sidecar.istio.io/inject: "false" }
    spec:
      {{- $own := dict "serviceAccountName" $account "automountServiceAccountToken" true "restartPolicy" "Never" }}
      {{- mergeOverwrite (include "raftcluster.pod" $root | fromYaml) $own | toYaml | nindent 6 }}
      containers:
        - name: {{ .component }}
          {{- include "raftcluster.container" $root | nindent 10 }}
          command: [sh, -c]
          args:
            - |
              {{- $script | replace "$" "$$" | trim | nindent 14 }}
          env:
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - { name: ACCOUNT, value: /var/run/secrets/kubernetes.io/serviceaccount }
            - { name: NAME, value: {{ quote $name }} }
            {{- with .env }}{{ trim . | nindent 12 }}{{ end }}
          resources:
            requests: { cpu: 50m, memory: 32Mi }
            limits: { memory: 128Mi }
          volumeMounts: [{ name: tmp, mountPath: /tmp }]
      volumes: [{ name: tmp, emptyDir: { medium: Memory } }]
{{- end }}
