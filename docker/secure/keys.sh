#!/bin/sh
# Makes what docker/secure/compose.yaml needs, once: an authority, the brokers' certificate, and a password for the first
# user. All of it is in the folder `keys` beside this file; `admin.properties` there is for clients. Needs openssl.
set -eu
cd "$(dirname "$0")"
# Only you can open the folder.
umask 077
mkdir keys
cd keys

openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650 \
  -subj "/CN=authority of ottla-secure" -keyout authority.key -out authority.pem
openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
  -subj /CN=broker -keyout broker.key -out broker.csr
# All names by which clients and brokers connect.
echo subjectAltName=DNS:localhost,DNS:broker-1,DNS:broker-2,DNS:broker-3 > names
openssl x509 -req -days 365 -in broker.csr -extfile names \
  -CA authority.pem -CAkey authority.key -CAcreateserial -out broker.crt
cat broker.key broker.crt > broker.pem
# These two are mounted into the containers, where user 10001 reads them.
chmod 644 authority.pem broker.pem
rm broker.key broker.csr broker.crt names

password=$(openssl rand -hex 16)
cat > founder.env <<END
OTTLA_FOUNDING_USER=admin
OTTLA_FOUNDING_PASSWORD=$password
END
cat > admin.properties <<END
bootstrap.servers=localhost:29092,localhost:29093,localhost:29094
schema.registry.url=https://localhost:29680
security.protocol=SASL_SSL
ssl.truststore.type=PEM
ssl.truststore.location=$PWD/authority.pem
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="$password";
END
echo "Clients sign in with $PWD/admin.properties"
