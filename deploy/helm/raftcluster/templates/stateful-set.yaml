{{- if not .Values.restore.enabled -}}
{{- $name := include "raftcluster.name" . }}
{{- $selector := include "raftcluster.selector" . }}
{{- $scheme := include "raftcluster.scheme" . }}
{{- $domain := printf "%s-nodes.$(NAMESPACE).svc" $name }}
{{- $archive := .Values.archive -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "raftcluster.metadata" . | nindent 2 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .Values.replicas }}
  # A node is ready when it knows a leader, so the first one can't wait to be ready before the second starts.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  # One pod at a time, each until it is ready. A leader that stops hands over first.
  updateStrategy: { type: RollingUpdate }
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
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
      annotations:
        checksum/config: {{ include "raftcluster.variables" . | sha256sum | quote }}
        {{- with .Values.priorities }}
        checksum/priorities: {{ toJson . | sha256sum | quote }}
        {{- end }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "raftcluster.pod" . | nindent 6 }}
      # 3 s before the stop, three steps of 5 s at most, and the disk.
      terminationGracePeriodSeconds: 45
      affinity:
        {{- with .Values.affinity }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- if not (.Values.affinity).podAntiAffinity }}
        podAntiAffinity:
          {{- if eq .Values.spread.hosts "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { {{ $selector }} }
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { {{ $selector }} }
          {{- end }}
        {{- end }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: {{ eq .Values.spread.zones "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector:
            matchLabels: { {{ $selector }} }
      containers:
        - name: node
          {{- include "raftcluster.container" . | nindent 10 }}
          envFrom:
            - configMapRef: { name: {{ $name }} }
          {{- /* Options that need a volume are here, because a pod of the old template also reads a new ConfigMap. */}}
          env:
            - name: RAFT_NODE
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - name: RAFT_HTTP
              value: {{ $scheme }}://$(RAFT_NODE).{{ $domain }}:8001
            - name: RAFT_PEER
              value: $(RAFT_NODE).{{ $domain }}:7001
            - name: RAFT_JOIN
              value: {{ $scheme }}://{{ $name }}.$(NAMESPACE).svc:8001
            {{- if include "raftcluster.bootstraps" . }}
            {{- $members := list }}
            {{- range until (int .Values.replicas) }}
              {{- $host := printf "%s-%d.%s" $name . $domain }}
              {{- $members = append $members (printf "%s-%d=%s://%s:8001/%s:7001" $name . $scheme $host $host) }}
            {{- end }}
            # These nodes start a cluster if all of them are empty, until the ConfigMap has RAFT_FIRST_START=never.
            - name: RAFT_MEMBERS
              value: {{ join "," $members }}
            {{- end }}
            {{- if .Values.priorities }}
            - name: RAFT_CONFIG
              value: /etc/raftcluster/priorities/$(RAFT_NODE).json
            {{- end }}
            {{- with include "raftcluster.securityVariables" . | trim }}{{ nindent 12 . }}{{ end }}
            {{- if $archive.enabled }}
            - { name: RAFT_BACKUP_URL, value: {{ include "raftcluster.literal" $archive.url }} }
            - { name: RAFT_ARCHIVE_EVERY, value: {{ quote $archive.every }} }
            - { name: RAFT_BACKUP_EVERY, value: {{ quote $archive.backupEvery }} }
            - { name: RAFT_BACKUP_KEEP, value: {{ quote $archive.backupKeep }} }
            - { name: RAFT_S3_REGION, value: {{ quote $archive.s3.region }} }
            - name: RAFT_S3_CREDENTIALS
              value: {{ $archive.s3.ambient | ternary "ambient" "/etc/raftcluster/s3/credentials" }}
            {{- with $archive.s3.endpoint }}
            - { name: RAFT_S3_ENDPOINT, value: {{ include "raftcluster.literal" . }} }
            {{- end }}
            {{- if $archive.recipients }}
            - { name: RAFT_BACKUP_RECIPIENTS, value: /etc/raftcluster/age/recipients }
            {{- end }}
            {{- end }}
            # For raftctl, with 'kubectl exec'.
            - { name: RAFT_ENDPOINTS, value: $(RAFT_HTTP) }
            {{- if .Values.tls.enabled }}
            - { name: RAFT_CA, value: $(RAFT_TLS_CA) }
            {{- end }}
            {{- if .Values.auth.enabled }}
            - { name: RAFT_TOKEN_FILE, value: $(RAFT_ADMIN_TOKEN_FILE) }
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- include "raftcluster.serving" . | nindent 10 }}
          {{- with .Values.resources }}
          resources: {{- toYaml . | nindent 12 }}
          {{- end }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
            {{- if .Values.priorities }}
            - { name: priorities, mountPath: /etc/raftcluster/priorities, readOnly: true }
            {{- end }}
            {{- with include "raftcluster.securityMounts" . | trim }}{{ nindent 12 . }}{{ end }}
            {{- if and $archive.enabled $archive.s3.existingSecret }}
            - { name: s3, mountPath: /etc/raftcluster/s3, readOnly: true }
            {{- end }}
            {{- if and $archive.enabled $archive.recipients }}
            - { name: age, mountPath: /etc/raftcluster/age, readOnly: true }
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        {{- if .Values.priorities }}
        - { name: priorities, configMap: { name: {{ $name }}-priorities } }
        {{- end }}
        {{- with include "raftcluster.securityVolumes" . | trim }}{{ nindent 8 . }}{{ end }}
        {{- if and $archive.enabled $archive.s3.existingSecret }}
        - { name: s3, secret: { secretName: {{ quote $archive.s3.existingSecret }} } }
        {{- end }}
        {{- if and $archive.enabled $archive.recipients }}
        - { name: age, configMap: { name: {{ $name }}-recipients } }
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
        labels: { {{ $selector }} }
      spec: {{- include "raftcluster.claim" . | nindent 8 }}
{{- end }}
