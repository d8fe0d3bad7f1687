#!/usr/bin/env bash
# Changes the module path and the domain of the API groups, labels and annotations. See "Publish" in CONTRIBUTING.md.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
module=${1-} domain=${2-}
label='[a-z0-9]([-a-z0-9]*[a-z0-9])?'
if ! [[ $module =~ ^github\.com/[A-Za-z0-9-]+/[A-Za-z0-9._-]+$ && $domain =~ ^$label(\.$label)+$ ]]; then
  echo "usage: hack/rename.sh github.com/OWNER/REPOSITORY DOMAIN, with a lowercase domain such as example.org" >&2
  exit 1
fi
old_module=github.com/steadwatch/steadwatch old_domain=tejo.dev

# replace replaces a text in all tracked files, including this script.
replace() { git grep -lzIF "$1" | OLD=$1 NEW=$2 xargs -0 perl -pi -e 's/\Q$ENV{OLD}/$ENV{NEW}/g'; }
pages_of() { awk -F/ '{ print tolower($2) ".github.io/" $3 }' <<<"$1"; }
escaped() { sed 's/\./\\./g' <<<"$1"; } # as in a JSONPath

replace "$old_module" "$module"
replace "$(pages_of "$old_module")" "$(pages_of "$module")"
replace "$old_domain" "$domain"
replace "$(escaped "$old_domain")" "$(escaped "$domain")"

# The new path can change the order of imports and requirements.
git ls-files -z '*.go' | xargs -0 gofmt -w
go mod tidy -C examples
go mod tidy -C test
make generate
