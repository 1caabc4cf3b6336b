#!/usr/bin/env bash
# Runs a command beside a temporary Kubernetes node. It needs root, Debian, cgroup v1 and micromamba.
#
#   run.sh TOOLS PROGRAM RELEASED_PROGRAM COMMAND...
#
# The programs of Kubernetes are downloaded into the directory TOOLS, unless they are there. The node has namespaces of its own,
# with no route to any other network. It has the images localhost/ottla:new and localhost/ottla:released with the two programs.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
mkdir -p "$1"
tools=$(realpath "$1") program=$(realpath "$2") released=$(realpath "$3")
shift 3

fail() {
  echo "$1" >&2
  exit 1
}
[ "$(id -u)" = 0 ] || fail "only root can start a Kubernetes node"
[ -d /sys/fs/cgroup/cpuset ] || fail "the test node needs a machine with cgroup v1"

PATH=$tools/debian/usr/bin:$tools/debian/usr/sbin:$tools/conda/bin:/usr/sbin:/usr/bin:$PATH
if [ ! -x "$tools/conda/bin/kubelet" ]; then
  echo "Installing Kubernetes into $tools"
  micromamba create --quiet --yes --prefix "$tools/conda" --override-channels --channel conda-forge \
    kubernetes-{server,node,client}=1.34.3 kubernetes-helm=4.2.0 etcd=3.4.16
fi
if [ ! -x "$tools/debian/usr/bin/containerd" ]; then
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends \
    conntrack curl dnsmasq-base iproute2 iptables jq openssl
  # These are only unpacked, so that no service starts on this machine.
  (cd "$tools" && apt-get download -qq busybox-static containerd containernetworking-plugins runc)
  for package in "$tools"/*.deb; do dpkg-deb --extract "$package" "$tools/debian" && rm "$package"; done
fi

work=$(mktemp --directory /tmp/ottla-node.XXXXXX)
groups=() node=
clean_up() {
  [ -z "$node" ] || kill -KILL "$node" 2>/dev/null || true
  for group in "${groups[@]}"; do
    for _ in $(seq 20); do
      find "$group" -depth -type d -exec rmdir {} + 2>/dev/null && break
      sleep 0.5
    done
  done
  rm -rf "$work"
}
trap clean_up EXIT
trap exit INT TERM

# assemble NAME PROGRAM
assemble() {
  "$here/../../../docker/assemble.sh" "$2" "$work/$1"
  { ldd "$2" 2>/dev/null || true; } | { grep --only-matching '/[^ ]*' || true; } |
    while read -r library; do
      # The image has no ld.so.conf, so its loader searches only the standard directories.
      case $library in
      */ld-linux*) install -D "$library" "$work/$1/base$library" ;;
      *) install -D --target-directory "$work/$1/base/usr/lib" "$library" ;;
      esac
    done
}
assemble new "$program"
assemble released "$released"
install -D "$(find "$tools/debian" -type f -path '*bin/busybox')" "$work/pause/bin/busybox"

# The node gets child cgroups, so that the caller's limits still apply.
while IFS=: read -r _ controllers path; do
  [ -n "$controllers" ] || continue
  group=/sys/fs/cgroup/${controllers#name=}${path%/}/${work##*/}
  mkdir "$group"
  groups+=("$group")
  if [ "$controllers" = cpuset ]; then
    for file in cpuset.cpus cpuset.mems; do cat "$group/../$file" >"$group/$file"; done
  fi
done </proc/self/cgroup

(
  for group in "${groups[@]}"; do echo "$BASHPID" >"$group/cgroup.procs"; done
  cd "$work"
  exec env -i PATH="$PATH" HOME="$work" KUBECONFIG="$work/config" CNI="$tools/debian/usr/lib/cni" \
    unshare --net --mount --pid --uts --ipc --cgroup --fork --kill-child --mount-proc "$here/node.sh" "$@"
) <&0 &
node=$!
wait "$node"
