# Tells kustomize what the FlowSchema refers to, so that it follows the namespace of an overlay. It follows a name prefix
# only if the overlay also sets a namespace.
nameReference:
- kind: ServiceAccount
  fieldSpecs:
  - {kind: FlowSchema, path: spec/rules/subjects/serviceAccount}
- kind: Namespace
  fieldSpecs:
  - {kind: FlowSchema, path: spec/rules/resourceRules/namespaces}
