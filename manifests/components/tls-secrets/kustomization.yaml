# Reports a missing tlsSecret in the status of an ApplicationRoute. It is off by default: the controller requests only
# the metadata of Secrets, but RBAC cannot restrict it to that, so it could read every Secret.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- target:
    kind: ClusterRole
    name: steadwatch
  patch: |
    - op: add
      path: /rules/-
      value:
        apiGroups: [""]
        resources: [secrets]
        verbs: [list, watch]
- target:
    kind: Deployment
  patch: |
    - op: add
      path: /spec/template/spec/containers/0/args/-
      value: --tls-secrets
