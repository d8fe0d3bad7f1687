#!/usr/bin/env bash
# Regenerates deepcopy, the clientset with its fake, listers and CRDs.
# Set TOOLS to a directory that already contains the generators to skip building them.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"

if [ -z "${TOOLS:-}" ]; then
  TOOLS=$(mktemp -d)
  trap 'rm -rf "$TOOLS"' EXIT
  GOBIN=$TOOLS go install k8s.io/code-generator/cmd/{deepcopy,client,lister,informer}-gen@v0.37.2
  GOBIN=$TOOLS go install sigs.k8s.io/controller-tools/cmd/controller-gen@v0.23.0
fi

module=$(go list -m)
api=$module/apis/example/v1
rm -rf generated manifests/crd
"$TOOLS/deepcopy-gen" --output-file zz_generated.deepcopy.go "$api"
"$TOOLS/client-gen" --clientset-name versioned --input-base '' --input "$api" \
  --output-dir generated/clientset --output-pkg "$module/generated/clientset"
"$TOOLS/lister-gen" --output-dir generated/listers --output-pkg "$module/generated/listers" "$api"
"$TOOLS/controller-gen" crd paths=./apis/... output:crd:dir=manifests/crd

# Only the example in migrate/ needs generated informers. A new controller does not.
[ -d migrate ] || exit 0
"$TOOLS/informer-gen" --output-dir generated/informers --output-pkg "$module/generated/informers" \
  --versioned-clientset-package "$module/generated/clientset/versioned" \
  --listers-package "$module/generated/listers" "$api"
