{{/* The controller's image. The values take precedence over the defaults in Chart.yaml. */}}
{{- define "steadwatch.image" -}}
{{- $image := .Values.image }}
{{- if include "steadwatch.inheritsImage" . }}
  {{- $image = dict }}
{{- end }}
{{- $image.repository | default (index .Chart.Annotations "steadwatch.tejo.dev/image-repository") }}:
{{- $image.tag | default (index .Chart.Annotations "steadwatch.tejo.dev/image-tag") }}
{{- end }}

{{/*
"true" if the value image is the default of an earlier chart, and nothing otherwise.

A chart without valuesVersion has its image in values.yaml. "helm upgrade --reuse-values" merges that file with the user's values, and
a template cannot separate them. The default is therefore recognized by its value.
*/}}
{{- define "steadwatch.inheritsImage" -}}
{{- $image := printf "%v:%v" .Values.image.repository .Values.image.tag }}
{{- if and (not (hasKey .Values "valuesVersion")) (eq $image "registry.example/steadwatch/controller:dev") }}
  {{- true }}
{{- end }}
{{- end }}
