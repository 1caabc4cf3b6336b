#!/bin/sh
# Makes the certificates of this folder, which Kafka accepts and webpki alone does not. They are valid for a hundred years.
# It needs OpenSSL 3.0, because later versions no longer make X.509 version 1 or the longest salt by default.
set -eu
days=36500
rm -f ./*.pem ./*.p12 ./*.crl
serial=1
key() { openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$1" -keyout key -out request; }
# issue FILE COMMON_NAME CA EXTENSIONS [OPTION...]: without extensions, the certificate has version 1.
issue() {
  file=$1 ca=$3 extensions=$4
  key "$2"
  shift 4
  if [ -n "$extensions" ]; then printf '%b\n' "$extensions" > extensions && set -- "$@" -extfile extensions; fi
  serial=$((serial + 1))
  openssl x509 -req -in request -CA "$ca.pem" -CAkey "$ca.key" -set_serial $serial -days $days -out certificate "$@"
  cat key certificate > "$file.pem"
  cp key "$file.key"
}
openssl req -x509 -newkey rsa:2048 -nodes -days $days -subj /CN=CA -keyout ca.key -out ca.pem
openssl req -x509 -newkey rsa:2048 -nodes -days $days -subj /CN=CA -keyout impostor.key -out impostor.pem
key "CA of version 1" && mv key ca-v1.key
openssl x509 -req -in request -signkey ca-v1.key -days $days -out ca-v1.pem

issue v1 localhost ca ''
issue v1-revoked localhost ca ''
issue v1-forged localhost impostor ''
issue v1-of-v1-ca localhost ca-v1 ''
issue v1-of-leaf localhost v1 '' && openssl x509 -in v1.pem >> v1-of-leaf.pem
issue intermediate Intermediate ca 'basicConstraints=CA:TRUE\nkeyUsage=keyCertSign\nnameConstraints=permitted;DNS:example.com'
issue v1-of-intermediate localhost intermediate '' && openssl x509 -in intermediate.pem >> v1-of-intermediate.pem
issue marked-as-ca localhost ca 'basicConstraints=critical,CA:TRUE'
issue only-address localhost ca 'subjectAltName=IP:127.0.0.1'
issue other-host localhost ca 'subjectAltName=DNS:other.example.com'
issue only-server localhost ca 'extendedKeyUsage=serverAuth\nbasicConstraints=CA:TRUE'
issue pss localhost ca 'basicConstraints=CA:FALSE' -sigopt rsa_padding_mode:pss
issue pss-forged localhost impostor 'basicConstraints=CA:FALSE' -sigopt rsa_padding_mode:pss
issue sha1 localhost ca '' -sha1

touch index.txt && printf '[ca]\ndefault_ca=a\n[a]\ndatabase=index.txt\ndefault_md=sha256\ncrl_extensions=e\n[e]\nauthorityKeyIdentifier=keyid\n' > ca.conf
openssl ca -config ca.conf -revoke v1-revoked.pem -keyfile ca.key -cert ca.pem
openssl ca -config ca.conf -gencrl -keyfile ca.key -cert ca.pem -crldays $days -out revoked.crl

{ openssl pkcs8 -topk8 -v1 PBE-SHA1-3DES -in v1.key -passout pass:key-secret && openssl x509 -in v1.pem; } > v1-3des.pem
openssl pkcs12 -export -in v1.pem -passout pass: -out empty-password.p12
openssl pkcs12 -export -nokeys -in ca.pem -passout pass: -out trust-empty-password.p12
openssl pkcs12 -export -nokeys -in ca.pem -certpbe NONE -passout pass:secret -out trust-unencrypted.p12
keytool -J-Dkeystore.pkcs12.certProtectionAlgorithm=NONE -J-Dkeystore.pkcs12.macAlgorithm=NONE -import -noprompt \
  -file ca.pem -alias ca -storetype PKCS12 -keystore trust-no-password.p12
rm -f key request certificate extensions ./*.key impostor.pem index.txt* ca.conf
