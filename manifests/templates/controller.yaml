{{- /* The workload of base/controller with the values applied: once without a shard, and once for each shard. */}}
{{- range $shard := prepend (default (list) .Values.shards) "" }}
{{- $deployment := $.Files.Get "base/controller/deployment.yaml" | fromYaml }}
{{- $budget := $.Files.Get "base/controller/poddisruptionbudget.yaml" | fromYaml }}
{{- $pod := $deployment.spec.template.spec }}
{{- $container := first $pod.containers }}
{{- $spread := first $pod.topologySpreadConstraints }}

{{- /* Names and selectors. */}}
{{- $name := empty $shard | ternary "steadwatch" (print "steadwatch-shard-" $shard) }}
{{- $labels := dict "app.kubernetes.io/name" $name }}
{{- range list $deployment $budget }}
{{- $_ := set . "metadata" (dict "name" $name "namespace" $.Release.Namespace "labels" $labels) }}
{{- $_ := set .spec.selector "matchLabels" $labels }}
{{- end }}
{{- $_ := set $spread.labelSelector "matchLabels" $labels }}
{{- $_ := mergeOverwrite $deployment.spec.template.metadata.labels $labels }}

{{- /* Flags. */}}
{{- $args := $container.args }}
{{- with $shard }}
{{- $args = append $args (print "--shard=" .) }}
{{- end }}
{{- with $.Values.namespaces }}
{{- $args = append $args (print "--namespaces=" (join "," .)) }}
{{- end }}
{{- if $.Values.rbac.tlsSecrets }}
{{- $args = append $args "--tls-secrets" }}
{{- end }}
{{- $_ := set $container "args" (concat $args (default (list) $.Values.flags)) }}

{{- /* Values that replace a field. */}}
{{- $_ := set $deployment.spec "replicas" $.Values.replicas }}
{{- $_ := set $container "image" (print $.Values.image.repository ":" $.Values.image.tag) }}
{{- $_ := set $container "resources" $.Values.resources }}
{{- $_ := set $spread "topologyKey" $.Values.topologyKey }}
{{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" "affinity" "priorityClassName" }}
{{- with index $.Values $field }}
{{- $_ := set $pod $field . }}
{{- end }}
{{- end }}
---
{{ toYaml $deployment }}
---
{{ toYaml $budget }}
{{- end }}
