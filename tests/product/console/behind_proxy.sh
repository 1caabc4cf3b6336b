#!/usr/bin/env bash
# Usage: behind_proxy.sh FOLDER PROGRAM SCRIPT
#
# Runs a broker in one network, and nginx and the browser's script in another. It must be the first process of new namespaces
# for the network and for processes, so that all of them end with it. FOLDER has the proxy's key.pem.
set -euo pipefail
folder=$1 program=$2 script=$3

mount -t tmpfs tmpfs /run
ip netns add far
ip link add near type veth peer name far netns far
ip -batch - <<<$'link set lo up\nlink set near up\naddress add 192.0.2.1/24 dev near'
ip -netns far -batch - <<<$'link set lo up\nlink set far up\naddress add 192.0.2.2/24 dev far'

"$program" serve --data "$folder/data" --listen 192.0.2.1:9092 --peer-listen 127.0.0.1:9093 --http 192.0.2.1:9680 \
  --set ottla.founding.user=admin --set ottla.founding.password=secret \
  --set ottla.http.plaintext.passwords=true --set ottla.http.hosts=other.example &

cat >"$folder/nginx.conf" <<END
user root;
pid $folder/nginx.pid;
events {}
http {
  access_log off;
  server {
    listen 127.0.0.1:8443 ssl;
    ssl_certificate $folder/key.pem;
    ssl_certificate_key $folder/key.pem;
    location /ui/ {
      proxy_pass http://192.0.2.1:9680;
      proxy_set_header Host \$http_host;
    }
  }
}
END
ip netns exec far nginx -e stderr -c "$folder/nginx.conf"
ip netns exec far node "$script" "$program" 192.0.2.1:9092 http://192.0.2.1:9680 https://other.example:8443
