#!/usr/bin/env bash
# Runs a command with settings that make Go compile quickly: no cgo, no debug information, no inlining outside the
# standard library, and less garbage collection. The control planes of tests inherit GOGC and GOMEMLIMIT too.
#
#   hack/goenv.sh go test -short ./pkg/...
#
# Go's build cache is keyed by these settings. The control plane, the demo, the tests and the
# linters all use them, so that client-go is compiled only once. Releases and benchmarks do not use them.
#
# The flags select packages by their top-level domain. They must not use the pattern "std", because
# "go test" does not apply it to the packages that only tests import.
export CGO_ENABLED=0 GOGC=400 GOMEMLIMIT=2GiB
GOFLAGS="$(go env GOFLAGS) $(paste -sd ' ' "$(dirname "${BASH_SOURCE[0]}")/../pkg/testing/controlplane/binaries/goflags")"
export GOFLAGS
exec "$@"
