#!/usr/bin/env bash
# Runs a command with settings that make Go compile quickly: no cgo, no debug information, no inlining outside the
# standard library, and less garbage collection. The control planes of tests inherit GOGC and GOMEMLIMIT too.
#
#   hack/goenv.sh go test -short ./pkg/...
#
# Go's build cache is keyed by these settings. The control plane, the demo, the tests and the
# linters all use them, so that client-go is compiled only once. Releases and benchmarks do not use
# them. Keep the flags in sync with pkg/testing/controlplane/release.go.
export CGO_ENABLED=0 GOGC=400 GOMEMLIMIT=2GiB
GOFLAGS="$(go env GOFLAGS) '-gcflags=all=-dwarf=false -l' -gcflags=std=-dwarf=false"
export GOFLAGS
exec "$@"
