#!/bin/sh
# Runs the program for this machine's processor.
program=$(dirname "$(realpath "$0")")/$(uname -m)/ottla
if [ "$(uname -s)" != Linux ] || [ ! -x "$program" ]; then
  echo "ottla: this package has no program for $(uname -s) with the processor $(uname -m)" >&2
  exit 1
fi
exec "$program" "$@"
