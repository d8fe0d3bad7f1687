// Package install tests what users install: the manifests and their RBAC, the Helm chart, the
// alerts, the dashboard, the image and the artifacts of a release.
package install
