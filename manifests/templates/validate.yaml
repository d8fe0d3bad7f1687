{{- /* Checks for which values.schema.json could not give a helpful message. This file renders nothing. */}}
{{- if not (and .Values.image.repository .Values.image.tag) }}
{{- fail "image.repository and image.tag are required: push an image with \"make image IMAGE=REPOSITORY:TAG\"" }}
{{- end }}

{{- $values := dict "namespaces" "namespaces" "shard" "shards" "tls-secrets" "rbac.tlsSecrets" }}
{{- range $flag := .Values.flags }}
{{- with regexFind "[a-z][a-z-]*" $flag | get $values }}
{{- fail (printf "flags: %s needs matching RBAC rules: set the value %s instead" $flag .) }}
{{- end }}
{{- end }}

{{- range .Values.shards }}
{{- if hasSuffix "-canary" . }}
{{- fail (printf "shards: %q must not end in -canary, which is reserved for the names of canary Leases" .) }}
{{- end }}
{{- end }}
