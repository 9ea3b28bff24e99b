{{/* Rejects the values that the schema can't judge. */}}
{{- define "raftcluster.checkValues" -}}
{{- $values := .Values }}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,51}$" (include "raftcluster.name" .)) }}
  {{- fail "The release's name must begin with a letter, have no dot, and have at most 40 characters." }}
{{- end }}

{{- $known := .Files.Lines "files/options.txt" }}
{{- $reserved := list "node" "data" "http" "peer" "members" "join" "first-start" "cluster" "config" "replica" }}
{{- $reserved = concat $reserved (list "insecure" "admin-token-file" "issuer-allow" "exit-with-parent") }}
{{- $reserved = concat $reserved (list "tls-cert" "tls-key" "tls-ca" "tls-name" "tls-optional") }}
{{- $reserved = concat $reserved (list "backup-url" "backup-recipients" "s3-endpoint" "s3-region" "s3-credentials") }}
{{- if $values.archive.enabled }}
  {{- $reserved = concat $reserved (list "archive-every" "backup-every" "backup-keep" "backup-folder") }}
{{- end }}
{{- if not (has (get ($values.options | default dict) "listen" | default "::") (list "0.0.0.0" "::")) }}
  {{- fail "options.listen must be 0.0.0.0 or ::, because the pods' addresses change." }}
{{- end }}
{{- range $option, $_ := $values.options }}
  {{- if has $option $reserved }}
    {{- fail (printf "options.%s is set by the chart. See values.yaml for the value that controls it." $option) }}
  {{- else if eq $option "tls-client-required" }}
    {{- fail "options.tls-client-required would reject the probes, which have no certificate." }}
  {{- else if eq $option "priority" }}
    {{- fail "options.priority would be the same on every node. Set priorities instead." }}
  {{- else if eq $option "rebuild" }}
    {{- fail "options.rebuild would rebuild every node at every start. Delete one node's volume claim and pod instead." }}
  {{- else if not (has $option $known) }}
    {{- fail (printf "options.%s is not an option of a node. See docs/reference/configuration.md." $option) }}
  {{- end }}
{{- end }}

{{- with $values.tls }}
  {{- if and (not .enabled) (or .optional .existingSecret .certManager.enabled) }}
    {{- fail "tls.optional, tls.existingSecret and tls.certManager need tls.enabled." }}
  {{- else if and .certManager.enabled .existingSecret }}
    {{- fail "Set only one of tls.certManager.enabled and tls.existingSecret." }}
  {{- else if and .certManager.enabled (not .certManager.issuerRef.name) }}
    {{- fail "tls.certManager needs issuerRef.name." }}
  {{- end }}
{{- end }}
{{- if and (not $values.auth.enabled) (or $values.auth.existingSecret $values.signIn.issuers) }}
  {{- fail "auth.existingSecret and signIn.issuers need auth.enabled." }}
{{- end }}
{{- range $issuer, $definition := $values.signIn.issuers }}
  {{- if not (or $definition.keys $values.signIn.allow) }}
    {{- fail (printf "signIn.issuers.%s has no keys, so signIn.allow must name the host that serves them." $issuer) }}
  {{- end }}
{{- end }}
{{- if or $values.archive.enabled $values.restore.enabled }}
  {{- $s3 := $values.archive.s3 }}
  {{- if not $values.archive.url }}
    {{- fail "The archive needs archive.url." }}
  {{- else if eq $s3.ambient (not (empty $s3.existingSecret)) }}
    {{- fail "Set exactly one of archive.s3.existingSecret and archive.s3.ambient." }}
  {{- else if and (hasPrefix "http:" $s3.endpoint) (not $s3.allowHttp) }}
    {{- fail "archive.s3.endpoint has no TLS. Use https, or set archive.s3.allowHttp." }}
  {{- end }}
{{- end }}
{{- range list "app.kubernetes.io/name" "app.kubernetes.io/instance" }}
  {{- if hasKey ($values.podLabels | default dict) . }}
    {{- fail (printf "podLabels can't replace the chart's label %s." .) }}
  {{- else if hasKey ($values.commonLabels | default dict) . }}
    {{- fail (printf "commonLabels can't replace the chart's label %s." .) }}
  {{- end }}
{{- end }}
{{- end }}

{{/*
Rejects a generated Secret that would replace the one that the nodes and clients know. It takes a dict:

  root    the chart's context
  value   tls or auth
  volume  the name of the pods' volume
  secret  the name of the generated Secret
  isNew   whether it gets a new CA or token
*/}}
{{- define "raftcluster.checkSecret" -}}
{{- $root := .root }}
{{- $namespace := $root.Release.Namespace }}
{{- $what := eq .value "tls" | ternary "CA" "token" }}
{{- $remedy := printf "Set %s.existingSecret, or allow it with --set generateSecrets=true." .value }}
{{- if not $root.Values.generateSecrets }}
  {{- $set := lookup "apps/v1" "StatefulSet" $namespace (include "raftcluster.name" $root) }}
  {{- range $volume := dig "spec" "template" "spec" "volumes" list $set }}
    {{- $mounted := dig "secret" "secretName" "" $volume }}
    {{- if and (eq $volume.name $.volume) (or $.isNew (ne $mounted $.secret)) }}
      {{- fail (printf "The nodes use the Secret %s, and these values would replace its %s. %s" $mounted $what $remedy) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Rejects a change that would cost an existing cluster its majority, or leave pods that can't start. */}}
{{- define "raftcluster.checkChange" -}}
{{- $name := include "raftcluster.name" . }}
{{- $namespace := .Release.Namespace }}
{{- $kubectl := printf "kubectl -n %s" $namespace }}
{{- $state := include "raftcluster.state" . | fromJson }}
{{- $before := int $state.replicas }}
{{- $after := int .Values.replicas }}
{{- $removed := .Values.removedMembers | default list }}

{{- if .Values.restore.enabled }}
  {{- if or (lookup "apps/v1" "StatefulSet" $namespace $name) (without $state.claims (printf "data-%s-0" $name)) }}
    {{- fail "A restore makes a new cluster. Use another release, and keep the volume claims of this one until you have checked the restored data." }}
  {{- end }}
{{- else }}
  {{- /* A node that was removed exits with code 9, and again at every start. */}}
  {{- $commands := list }}
  {{- range untilStep $after $before 1 }}
    {{- $pod := printf "%s-%d" $name . }}
    {{- $isRemoved := has $pod $removed }}
    {{- range dig "status" "containerStatuses" list (lookup "v1" "Pod" $namespace $pod) }}
      {{- $code := dig "state" "terminated" "exitCode" (dig "lastState" "terminated" "exitCode" 0 .) . }}
      {{- $isRemoved = or $isRemoved (and (eq .name "node") (not .ready) (eq (int $code) 9)) }}
    {{- end }}
    {{- if not $isRemoved }}
      {{- $commands = prepend $commands (printf "  %s exec %s-0 -- raftctl member remove %s" $kubectl $name $pod) }}
    {{- end }}
  {{- end }}
  {{- if $commands }}
    {{- fail (printf "The cluster has %d nodes, and replicas is %d. Remove these members first:\n%s\n%s"
        $before $after (join "\n" $commands)
        "Try again when their nodes have exited. If a removed member's pod does not run, name it in removedMembers.") }}
  {{- end }}

  {{- range until $after }}
    {{- $pod := printf "%s-%d" $name . }}
    {{- if has $pod $removed }}
      {{- fail (printf "removedMembers has %s, which is one of the %d replicas. Delete it from that list." $pod $after) }}
    {{- else if and (ge . $before) (has (printf "data-%s" $pod) $state.claims) }}
      {{- fail (printf "%s was removed, and can't start on its old data. Delete that first:\n  %s delete pvc data-%s"
          $pod $kubectl $pod) }}
    {{- end }}
  {{- end }}

  {{- $modes := list $state.tls (include "raftcluster.tlsMode" .) }}
  {{- if and (has "off" $modes) (has "required" $modes) }}
    {{- fail (printf "Nodes with and without TLS can't talk to each other. %s"
        "Upgrade with tls.enabled and tls.optional first, and wait until all pods have restarted.") }}
  {{- else if and $state.keepsTokens (not .Values.auth.enabled) }}
    {{- fail (printf "Nodes that already run with --insecure refuse to start without their tokens. %s"
        "Upgrade first to required TLS, without archive.s3.allowHttp, and wait until all pods have restarted.") }}
  {{- end }}
{{- end }}
{{- end }}
