{{- $namespace := quote .Release.Namespace }}

{{- range .Files.Get "base/rbac.yaml" | replace "steadwatch-system" $namespace | splitList "\n---" }}
{{- $object := fromYaml . }}
{{- if not (hasPrefix "Cluster" $object.kind) }}
{{- $_ := set $object.metadata "namespace" $.Release.Namespace }}
{{- end }}
{{- if and $.Values.rbac.tlsSecrets (eq $object.kind "ClusterRole") (eq $object.metadata.name "steadwatch") }}
{{- $rule := dict "apiGroups" (list "") "resources" (list "secrets") "verbs" (list "list" "watch") }}
{{- $_ := set $object "rules" (append $object.rules $rule) }}
{{- end }}
---
{{ toYaml $object }}
{{- end }}

{{- /* The ClusterRole is bound either in each of the namespaces or in the whole cluster. */}}
{{- $binding := .Files.Get "clusterrolebinding.yaml" | replace "steadwatch-system" $namespace | fromYaml }}
{{- range .Values.namespaces }}
---
{{ merge (dict "kind" "RoleBinding" "metadata" (dict "namespace" .)) $binding | toYaml }}
{{- else }}
---
{{ toYaml $binding }}
{{- end }}

{{- range $shard := .Values.shards }}
{{- $name := print "steadwatch-shard-" $shard }}
{{- $file := $.Files.Get "shard/rbac.yaml" | replace "blue" $shard | replace "steadwatch-system" $namespace }}
{{- range splitList "\n---" $file }}
{{- $object := fromYaml . }}
{{- $labels := dict "app.kubernetes.io/name" $name }}
{{- $_ := set $object "metadata" (dict "name" $name "namespace" $.Release.Namespace "labels" $labels) }}
{{- with $object.roleRef }}
{{- $_ := set . "name" $name }}
{{- end }}
---
{{ toYaml $object }}
{{- end }}
{{- end }}

{{- if .Values.rbac.routeEditors }}
---
{{ .Files.Get "components/route-editors/clusterrole.yaml" }}
{{- end }}
