{{- define "raftcluster.markRules" }}
{{- $name := include "raftcluster.name" . | quote }}
- { apiGroups: [apps], resources: [statefulsets], verbs: [get], resourceNames: [{{ $name }}] }
- { apiGroups: [""], resources: [configmaps], verbs: [patch], resourceNames: [{{ $name }}] }
{{- end }}

{{- if include "raftcluster.bootstraps" . }}
{{- $job := dict "root" . "component" "mark" "script" "mark-cluster.sh" "wave" 0 }}
{{- $_ := set $job "rules" (include "raftcluster.markRules" .) -}}
# Pods that have all lost their volumes must not start another cluster. This Job forbids that once the first one exists.
{{ include "raftcluster.job" $job }}
{{- end }}
