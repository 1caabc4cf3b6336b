#!/usr/bin/env bash
# Records the verdicts of Confluent's libraries, which crates/schema/tests/confluent.rs replays.
#
#   record.sh OUTPUT
#
# OUTPUT is the directory that build.sh has filled. The script needs Java, Python and npm.
set -euo pipefail
output=$(realpath "$1")
cd "$(dirname "$0")"
python3 -m venv "$output/python"
"$output/python/bin/pip" install --quiet -r requirements.txt
npm install --silent --prefix "$output/node" zod@4.6.7
export NODE_PATH="$output/node/node_modules" PYTHONDONTWRITEBYTECODE=1
classpath=$(cat "$output/classpath")
compress='import sys, zstandard; sys.stdout.buffer.write(zstandard.compress(sys.stdin.buffer.read(), 19))'
{
  "$output/python/bin/python" -m cases
  java -cp "$classpath" Generated.java
} | java -Dfile.encoding=UTF-8 -cp "$classpath" Verdicts.java | "$output/python/bin/python" -c "$compress" >"$output/verdicts.zst"
mv "$output/verdicts.zst" ../../../crates/schema/tests/confluent.jsonl.zst
