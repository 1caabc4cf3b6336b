#!/usr/bin/env bash
# Starts a Kubernetes node, runs the command in the arguments, and exits with its status. run.sh calls this as the first process
# of new namespaces, so everything ends with it. The logs of the node's programs are in the working directory.
#
# The node is in the zone `zone-a`. Its default storage class has enough local volumes for a test.
set -euo pipefail
server=https://10.88.0.1:6443
[ $$ = 1 ] || {
  echo "only run.sh may start this script" >&2
  exit 2
}

prepare_system() {
  local directory controllers controller setting
  hostname node
  ip link set lo up
  ip link add cni0 type bridge
  ip address add 10.88.0.1/24 dev cni0
  ip link set cni0 up
  ip route add 10.96.0.0/24 dev cni0
  mount --make-rshared /
  for directory in /run /var/lib /var/log /opt; do mount --types tmpfs none $directory; done
  controllers=$(awk -F: '$2 != "" { print $2 }' /proc/self/cgroup)
  umount --recursive /sys
  mount --types sysfs none /sys
  mount --types tmpfs none /sys/fs/cgroup
  for controller in $controllers; do
    mkdir "/sys/fs/cgroup/${controller#name=}"
    mount --types cgroup --options "${controller/name=/none,name=}" none "/sys/fs/cgroup/${controller#name=}"
  done
  # The kubelet writes these settings of the kernel, so it gets copies.
  for setting in vm/{overcommit_memory,panic_on_oom} kernel/{panic,panic_on_oops,keys/root_maxkeys,keys/root_maxbytes}; do
    cat "/proc/sys/$setting" >"/run/${setting##*/}"
    mount --bind "/run/${setting##*/}" "/proc/sys/$setting"
  done
  printf 'nameserver 10.88.0.1\nsearch cluster.local\noptions ndots:5\n' >resolv.conf
  mount --bind resolv.conf /etc/resolv.conf
}

write_settings() {
  mkdir cni
  cat >cni/10.conflist <<END
{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "cni0", "isGateway": true, "hairpinMode": true,
 "ipam": {"type": "host-local", "subnet": "10.88.0.0/24", "routes": [{"dst": "10.96.0.0/24"}]}}]}
END
  cat >containerd.toml <<END
version = 2
root = "$PWD/containerd"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {bin_dir = "$CNI", conf_dir = "$PWD/cni"}
END
  cat >kubelet.yaml <<END
---
{kind: KubeletConfiguration, apiVersion: kubelet.config.k8s.io/v1beta1, cgroupDriver: cgroupfs, cgroupsPerQOS: false,
 enforceNodeAllocatable: [], failSwapOn: false, oomScoreAdj: 0, evictionHard: {nodefs.available: "0%"},
 imageGCHighThresholdPercent: 100, clusterDNS: [10.88.0.1], clusterDomain: cluster.local, resolvConf: "",
 volumePluginDir: /run/plugins, syncFrequency: 20s, authorization: {mode: AlwaysAllow},
 authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}}
END
  openssl genrsa -out accounts.key 2048 2>/dev/null
  echo 'test,admin,1,system:masters' >tokens.csv
  kubectl config set-cluster test --server $server --certificate-authority certs/apiserver.crt
  kubectl config set-credentials test --token test
  kubectl config set-context test --cluster test --user test
  kubectl config use-context test
}

start() { "$@" >"$1.log" 2>&1 & }

eventually() {
  for _ in $(seq 180); do
    if "$@" >/dev/null 2>&1; then return; fi
    sleep 1
  done
  tail --lines 5 ./*.log >&2
  "$@"
}

# This stands in for CoreDNS.
serve_names() {
  local dns
  : >hosts
  start dnsmasq --no-daemon --conf-file=/dev/null --no-resolv --no-hosts --local=/#/ --addn-hosts="$PWD/hosts"
  dns=$!
  while sleep 1; do
    curl --silent --cacert certs/apiserver.crt --header 'Authorization: Bearer test' $server/api/v1/{services,endpoints} |
      jq --raw-output '.items[] | "\(.metadata.name).\(.metadata.namespace).svc.cluster.local" as $name
        | (.spec.clusterIP // "None" | select(. != "None") | "\(.) \($name)"),
          (.subsets[]?.addresses[]? | select(.hostname) | "\(.ip) \(.hostname).\($name)")' >hosts.new || continue
    if ! cmp --silent hosts.new hosts; then
      cp hosts.new hosts
      kill -HUP $dns
    fi
  done
}

# import_image NAME DIRECTORY CONFIG
import_image() {
  mkdir image
  tar --directory "$2" --create --file image/layer.tar .
  jq --null-input --argjson config "$3" --arg layer "sha256:$(sha256sum <image/layer.tar | cut --characters -64)" \
    '{os: "linux", architecture: "amd64", $config, rootfs: {type: "layers", diff_ids: [$layer]}}' >image/config.json
  echo "[{\"Config\": \"config.json\", \"RepoTags\": [\"$1\"], \"Layers\": [\"layer.tar\"]}]" >image/manifest.json
  tar --directory image --create manifest.json config.json layer.tar | ctr --namespace k8s.io images import -
  rm -r image "$2"
}

print_volumes() {
  echo "---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: kubernetes.io/no-provisioner, allowVolumeExpansion: true,
 metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: 'true'}}}"
  for number in $(seq 30); do
    mkdir -p "volumes/$number"
    echo "---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: volume-$number}, spec: {capacity: {storage: 1Ti},
 storageClassName: local, accessModes: [ReadWriteOnce], local: {path: '$PWD/volumes/$number'}, nodeAffinity: {required:
 {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}}}"
  done
}

echo "Starting a Kubernetes node in $PWD"
prepare_system
write_settings >/dev/null
start containerd --config containerd.toml
start etcd --data-dir /run/etcd
start kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address 10.88.0.1 --cert-dir certs \
  --token-auth-file tokens.csv --authorization-mode RBAC --service-account-key-file accounts.key \
  --service-account-signing-key-file accounts.key --service-account-issuer $server \
  --service-cluster-ip-range 10.96.0.0/24 --kubelet-preferred-address-types InternalIP
eventually kubectl get --raw /readyz
start kube-controller-manager --kubeconfig config --secure-port 0 --leader-elect=false --root-ca-file certs/apiserver.crt
start kube-scheduler --kubeconfig config --secure-port 0 --leader-elect=false
start kubelet --config kubelet.yaml --kubeconfig config --node-ip 10.88.0.1 --node-labels topology.kubernetes.io/zone=zone-a
start kube-proxy --kubeconfig config --conntrack-max-per-core 0 --oom-score-adj 0 --masquerade-all
serve_names &
{
  import_image localhost/pause:1 pause '{"Entrypoint": ["/bin/busybox", "sleep", "100000"]}'
  for tag in new released; do
    import_image localhost/ottla:$tag $tag/base '{"User": "10001:10001", "WorkingDir": "/data", "Entrypoint": ["/bin/ottla"],
      "Cmd": ["serve"], "Env": ["OTTLA_CONFIG=/etc/ottla/server.properties", "OTTLA_IMAGE=true", "PATH=/bin"]}'
  done
  print_volumes | kubectl create --filename -
} >/dev/null
eventually kubectl wait --for condition=Ready node/node
eventually kubectl get serviceaccount default
echo "The node is ready"
"$@"
