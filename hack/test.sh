#!/usr/bin/env bash
# Runs the tests of all modules, after fetching etcd and kube-apiserver if needed. It ends with the tests that were
# skipped and what they need. Arguments are flags for go test:
#
#   make test ARGS="-run TestErrorsBackOff"
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit

if [[ " $* " != *" -short "* ]]; then
  hack/goenv.sh go run ./hack/controlplane/cmd/controlplane build etcd kube-apiserver >/dev/null || exit
fi

# gotestsum prints a line per package, followed by the output of each failed and each skipped test. The logs of
# the others, such as the table of TestFaults, are in bin/test.json.
hack/goenv.sh go build -C hack/tools -o ../../bin/ gotest.tools/gotestsum || exit

# events prints the results of all modules as one stream. Tests mostly wait, hence -parallel. No result comes from Go's
# test cache, which does not know the sources of the programs that tests build. "make verify" runs vet.
events() {
  local module status=0
  for module in . hack/system hack/controller-runtime hack/simulate docs/examples; do
    go test -C "$module" -json -count=1 -vet=off -timeout 30m -parallel 8 ./... "$@" || status=1
  done
  return $status
}
events "$@" | bin/gotestsum --format-hide-empty-pkg --jsonfile bin/test.json --raw-command -- cat || exit

if grep -q '"Action":"skip".*"Test":' bin/test.json; then
  echo
  echo "Each skipped test is listed above with what it needs. On Debian, .ci/run installs all of that."
  [ "${CI-}" != true ] || { echo "With CI=true no test may skip."; exit 1; }
fi
