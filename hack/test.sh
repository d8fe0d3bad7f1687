#!/usr/bin/env bash
# The README's test command: gets etcd and kube-apiserver unless they are there, then runs the tests with the race detector.
# Those that need the other programs of "make demo", kubectl, promtool or Chromium skip without them. Arguments go to go
# test: hack/test.sh -run TestDrain ./hack/system
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
go run ./hack/controlplane/cmd/controlplane build etcd kube-apiserver
race=-race
if ! command -v "$(go env CC | cut -d' ' -f1)" >/dev/null; then
  echo "no C compiler, which the race detector needs: testing without it"
  race=
fi
# Tests wait more than they work. "make verify" vets.
test=(go test $race -vet=off -timeout 20m -parallel 8)
[ $# -eq 0 ] || exec "${test[@]}" "$@"
for module in . hack/system hack/controller-runtime; do
  (cd $module && "${test[@]}" ./...)
done
