#!/usr/bin/env bash
# Compiles Confluent's client, schema providers, serializers and converters, whose jars are not on Maven Central.
#
#   build.sh SOURCE OUTPUT
#
# SOURCE is a checkout of github.com/confluentinc/schema-registry at commit 794611bd. Keep both directories outside
# this project: some of the code is under the Confluent Community License. OUTPUT/classpath names the result.
set -euo pipefail
source=$(realpath "$1")
mkdir -p "$2/classes"
output=$(realpath "$2")
mvn -q -f "$(dirname "$0")" dependency:build-classpath -Dmdep.outputFile="$output/jars"
modules=(client {schema,avro,protobuf}-types {protobuf,json-schema}-provider {schema,avro,protobuf,json,json-schema}-serializer
  avro-data {schema,protobuf,json-schema}-converter)
for module in "${modules[@]}"; do
  if [ -d "$source/$module/src/main/resources" ]; then
    cp -r "$source/$module/src/main/resources/." "$output/classes"
  fi
  # The console tools and decoders need Kafka's server, and the converters are used only through their Data classes.
  find "$source/$module/src/main/java" -name '*.java' -not -path '*/formatter/*' -not -name 'Kafka*Decoder.java' \
    -not -name ProtobufConverter.java -not -name JsonSchemaConverter.java
done >"$output/sources"
javac -nowarn -proc:none -encoding UTF-8 -d "$output/classes" -cp "$(cat "$output/jars")" "@$output/sources"
echo "$output/classes:$(cat "$output/jars")" >"$output/classpath"
