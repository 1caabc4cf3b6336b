#!/bin/sh
# Collects the files of both images in a new directory, on Debian:
#
#   docker/assemble.sh STATIC_PROGRAM DIRECTORY
#
# | in DIRECTORY | contents |
# |---|---|
# | base | the files of both images |
# | shell | what the image with a shell adds |
# | writable, shell-writable | their files and directories that belong to the broker's user |
set -eu
sources=$(cd "$(dirname "$0")" && pwd)
program=$(realpath "$1")
mkdir "$2"
cd "$2"
umask 022

# The packages are only unpacked, so nothing is installed on this machine.
mkdir packages
(cd packages && apt-get download -qq bash-static busybox-static ca-certificates 2>log) || {
  cat packages/log >&2
  echo "cannot download Debian's packages: run apt-get update" >&2
  exit 1
}
for package in packages/*.deb; do dpkg-deb --extract "$package" packages; done
licence() { install -D --mode=644 "packages/usr/share/doc/$2/copyright" "$1/usr/share/doc/$2/copyright"; }

install -D "$program" base/bin/ottla
install -D --mode=644 "$sources/server.properties" base/etc/ottla/server.properties
mkdir -p base/etc/ssl/certs
awk 1 packages/usr/share/ca-certificates/mozilla/*.crt >base/etc/ssl/certs/ca-certificates.crt
licence base ca-certificates
# A new volume gets the owner of the image's directory. The others are where Kafka's images keep their data.
for directory in data var/lib/kafka/data bitnami/kafka kafka/data tmp; do mkdir -p "writable/$directory"; done

install -D "$(find packages -type f -path '*bin/bash-static')" shell/bin/bash
install "$(find packages -type f -path '*bin/busybox')" shell/bin/busybox
licence shell bash-static
licence shell busybox-static
# BusyBox's own shell would run its built-in commands without looking at PATH, and scripts for Kafka's images expect Bash.
ln -s bash shell/bin/sh
install "$sources/shell/nc" shell/bin/nc
for command in $(shell/bin/busybox --list); do
  [ -e "shell/bin/$command" ] || ln -s busybox "shell/bin/$command"
done
link() { mkdir -p "$(dirname "shell$2")" && ln -s "$1" "shell$2"; }
link /bin/busybox /usr/bin/env
link /bin/bash /usr/bin/bash
for directory in /bin /usr/bin; do link /bin/ottla "$directory/cub"; done
for tool in acls broker-api-versions cluster configs console-consumer console-producer consumer-groups metadata-quorum \
  storage topics; do
  for directory in /bin /usr/bin; do link /bin/ottla "$directory/kafka-$tool"; done
  for directory in /usr/bin /opt/kafka/bin /opt/bitnami/kafka/bin /kafka/bin; do
    link /bin/ottla "$directory/kafka-$tool.sh"
  done
done
install -D "$sources/shell/run" shell/etc/kafka/docker/run
install "$sources/shell/entrypoint.sh" shell/entrypoint.sh
link /etc/kafka/docker/run /run.sh
link /etc/kafka/docker/run /opt/bitnami/scripts/kafka/run.sh
link /entrypoint.sh /opt/bitnami/scripts/kafka/entrypoint.sh
printf '%s\n' root:x:0:0::/tmp:/bin/bash ottla:x:10001:10001::/tmp:/bin/bash >shell/etc/passwd
printf '%s\n' root:x:0: ottla:x:10001: >shell/etc/group

# Start scripts for Confluent's and Bitnami's images edit and create files here.
confluent=shell-writable/etc/confluent/docker
for step in bash-config configure ensure; do install -D "$sources/shell/nothing" "$confluent/$step"; done
for step in launch run; do install "$sources/shell/run" "$confluent/$step"; done
mkdir -p shell-writable/opt/bitnami/kafka/config

rm -r packages
