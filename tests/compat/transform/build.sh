#!/usr/bin/env bash
# Builds transform.wasm and total.wasm with redpanda-transform-sdk 1.1.0 (Apache-2.0), json 0.12.4 (MIT or Apache-2.0) and the
# Rust of Debian 12, which has a library for WASI. It installs nothing. The results are in the repository, so that the tests
# need no second compiler.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
cd "$(mktemp -d)"
trap 'rm -rf "$PWD"' EXIT
apt-get download rustc libstd-rust-1.63 libstd-rust-dev-wasm32 wasi-libc lld-14 libllvm14
for package in *.deb; do dpkg -x "$package" root; done
cargo init --quiet --vcs none --name transform
cargo add --quiet redpanda-transform-sdk@=1.1.0 json@=0.12.4
cargo vendor --quiet vendor > /dev/null
cp "$here"/{transform,total}.rs .
mkdir out
compile() {
  local usr=$PWD/root/usr
  PATH=$usr/bin:$PATH LD_LIBRARY_PATH=$usr/lib/x86_64-linux-gnu \
    "$usr/bin/rustc" --sysroot "$usr" --edition 2021 --target wasm32-wasi -O -L out "$@"
}
externs=()
for part in -types -varint -sys ''; do
  name=redpanda_transform_sdk${part/-/_}
  compile --crate-type rlib --crate-name "$name" --out-dir out "${externs[@]}" "vendor/redpanda-transform-sdk$part/src/lib.rs"
  externs+=(--extern "$name")
done
compile -C strip=symbols --extern redpanda_transform_sdk transform.rs -o "$here/transform.wasm"
compile --crate-type rlib --crate-name json --cap-lints allow --out-dir out vendor/json/src/lib.rs
compile -C strip=symbols --extern redpanda_transform_sdk --extern json total.rs -o "$here/total.wasm"
