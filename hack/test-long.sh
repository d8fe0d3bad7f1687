#!/usr/bin/env bash
# Runs the long tests, which are those in files with the build tag "long", with the race detector.
# LONG_TESTS can select some of them, as in "TestImage|TestRelease". Arguments are flags for go test.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit

# Each line has the directory and the name of a long test.
tests=$(git grep --untracked -l '^//go:build long' -- '*_test.go' | xargs grep -HE "^func (${LONG_TESTS:-Test[A-Za-z0-9_]*})\(" |
  sed 's|/[^/]*:func \([A-Za-z0-9_]*\).*| \1|' | grep -v ' TestMain$')
if [ -z "$tests" ]; then
  echo "LONG_TESTS=${LONG_TESTS-}: there is no such test in a file with the build tag \"long\"" >&2
  exit 1
fi

# run runs the tests that its first argument lists, two packages at a time.
run() {
  local selected=$1
  shift
  [ -n "$selected" ] || return 0
  WHAT="^($(cut -d' ' -f1 <<<"$selected" | sort -u | paste -sd '|' -))\$" EXCEPT= \
    hack/test.sh -race -tags long -timeout 90m -p 2 -run "^($(cut -d' ' -f2 <<<"$selected" | paste -sd '|' -))\$" "$@"
}

# The tests of these packages assert upper bounds on real time, so no other tests run beside them.
timed='^hack/e2e/(controller|faults) '
status=0
RESULTS=bin/test-timed.json run "$(grep -E "$timed" <<<"$tests")" "$@" || status=1
run "$(grep -vE "$timed" <<<"$tests")" "$@" || status=1
exit $status
