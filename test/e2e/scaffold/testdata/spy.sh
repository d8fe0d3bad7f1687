#!/usr/bin/env bash
# Stands in for the go command and for each generator of a project, and appends the name of each step to $SPY/log.
#
# If REPLAY is set, a generator copies its output from $SPY/replay, which is much cheaper than running it.
# The step named by INTERRUPT_AT sends SIGNAL to its parent, which is the project's hack/generate.sh.
set -eu
program=${0##*/}
case "$program $*" in
  "go install "*)
    mkdir -p "$GOBIN"
    for package in "${@:2}"; do
      name=${package%@*}
      cp "$0" "$GOBIN/${name##*/}"
      echo "$package" >>"$SPY/installed"
    done
    exit
    ;;
  "go run "*/controlplane* | "go test "*) exit ;;
  "go mod tidy" | "go mod vendor") echo "$2" >>"$SPY/log"; exec "$SPY/real/go" "$@" ;;
  "go "*) exec "$SPY/real/go" "$@" ;;
  deepcopy-gen*) step=deepcopy output=pkg/apis/shop/v1alpha1/zz_generated.deepcopy.go ;;
  client-gen*) step=client output=pkg/generated/clientset ;;
  lister-gen*) step=lister output=pkg/generated/listers ;;
  "controller-gen crd"*) step=crds output=manifests/base/crds.yaml ;;
  "controller-gen rbac"*) step=roles output=manifests/base/roles.yaml ;;
esac

echo "$step" >>"$SPY/log"
if [ "$step" = "${INTERRUPT_AT-}" ]; then
  kill "-$SIGNAL" "$PPID"
elif [ -z "${REPLAY-}" ]; then
  exec "$SPY/real/$program" "$@"
elif [ "$program" = controller-gen ]; then
  sed 1,2d "$SPY/replay/$output" # without the header
else
  cp -R "$SPY/replay/$output" "${output%/*}"
fi
