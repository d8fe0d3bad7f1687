#!/usr/bin/env bash
# Runs the tests of all modules, after getting the programs that they need. It ends with what the skipped tests need.
# Arguments are flags for go test:
#
#   make test ARGS="-run TestErrorsBackOff"
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit

# gotestsum prints a line per package, followed by the output of each failed test. The logs of the others, such as the
# table of TestFaults, are in bin/test.json.
hack/progress.sh "compiling the test runner" hack/goenv.sh bash -c '
  go build -C hack/tools -ldflags=-w -o ../../bin/ gotest.tools/gotestsum &&
    go build -ldflags=-w -o bin/ ./cmd/controlplane' || exit
if [[ " $* " != *" -short "* ]]; then
  bin/controlplane build-for-tests || exit
fi

# events prints the results of all modules as one stream. Tests mostly wait, hence -p and -parallel. No result comes from
# Go's test cache, which does not know the sources of the programs that tests build. "make verify" runs vet.
events() {
  local module status=0
  for module in . hack/system hack/controller-runtime hack/simulate docs/examples; do
    hack/progress.sh "testing $module/..." \
      go test -C "$module" -json -count=1 -vet=off -timeout 30m -p 4 -parallel 8 ./... "$@" || status=1
  done
  return $status
}
events "$@" | bin/gotestsum --format-hide-empty-pkg --hide-summary skipped --jsonfile bin/test.json --raw-command -- cat
status=$?

# skip_reasons prints the message of each skipped test, which is the last line that it has logged.
skip_reasons() {
  awk '
    match($0, /"Package":"[^"]*","Test":"[^"]*"/) { test = substr($0, RSTART, RLENGTH) }
    match($0, /"Output":" +[a-z_]+\.go:[0-9]+: /) { reason[test] = substr($0, RSTART + RLENGTH) }
    /"Action":"skip".*"Test":/ { print reason[test] }
  ' bin/test.json | sed -e 's/\\n".*//' -e 's/\\"/"/g'
}

if [ -n "$(skip_reasons)" ]; then
  printf '\nSkipped tests, by reason. On Debian, .ci/run installs all that they need.\n'
  skip_reasons | sort | uniq -c | sort -rn
fi
# With STEADWATCH_K8S=pinned, a test that needs a newer Kubernetes fails by itself.
if [ "${CI-}" = true ] && skip_reasons | grep -v '^needs Kubernetes ' >/dev/null; then
  echo "With CI=true, a test may skip only because it needs a newer Kubernetes."
  exit 1
fi
exit $status
