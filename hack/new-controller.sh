#!/usr/bin/env bash
# Creates a new controller project. It copies docs/examples into a new directory, and replaces the
# example's Go module and API group with the given names:
#
#   hack/new-controller.sh ../shop github.com/acme/shop shop.acme.io
#
# The controller, its namespace, its roles and its Leases are named after the directory.
set -euo pipefail
fail() { echo "$1" >&2; exit 1; }

[ $# -eq 3 ] || fail "usage: $0 DIRECTORY GO_MODULE API_GROUP"
folder=$1 module=$2 group=$3
name=$(basename "$folder")
export LC_ALL=C # for [a-z]
label='[a-z]([-a-z0-9]*[a-z0-9])?'
[[ $name =~ ^$label$ ]] || fail "DIRECTORY: got the name \"$name\", want lowercase letters, digits and hyphens"
[[ $module =~ ^[A-Za-z0-9][-A-Za-z0-9._~/]*$ ]] || fail "GO_MODULE: got \"$module\", want a path such as github.com/acme/shop"
[[ $group =~ ^$label(\.[-a-z0-9]+)+$ ]] || fail "API_GROUP: got \"$group\", want a domain such as shop.acme.io"
[ ! -e "$folder" ] || fail "DIRECTORY: $folder already exists: choose a path that does not exist yet"

# For shop.acme.io, the types are in apis/shop/v1 and the clientset has the method ShopV1.
package=$(echo "${group%%.*}" | tr -d -)
go_name=$(echo "${package:0:1}" | tr a-z A-Z)${package:1}

steadwatch=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
cp -R "$steadwatch/docs/examples" "$folder"
cd "$folder"
for program in */main.go; do # remove the examples that are not part of the template
  rm -r "$(dirname "$program")"
done
rm -r internal                # test helpers of the removed examples
rm -r generated manifests/crd # update-codegen.sh writes these again, under the new names
[ "$package" = example ] || mv apis/example "apis/$package"

# A new name can contain an old name. The old names are therefore replaced with placeholders such
# as @NAME@ first, and the placeholders are then replaced with the new names.
for file in $(find . -type f); do
  sed -i.old \
    -e 's|registry\.example\.com|@REGISTRY@|g' \
    -e 's|example\.com/platform|@MODULE@|g' \
    -e 's|example\.com|@GROUP@|g' \
    -e "s|platform_|@METRIC@_|g" \
    -e 's|platform|@NAME@|g' \
    -e "s|/example/v1|/$package/v1|g" \
    -e "s|ExampleV1|${go_name}V1|g" \
    -e "s|groupGoName=Example|groupGoName=$go_name|" \
    -e "s|@REGISTRY@|registry.example.com|g; s|@MODULE@|$module|g; s|@GROUP@|$group|g; s|@NAME@|$name|g; s|@METRIC@|${name//-/_}|g" \
    "$file"
  rm "$file.old"
done

go mod edit -replace "github.com/steadwatch/steadwatch=$steadwatch"
./update-codegen.sh
go mod tidy
go fmt ./... >/dev/null # the order of imports depends on the module's name
