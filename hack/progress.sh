#!/usr/bin/env bash
# Runs a command that may be silent for minutes, and says on standard error what it does, at once and every 15 seconds:
#
#   hack/progress.sh "compiling the demo" go build -C hack ./demo
what=$1
shift
echo "$what" >&2
# The loop also ends if this script is killed. sleep does not get the output, or a pipe would stay open until it returns.
while sleep 15 >/dev/null 2>&1 && kill -0 $$ 2>/dev/null; do
  echo "still $what, for $SECONDS s"
done >&2 &
trap 'kill $!; wait $! 2>/dev/null' EXIT
"$@"
