#!/usr/bin/env bash
# "go build" for a short first run: no debug information, no inlining outside the standard library, and less garbage
# collection in the compiler. The control plane and the demo both use it, so that client-go is compiled only once.
export CGO_ENABLED=0 GOGC=400 GOMEMLIMIT=2GiB
exec go build -gcflags='all=-dwarf=false -l' -gcflags='std=-dwarf=false' "$@"
