import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.protobuf.DynamicMessage;
import com.google.protobuf.TextFormat;
import io.confluent.kafka.schemaregistry.ParsedSchema;
import io.confluent.kafka.schemaregistry.avro.AvroSchema;
import io.confluent.kafka.schemaregistry.client.rest.RestService;
import io.confluent.kafka.schemaregistry.client.rest.entities.SchemaReference;
import io.confluent.kafka.schemaregistry.json.JsonSchema;
import io.confluent.kafka.schemaregistry.json.JsonSchemaUtils;
import io.confluent.kafka.schemaregistry.protobuf.ProtobufSchema;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.apache.avro.generic.GenericData;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

/**
 * Writes and reads records with Confluent's Java serializers, which may not register schemas, on topics that validate them.
 * Each schema has a reference, and is registered as people write it. Use the classpath from build.sh:
 *
 * <pre>java -cp "$(cat OUTPUT/classpath)" Serializers.java 127.0.0.1:9092 http://127.0.0.1:9680</pre>
 */
public final class Serializers {
    private static final String SERIALIZERS = "io.confluent.kafka.serializers.";

    private record Case(String serializer, ParsedSchema schema, String text, Object value) {}

    private Serializers() {}

    public static void main(String[] arguments) throws Exception {
        var registry = new RestService(arguments[1]);
        for (Case one : List.of(avro(registry), json(registry), protobuf(registry))) {
            for (boolean normalizes : List.of(false, true)) {
                String topic = UUID.randomUUID().toString();
                registry.registerSchema(one.text, one.schema.schemaType(), one.schema.references(), topic + "-value");
                Map<String, Object> settings = new HashMap<>(Map.of(
                    "bootstrap.servers", arguments[0],
                    "schema.registry.url", arguments[1],
                    "auto.register.schemas", false,
                    "normalize.schemas", normalizes,
                    "auto.offset.reset", "earliest",
                    "key.serializer", "org.apache.kafka.common.serialization.StringSerializer",
                    "key.deserializer", "org.apache.kafka.common.serialization.StringDeserializer",
                    "value.serializer", SERIALIZERS + one.serializer + "Serializer",
                    "value.deserializer", SERIALIZERS + one.serializer + "Deserializer"));
                String read = writeAndRead(topic, settings, one.value).toString().replaceAll("\\s+", " ");
                if (!read.contains("Prague") || !registry.getAllVersions(topic + "-value").equals(List.of(1))) {
                    throw new AssertionError("The record or the subject has changed: " + read);
                }
                System.out.println(one.schema.schemaType() + ", normalize.schemas=" + normalizes + ": " + read);
            }
        }
    }

    private static Object writeAndRead(String topic, Map<String, Object> settings, Object value) throws Exception {
        try (var admin = Admin.create(settings);
            var producer = new KafkaProducer<String, Object>(settings);
            var consumer = new KafkaConsumer<String, Object>(settings)) {
            var created = new NewTopic(topic, 1, (short) 1).configs(Map.of("ottla.value.schema.validation", "full"));
            admin.createTopics(List.of(created)).all().get();
            producer.send(new ProducerRecord<>(topic, value)).get();
            consumer.assign(List.of(new TopicPartition(topic, 0)));
            return consumer.poll(Duration.ofMinutes(1)).iterator().next().value();
        }
    }

    /** Registers a schema that others refer to by this name. */
    private static List<SchemaReference> referenced(RestService registry, String type, String name, String text)
        throws Exception {
        registry.registerSchema(text, type, List.of(), name);
        return List.of(new SchemaReference(name, name, 1));
    }

    /** As with a generated class, the serializer sends the schema with Place written out. */
    private static Case avro(RestService registry) throws Exception {
        String place = """
            {"type": "record", "name": "Place", "fields": [{"name": "city", "type": "string"}]}""";
        String user = """
            {"type": "record", "name": "User", "fields": [{"name": "home", "type": "Place"}]}""";
        var schema = new AvroSchema(user, referenced(registry, "AVRO", "Place", place), Map.of("Place", place), null);
        var home = new GenericData.Record(schema.rawSchema().getField("home").schema());
        home.put("city", "Prague");
        var value = new GenericData.Record(schema.rawSchema());
        value.put("home", home);
        return new Case("KafkaAvro", schema, user, value);
    }

    private static Case json(RestService registry) throws Exception {
        String city = """
            {"type": "string", "pattern": "^(?! *$).+"}""";
        String user = """
            {"type": "object", "properties": {"name": {"type": "string"}, "city": {"$ref": "city.json"}}}""";
        var schema = new JsonSchema(user, referenced(registry, "JSON", "city.json", city), Map.of("city.json", city), null);
        var value = JsonSchemaUtils.envelope(schema, new ObjectMapper().valueToTree(Map.of("city", "Prague")));
        return new Case("json.KafkaJsonSchema", schema, user, value);
    }

    /** The record is a nested message that stands after a map. */
    private static Case protobuf(RestService registry) throws Exception {
        String place = """
            syntax = "proto3"; message Place { string city = 1; }""";
        String order = """
            syntax = "proto3";
            import "place.proto";
            message Order {
              map<string, int64> counts = 1;
              message Line { int32 _id = 1; int32 id = 2; Place to = 3; }
            }""";
        var references = referenced(registry, "PROTOBUF", "place.proto", place);
        var schema = new ProtobufSchema(order, references, Map.of("place.proto", place), null, null);
        var value = DynamicMessage.newBuilder(schema.toDescriptor("Order.Line"));
        TextFormat.merge("_id: 1 id: 2 to { city: 'Prague' }", value);
        return new Case("protobuf.KafkaProtobuf", schema, order, value.build());
    }
}
