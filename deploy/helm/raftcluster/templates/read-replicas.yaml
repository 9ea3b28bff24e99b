{{- $selector := include "raftcluster.readSelector" . }}
{{- if $selector -}}
{{- $name := include "raftcluster.name" . }}
{{- $scheme := include "raftcluster.scheme" . }}
{{- $replicas := .Values.readReplicas -}}
# For readers: the read replicas that are fresh. They forward writes.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-read
  {{- include "raftcluster.metadata" . | nindent 2 }}
    app.kubernetes.io/component: nodes
spec:
  selector: { {{ $selector }} }
  ports:
    - {{ include "raftcluster.httpPort" . }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-read
  {{- include "raftcluster.metadata" . | nindent 2 }}
spec:
  {{- if not $replicas.autoscaled }}
  replicas: {{ $replicas.count }}
  {{- end }}
  selector:
    matchLabels: { {{ $selector }} }
  template:
    metadata:
      labels:
        {{ $selector }}
        app.kubernetes.io/instance: {{ .Release.Name | quote }}
        {{- with merge dict (.Values.podLabels | default dict) (.Values.commonLabels | default dict) }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "raftcluster.pod" . | nindent 6 }}
      {{- /* A rule that keeps the voters apart would also keep the replicas off their machines. */}}
      {{- with omit (.Values.affinity | default dict) "podAntiAffinity" }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      topologySpreadConstraints:
        {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
        - maxSkew: 1
          topologyKey: {{ . }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { {{ $selector }} }
        {{- end }}
      containers:
        - name: node
          {{- include "raftcluster.container" . | nindent 10 }}
          # No certificate can name the pod's address in advance, but a wildcard covers its DNS name, 10-0-0-5.shop.pod.
          command:
            - sh
            - -c
            - |
              host=`echo "$POD_IP" | tr .: -`.$NAMESPACE.pod
              exec raftcluster-node --replica --http "{{ $scheme }}://$host:8001" --peer "$host:7001"
          env:
            - name: RAFT_NODE
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - name: POD_IP
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            - name: RAFT_JOIN
              value: {{ $scheme }}://{{ $name }}.$(NAMESPACE).svc:8001
            {{- range $variable, $value := include "raftcluster.variables" . | fromJson }}
            {{- if not (regexMatch "^RAFT_(PROMOTE|WEIGHT|BACKUP_|ARCHIVE_|S3_)" $variable) }}
            - { name: {{ $variable }}, value: {{ include "raftcluster.literal" $value }} }
            {{- end }}
            {{- end }}
            {{- with include "raftcluster.securityVariables" . | trim }}{{ nindent 12 . }}{{ end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- include "raftcluster.serving" . | nindent 10 }}
          {{- with $replicas.resources | default .Values.resources }}
          resources: {{- toYaml . | nindent 12 }}
          {{- end }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
            {{- with include "raftcluster.securityMounts" . | trim }}{{ nindent 12 . }}{{ end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - { name: data, emptyDir: {} }
        - { name: tmp, emptyDir: {} }
        {{- with include "raftcluster.securityVolumes" . | trim }}{{ nindent 8 . }}{{ end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
