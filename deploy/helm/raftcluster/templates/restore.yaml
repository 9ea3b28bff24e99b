{{- if .Values.restore.enabled -}}
{{- $name := include "raftcluster.name" . }}
{{- $host := printf "%s-0.%s" $name (include "raftcluster.nodesDomain" .) }}
{{- $s3 := .Values.archive.s3 -}}
# The first pod's claim. It must stay when the StatefulSet takes the Job's place.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ $name }}-0
  {{- include "raftcluster.metadata" . | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec: {{- include "raftcluster.claim" . | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  # A Job can't change, so a second try with other values gets another name.
  name: {{ $name }}-{{ toJson .Values | sha256sum | trunc 8 }}
  {{- include "raftcluster.metadata" . | nindent 2 }}
    app.kubernetes.io/component: restore
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: { app.kubernetes.io/name: {{ $name }}-restore }
    spec:
      {{- include "raftcluster.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: restore
          {{- include "raftcluster.container" . | nindent 10 }}
          command: [raftctl]
          args:
            - backup
            - restore
            - {{ include "raftcluster.literal" .Values.archive.url }}
            - --data=/data/node
            - --cluster={{ $name }}
            - --node={{ $name }}-0
            - --http={{ include "raftcluster.scheme" . }}://{{ $host }}:8001
            - --peer={{ $host }}:7001
            - --s3-region={{ $s3.region }}
            - --s3-credentials={{ $s3.ambient | ternary "ambient" "/etc/raftcluster/s3/credentials" }}
            {{- with $s3.endpoint }}
            - {{ include "raftcluster.literal" (printf "--s3-endpoint=%s" .) }}
            {{- end }}
            {{- with get (.Values.options | default dict) "s3-addressing" }}
            - --s3-addressing={{ . }}
            {{- end }}
            {{- if $s3.allowHttp }}
            - --insecure
            {{- end }}
            {{- with .Values.restore.toTime }}
            - --to-time={{ . }}
            {{- end }}
            {{- with .Values.restore.history }}
            - {{ include "raftcluster.literal" (printf "--history=%s" .) }}
            {{- end }}
            {{- if .Values.restore.identitySecret }}
            - --identity=/etc/raftcluster/age/identity
            {{- end }}
          {{- with .Values.resources }}
          resources: {{- toYaml . | nindent 12 }}
          {{- end }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
            {{- if $s3.existingSecret }}
            - { name: s3, mountPath: /etc/raftcluster/s3, readOnly: true }
            {{- end }}
            {{- if .Values.restore.identitySecret }}
            - { name: age, mountPath: /etc/raftcluster/age, readOnly: true }
            {{- end }}
      volumes:
        - { name: data, persistentVolumeClaim: { claimName: data-{{ $name }}-0 } }
        - { name: tmp, emptyDir: {} }
        {{- with $s3.existingSecret }}
        - { name: s3, secret: { secretName: {{ quote . }} } }
        {{- end }}
        {{- with .Values.restore.identitySecret }}
        - { name: age, secret: { secretName: {{ quote . }} } }
        {{- end }}
{{- end }}
