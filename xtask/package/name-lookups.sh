#!/usr/bin/env bash
# Runs static programs in root directories with the C libraries of three Debian releases and their usual name service modules.
# Each looks up a host name that exists and one that does not, in a network namespace without a name server. It needs root.
set -euo pipefail
if [ $# = 0 ]; then
  echo "usage: name-lookups.sh PROGRAM..." >&2
  exit 2
fi

# The script calls itself in each namespace.
if [ "$1" = --in-namespace ]; then
  root=$2 status=0
  ip link set lo up
  chroot "$root" /ottla serve --data /tmp/data --http none --set advertised.listeners=PLAINTEXT://broker.example:9092 2>"$root/tmp/log" &
  broker=$!
  trap 'kill "$broker" 2>/dev/null || tail -n 3 "$root/tmp/log"; wait' EXIT
  until "$root/ottla" health --timeout 1s >/dev/null 2>&1; do kill -0 "$broker"; done
  chroot "$root" /ottla topic create found -b broker.example
  output=$(chroot "$root" /ottla topic list -b missing.example 2>&1) || status=$?
  echo "status $status: $output"
  [[ $status = 1 && $output = *"failed to lookup address"* ]]
  exit
fi

work=$(mktemp --directory)
trap 'rm -rf "$work"' EXIT
chmod 755 "$work"

# The packages are only unpacked, so nothing is installed on this machine.
make_root() {
  local release=$1 root=$2 apt
  mkdir -p "$root"/{dev,etc,tmp,apt/lists/partial}
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian $release main" >"$root/apt/list"
  apt=(apt-get -qq -o "Dir::Etc::SourceList=$root/apt/list" -o Dir::Etc::SourceParts=/dev/null -o "Dir::State::Lists=$root/apt/lists"
    -o "Dir::Cache=$root/apt" -o Dir::State::status=/dev/null -o APT::Sandbox::User=root -o Acquire::Languages=none)
  "${apt[@]}" update
  (cd "$root/apt" && "${apt[@]}" download libc6 libcap2 libgcc-s1 libnss-myhostname libnss-resolve libnss-mdns)
  for package in "$root"/apt/*.deb; do dpkg-deb --extract "$package" "$root"; done
  [ -e "$root/lib" ] || ln -s usr/lib "$root/lib"
  mknod -m 444 "$root/dev/random" c 1 8
  mknod -m 444 "$root/dev/urandom" c 1 9
  echo "127.0.0.1 localhost broker.example" >"$root/etc/hosts"
}

failed=0
for release in bullseye bookworm trixie; do
  root=$work/$release
  make_root "$release" "$root"
  for program in "$@"; do
    cp "$program" "$root/ottla"
    for hosts in "files dns myhostname" "files myhostname mdns4_minimal [NOTFOUND=return] resolve [!UNAVAIL=return] dns"; do
      echo "== $program with glibc $(dpkg-deb --field "$root"/apt/libc6_*.deb Version), hosts: $hosts"
      echo "hosts: $hosts" >"$root/etc/nsswitch.conf"
      rm -rf "$root/tmp/data"
      unshare --net "$0" --in-namespace "$root" || failed=1
    done
  done
done
exit "$failed"
