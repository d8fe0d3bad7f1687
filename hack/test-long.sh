#!/usr/bin/env bash
# Runs the long tests, which are those in files with the build tag "long", with the race detector.
# LONG_TESTS can select some of them, as in "TestImage|TestRelease". By default, all of them run except
# the library's tests with all seeds. Arguments are flags for go test.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit

# Each line of $tests holds the directory and the name of a long test.
tests=$(git grep --untracked -l '^//go:build long' -- '*_test.go' | xargs grep -HE "^func (${LONG_TESTS:-Test[A-Za-z0-9_]*})\(" |
  sed 's|/[^/]*:func \([A-Za-z0-9_]*\).*| \1|' | grep -v ' TestMain$')
if [ -z "$tests" ]; then
  echo "LONG_TESTS=${LONG_TESTS-}: there is no such test in a file with the build tag \"long\"" >&2
  exit 1
fi

# The library's tests with all seeds are too slow for the race detector. "make test-nightly" runs them without it.
if [ -z "${LONG_TESTS-}" ]; then
  tests=$(grep -v '^pkg/.*AllSeeds$' <<<"$tests")
fi

directories=$(cut -d' ' -f1 <<<"$tests" | sort -u | paste -sd '|' -)
names=$(cut -d' ' -f2 <<<"$tests" | paste -sd '|' -)

# Only one package runs at a time. Some long tests assert upper bounds on real time, and others keep
# two cores busy, so two packages make each other fail. GOGC lowers the CPU time of the API servers.
WHAT="^($directories)\$" EXCEPT= GOGC=400 exec hack/test.sh -race -tags long -timeout 90m -p 1 -run "^($names)\$" "$@"
