#!/usr/bin/env bash
# Runs the tests of all modules with the race detector, after fetching etcd and kube-apiserver if needed. It ends with
# the tests that were skipped and how to run them. Arguments are flags for go test: hack/test.sh -run TestDrain
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit

[[ " $* " == *" -short "* ]] || go run ./hack/controlplane/cmd/controlplane build etcd kube-apiserver || exit
race=-race
command -v "$(go env CC | cut -d' ' -f1)" >/dev/null || race=

# gotestsum prints a line per package, followed by the output of each failed and each skipped test. The logs of
# the others, such as the table of TestFaults, are in bin/test.json.
go build -C hack/tools -o ../../bin/ gotest.tools/gotestsum || exit

# events prints the results of all modules as one stream. Tests mostly wait, hence -parallel. "make verify" runs vet.
events() {
  local module status=0
  for module in . hack/system hack/controller-runtime docs/examples; do
    go test -C "$module" -json -vet=off -timeout 30m -parallel 8 ./... "$@" || status=1
  done
  return $status
}
events $race "$@" | bin/gotestsum --format-hide-empty-pkg --jsonfile bin/test.json --raw-command -- cat
status=$?

echo
echo "A skipped test is listed above with what it needs. On Debian, .ci/run installs all of that and skips nothing."
[[ " $* " =~ [\ =,]long[\ ,] ]] || echo 'Not run: the tests that take minutes. "make test-long" runs them.'
[ -n "$race" ] || echo "Not run: the race detector. It needs a C compiler."
exit $status
