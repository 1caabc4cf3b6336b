#!/usr/bin/env bash
# Installs the Helm chart into a temporary Kubernetes API server, with Pod Security set to "restricted". There is no
# node, so the pods stay pending; `cargo xtask docker` runs them. This needs the programs of these conda-forge packages
# on PATH: kubernetes-server, kubernetes-client, kubernetes-helm and etcd.
set -euo pipefail
chart=$(realpath "$(dirname "$0")/../../../docker/chart")
work=$(mktemp --directory)
trap 'kill -KILL $(jobs -p) 2>/dev/null; wait 2>/dev/null; rm -r "$work"' EXIT
cd "$work"
export KUBECONFIG=$work/config

openssl genrsa -out accounts.key 2048 2>/dev/null
token=$(openssl rand -hex 16)
echo "$token,admin,1,system:masters" >tokens.csv
clients=http://127.0.0.1:31500 peers=http://127.0.0.1:31501 server=https://127.0.0.1:31502
etcd --data-dir etcd --listen-client-urls $clients --advertise-client-urls $clients --listen-peer-urls $peers \
  --initial-advertise-peer-urls $peers --initial-cluster default=$peers 2>etcd.log &
kube-apiserver --etcd-servers $clients --bind-address 127.0.0.1 --advertise-address 127.0.0.1 \
  --endpoint-reconciler-type none --secure-port 31502 --cert-dir certs --token-auth-file tokens.csv \
  --authorization-mode RBAC --service-account-key-file accounts.key --service-account-signing-key-file accounts.key \
  --service-account-issuer $server --service-cluster-ip-range 10.0.0.0/24 2>server.log &
{
  kubectl config set-cluster test --server $server --certificate-authority certs/apiserver.crt
  kubectl config set-credentials test --token "$token"
  kubectl config set-context test --cluster test --user test --namespace shop
  kubectl config use-context test
} >/dev/null
eventually() {
  for _ in $(seq 120); do "$@" >/dev/null 2>&1 && return || sleep 1; done
  "$@"
}
eventually kubectl get --raw /readyz
kube-controller-manager --kubeconfig config --secure-port 0 --leader-elect=false \
  --controllers statefulset-controller,job-controller,serviceaccount-controller,disruption-controller 2>controllers.log &
kubectl create namespace shop
kubectl label namespace shop pod-security.kubernetes.io/{warn,enforce}=restricted

cat >values.yaml <<'END'
tls: {secretName: tls}
auth: {adminSecretName: admin, userSecretNames: [ann, bob]}
external: {serviceType: NodePort, addresses: ["n:31090", "n:31091", "n:31092", "n:31093"]}
initialDefinitions: "[[topic]]\nname = 'orders'"
END
upgrade() { helm upgrade --install ottla "$chart" --values values.yaml "$@" 2>&1; }
peer_secret() { kubectl get secret ottla-peer --output 'jsonpath={.data.secret}'; }

upgrade --set replicas=4 | tee install.log
if grep --ignore-case warn install.log; then exit 1; fi
eventually kubectl get pod ottla-3
kubectl get pods,pdb,services
secret=$(peer_secret)
if upgrade --set replicas=3 >refused.log; then exit 1; fi
grep 'ottla cluster decommission 3' refused.log
upgrade --set replicas=3 --set 'decommissioned={3}' | grep STATUS
[ "$(peer_secret)" = "$secret" ]
echo "The chart was installed without warnings, and scaled down only after a decommission."
