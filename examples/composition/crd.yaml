apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: definitions.example.com
spec:
  group: example.com
  names: {kind: Definition, plural: definitions}
  scope: Cluster
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    additionalPrinterColumns:
    - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
    - {name: Message, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].message'}
    schema:
      openAPIV3Schema:
        type: object
        required: [spec]
        x-kubernetes-validations:
        # Two Definitions for one kind would prune each other's children.
        - rule: self.metadata.name == self.spec.parent.resource + '.' + self.spec.parent.group
          message: metadata.name must be that of the parent's CRD, such as websites.example.com
        properties:
          spec:
            type: object
            required: [parent, parentKind, child, template]
            properties:
              parent:
                description: A namespaced custom resource.
                type: object
                required: [group, version, resource]
                properties:
                  group: {type: string, maxLength: 253}
                  version: {type: string, minLength: 1}
                  resource: {type: string, maxLength: 63}
              parentKind:
                description: The kind of that resource, for owner references.
                type: string
                minLength: 1
              child:
                description: A namespaced resource. It cannot change, because nothing would prune the children of the earlier one.
                type: object
                required: [version, resource]
                x-kubernetes-validations:
                - rule: self.group == oldSelf.group && self.resource == oldSelf.resource
                  message: only the version can change; for another resource, delete the Definition and the children
                properties:
                  group: {type: string, maxLength: 253, default: ""}
                  version: {type: string, minLength: 1}
                  resource: {type: string, minLength: 1, maxLength: 63}
              template:
                description: >-
                  A Go template that turns a parent into YAML documents, one for each child. Quote strings with printf "%q", or
                  the author of a parent can add fields and documents.
                type: string
          status:
            type: object
            default: {observedGeneration: -1}
            x-kubernetes-preserve-unknown-fields: true
