# A new kind, its Definition and an object of it. Apply crd.yaml first.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: websites.example.com
spec:
  group: example.com
  names: {kind: Website, plural: websites}
  scope: Namespaced
  versions:
  - name: v1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        required: [spec]
        properties:
          spec:
            type: object
            properties:
              pages: {type: object, additionalProperties: {type: string}, default: {}}
---
apiVersion: example.com/v1
kind: Definition
metadata:
  name: websites.example.com
spec:
  parent: {group: example.com, version: v1, resource: websites}
  parentKind: Website
  child: {version: v1, resource: configmaps}
  template: |
    {{range $page, $text := .spec.pages}}
    ---
    apiVersion: v1
    kind: ConfigMap
    metadata:
      name: {{printf "%s-%s" $.metadata.name $page | printf "%q"}}
    data:
      text: {{printf "%q" $text}}
    {{end}}
---
apiVersion: example.com/v1
kind: Website
metadata:
  name: shop
  namespace: default
spec:
  pages:
    home: Welcome
    about: "Since: 1999"
