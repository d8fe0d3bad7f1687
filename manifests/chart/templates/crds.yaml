{{- /*
The generated CRDs, with the value commonLabels. They are not in Helm's own directory crds/, which Helm never upgrades.
Every copy of the CRDs has the annotation helm.sh/resource-policy, because Helm looks for it on the live object.
*/}}
{{- if .Values.crds.enabled }}
{{- range $path, $_ := .Files.Glob "generated/crd/*.yaml" }}
{{- $crd := $.Files.Get $path | fromYaml }}
{{- with $.Values.commonLabels }}
  {{- $_ := set $crd.metadata "labels" (merge $crd.metadata.labels .) }}
{{- end }}
---
{{ toYaml $crd }}
{{- end }}
{{- end }}
