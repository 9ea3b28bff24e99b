{{- if and .Values.signIn.issuers (not .Values.restore.enabled) -}}
{{- $name := printf "%s-issuers" (include "raftcluster.name" .) -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  {{- include "raftcluster.metadata" . | nindent 2 }}
data:
  {{- range $issuer, $definition := deepCopy .Values.signIn.issuers }}
  {{- /* Helm reads YAML 1.1, in which the key 'on' without quotes means true. */}}
  {{- range $definition.rules }}
    {{- if hasKey . "true" }}
      {{- $_ := unset (set . "on" (get . "true")) "true" }}
    {{- end }}
  {{- end }}
  {{ printf "%s.json" $issuer | quote }}: {{ toJson $definition | toJson }}
  {{- end }}
---
# Issuers are data of the cluster, so a client must define them.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  {{- include "raftcluster.metadata" . | nindent 2 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 3
  template:
    metadata:
      labels: { app.kubernetes.io/name: {{ $name }} }
    spec:
      {{- include "raftcluster.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        {{- range $at, $issuer := keys .Values.signIn.issuers | sortAlpha }}
        - name: issuer-{{ $at }}
          {{- include "raftcluster.container" $ | nindent 10 }}
          command: [raftctl]
          args:
            - issuer
            - create
            - {{ quote $issuer }}
            - --file=/etc/raftcluster/issuers/{{ $issuer }}.json
            - --endpoints={{ include "raftcluster.scheme" $ }}://{{ include "raftcluster.serviceHost" $ }}:8001
            - --token-file=/etc/raftcluster/admin/token
            {{- if $.Values.tls.enabled }}
            - --ca=/etc/raftcluster/tls/ca.crt
            {{- end }}
            - --timeout=4m
          resources:
            requests: { cpu: 50m, memory: 64Mi }
            limits: { memory: 256Mi }
          volumeMounts:
            - { name: issuers, mountPath: /etc/raftcluster/issuers, readOnly: true }
            - { name: admin, mountPath: /etc/raftcluster/admin, readOnly: true }
            {{- if $.Values.tls.enabled }}
            - { name: tls, mountPath: /etc/raftcluster/tls, readOnly: true }
            {{- end }}
        {{- end }}
      volumes:
        - { name: issuers, configMap: { name: {{ $name }} } }
        - { name: admin, secret: { secretName: {{ include "raftcluster.adminSecret" . | quote }} } }
        {{- if .Values.tls.enabled }}
        - name: tls
          secret:
            secretName: {{ include "raftcluster.tlsSecret" . | quote }}
            items: [{ key: ca.crt, path: ca.crt }]
        {{- end }}
{{- end }}
