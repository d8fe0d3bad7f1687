version: 2
updates:
- package-ecosystem: gomod
  directories: [/, /examples, /test, /hack/tools]
  schedule:
    interval: weekly
  groups:
    go:
      patterns: ["*"]
  # A new minor version of Kubernetes also changes the generated code and the pinned control plane.
  ignore:
  - dependency-name: k8s.io/*
    update-types: [version-update:semver-minor]
- package-ecosystem: github-actions
  directory: /
  schedule:
    interval: weekly
