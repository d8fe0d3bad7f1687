{{- /*
The CRDs are templates because Helm never upgrades those in crds/. They are kept on uninstall because deleting a CRD
deletes all of its objects, and the applications with them.
*/}}
{{- range $path, $_ := .Files.Glob "crd/*_*.yaml" }}
{{- $crd := $.Files.Get $path | fromYaml }}
{{- $_ := set $crd.metadata.annotations "helm.sh/resource-policy" "keep" }}
---
{{ toYaml $crd }}
{{- end }}
