#!/usr/bin/env bash
# Runs the library's tests with the next version of client-go, on a real API server. That needs another go.mod,
# so it works in a temporary copy of the working tree. Arguments are flags for go test.
# Tests that compile only with that version have the build tag nextclientgo.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

version=v0.38.0

# Build the control plane first, with the usual client-go. It is cached outside the working tree.
hack/goenv.sh go run ./cmd/controlplane build-for-tests

copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
# git also lists a tracked file that was deleted, and tar would fail on it.
git ls-files -z --cached --others --exclude-standard |
  while IFS= read -r -d '' file; do
    if [ -e "$file" ] || [ -L "$file" ]; then printf '%s\0' "$file"; fi
  done | tar -c -f - --null -T - | tar -x -f - -C "$copy"
cd "$copy"
go get "k8s.io/api@$version" "k8s.io/apimachinery@$version" "k8s.io/client-go@$version"
# This test reads client-go's schema, so it needs client-go's major version of structured-merge-diff.
perl -pi -e 's{/v6/(schema|typed)"}{/v7/$1"}' pkg/controller/reconcile/child/listkeys_test.go
go mod tidy

# Leave out the two controllers. They import pkg/generated, which compiles with only one version of
# client-go.
packages=$(go list ./pkg/{internal,informer,canary,conversion,controller,process,manager,testing}/... | grep -vE '/(webapp|applicationroute)$')
hack/goenv.sh go test -tags nextclientgo -count=1 -vet=off -timeout 30m -p 4 -parallel 8 $packages "$@"
