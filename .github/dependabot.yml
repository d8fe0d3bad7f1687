# There is no entry for Go modules. "make verify" requires the same versions in pkg/testing/controlplane/binaries/pinned.mod,
# which Dependabot cannot update. Raise the modules by hand. .ci/govulncheck reports the vulnerable ones.
version: 2
updates:
- package-ecosystem: github-actions
  directory: /
  schedule:
    interval: weekly
