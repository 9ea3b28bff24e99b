{{- with .Values.priorities -}}
# All pods have one template, so each finds its own options in the file with its name.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "raftcluster.name" $ }}-priorities
  {{- include "raftcluster.metadata" $ | nindent 2 }}
data:
  {{- $priorities := . }}
  {{- range $pod := until 9 }}
  {{- $options := dict }}
  {{- if lt $pod (len $priorities) }}
    {{- $options = dict "priority" (index $priorities $pod | int) }}
  {{- end }}
  {{ include "raftcluster.name" $ }}-{{ $pod }}.json: {{ toJson $options | quote }}
  {{- end }}
{{- end }}
