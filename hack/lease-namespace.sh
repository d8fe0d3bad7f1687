#!/usr/bin/env bash
# Prints the namespace of the Lease that "make run" must share with an installed controller, so that only one of them
# leads. Prints nothing if no controller is installed, and fails if it cannot tell.
#
# Usage: hack/lease-namespace.sh KUBECTL [FLAG OF THE CONTROLLER]...
set -euo pipefail

label='app\.kubernetes\.io/part-of=="steadwatch"'
kubectl=$1
shift

# flag NAME ARG... prints the last value of the flag NAME, in any form that Go accepts.
flag() {
  local name=$1 previous='' value='' arg
  shift
  for arg; do
    case $previous in -"$name" | --"$name") value=$arg ;; esac
    case $arg in -"$name"=* | --"$name"=*) value=${arg#*=} ;; esac
    previous=$arg
  done
  echo "$value"
}

refuse() {
  echo "error: $1, so two controllers could lead at once." >&2
  echo "Name the namespace of the installed controller, or any namespace if none is installed:" >&2
  echo "  make run ARGS=--leader-election-namespace=NAMESPACE" >&2
  exit 1
}

chosen=$(flag leader-election-namespace "$@")
if [[ -n $chosen ]]; then
  echo "$chosen"
  exit
fi

# Look for Deployments, because a Lease is missing before the first pod starts, and remains after the last one is gone.
selected=".items[?(@.spec.template.metadata.labels.$label)]" containers='.spec.template.spec.containers[*]'
deployments=$("$kubectl" get deployments.apps --all-namespaces --kubeconfig="$(flag kubeconfig "$@")" \
  -o jsonpath="{range $selected}{.metadata.namespace} {$containers.name} {$containers.args[*]}{'\n'}{end}") ||
  refuse "cannot find out whether a controller is installed"

found=''
while read -ra words; do
  # An application can have the same label, but has neither the controller's container nor its flags.
  [[ "${words[*]-} " == *' controller '* || ${words[*]-} == *-leader-elect* ]] || continue
  namespace=$(flag leader-election-namespace "${words[@]}")
  namespace=${namespace:-${words[0]}}
  if [[ ! $namespace =~ ^[a-z0-9-]+$ || $(flag leader-elect "${words[@]}") =~ ^[fF0] ]]; then
    refuse "the flags of the controller in the namespace ${words[0]} name no Lease"
  elif [[ -n $found && $found != "$namespace" ]]; then
    refuse "controllers are installed with Leases in the namespaces $found and $namespace"
  fi
  found=$namespace
done <<<"$deployments"

if [[ -n $found ]]; then
  echo "A controller is installed. This process shares its Lease in the namespace $found, and waits while it leads." >&2
fi
echo "$found"
