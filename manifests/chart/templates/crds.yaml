{{- /*
The generated CRDs, with the value commonLabels and one more annotation. The annotation keeps them on uninstall,
because deleting a CRD deletes all of its objects, and the applications with them. They are not in Helm's own directory
crds/, which Helm never upgrades.
*/}}
{{- if .Values.crds.enabled }}
{{- range $path, $_ := .Files.Glob "generated/crd/*.yaml" }}
{{- $crd := $.Files.Get $path | fromYaml }}
{{- $_ := set $crd.metadata.annotations "helm.sh/resource-policy" "keep" }}
{{- with $.Values.commonLabels }}
  {{- $_ := set $crd.metadata "labels" . }}
{{- end }}
---
{{ toYaml $crd }}
{{- end }}
{{- end }}
