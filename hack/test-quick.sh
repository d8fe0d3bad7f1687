#!/usr/bin/env bash
# Runs the unit tests of the root module, and then test/e2e/smoke on a real API server.
# The flag -short leaves the large simulations and the system tests to "make test-integration".
#
# Linking the unit tests takes longer than running them, so they use Go's test cache: an edit repeats only the
# packages that it affects. test/e2e/smoke always runs, because the cache does not know the programs that it starts.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

hack/progress.sh "compiling the control plane's installer" go build -ldflags=-w -o bin/ ./cmd/controlplane
bin/controlplane build etcd kube-apiserver >/dev/null

packages=$(go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./...)
# Some tests wait, so more packages run at a time than there are cores.
processes=$(($(getconf _NPROCESSORS_ONLN) + 2))
hack/progress.sh "running the unit tests" go test -vet=off -p $processes -parallel 8 -short $packages
hack/progress.sh "testing the four faults and both controllers" go test -C test -count=1 -vet=off -parallel 8 ./e2e/smoke
