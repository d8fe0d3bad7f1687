#!/usr/bin/env bash
# Runs a command that can be silent for minutes. The first argument describes the command. It is
# printed to standard error at the start, and then every 15 seconds:
#
#   hack/progress.sh "compiling the demo" go build -C examples ./demo
what=$1
shift
echo "$what" >&2
# The loop also ends if this script is killed. The output of sleep is redirected, because sleep
# would otherwise keep the caller's pipe open until it returns.
while sleep 15 >/dev/null 2>&1 && kill -0 $$ 2>/dev/null; do
  echo "still $what ($SECONDS s so far)"
done >&2 &
trap 'kill $!; wait $! 2>/dev/null' EXIT
"$@"
