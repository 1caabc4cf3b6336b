import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.squareup.wire.schema.internal.parser.MessageElement;
import com.squareup.wire.schema.internal.parser.TypeElement;
import io.confluent.kafka.schemaregistry.CompatibilityPolicy;
import io.confluent.kafka.schemaregistry.ParsedSchema;
import io.confluent.kafka.schemaregistry.avro.AvroSchema;
import io.confluent.kafka.schemaregistry.client.rest.entities.SchemaReference;
import io.confluent.kafka.schemaregistry.json.JsonSchema;
import io.confluent.kafka.schemaregistry.protobuf.ProtobufSchema;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;

/**
 * Copies cases from standard input, and adds what Confluent's libraries say. A verdict is null if they throw an exception.
 *
 * <ul>
 *   <li>Of each schema: {@code valid}. Of the new one also its {@code stored} and {@code normalized} text, and for Protobuf the
 *       {@code indexes} of each message.
 *   <li>Of the pair, under {@code verdicts}: whether a lookup of the new schema finds the old one ({@code found}, {@code
 *       found normalized}), and whether they are compatible ({@code backward}, {@code forward}, {@code lenient}).
 * </ul>
 */
public final class Verdicts {
    private static final ObjectMapper JSON = new ObjectMapper();

    private Verdicts() {}

    public static void main(String[] arguments) throws Exception {
        var lines = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = lines.readLine()) != null; ) {
            ObjectNode pair = (ObjectNode) JSON.readTree(line);
            String type = pair.get("type").asText();
            ParsedSchema old = read(type, (ObjectNode) pair.get("old"));
            ObjectNode described = (ObjectNode) pair.get("new");
            ParsedSchema schema = read(type, described);
            if (schema != null) {
                described.put("stored", schema.canonicalString());
                described.put("normalized", orNull(() -> schema.normalize().canonicalString()));
            }
            if (schema instanceof ProtobufSchema protobuf) {
                addIndexes(protobuf, "", protobuf.rawSchema().getTypes(), described.putObject("indexes"));
            }
            if (old != null && schema != null) {
                ObjectNode verdicts = pair.putObject("verdicts");
                verdicts.put("found", orNull(() -> schema.equivalent(old)));
                verdicts.put("found normalized", orNull(() -> schema.normalize().equivalent(old.normalize())));
                verdicts.put("backward", orNull(() -> schema.isBackwardCompatible(old).isEmpty()));
                verdicts.put("forward", orNull(() -> old.isBackwardCompatible(schema).isEmpty()));
                if (schema instanceof JsonSchema) {
                    verdicts.put("lenient", orNull(() -> schema.isBackwardCompatible(CompatibilityPolicy.LENIENT, old).isEmpty()));
                }
            }
            System.out.println(pair);
        }
    }

    private static ParsedSchema read(String type, ObjectNode described) {
        List<SchemaReference> references = new ArrayList<>();
        Map<String, String> texts = new LinkedHashMap<>();
        for (JsonNode reference : described.get("references")) {
            String name = reference.get(0).asText();
            String text = reference.get(1).asText();
            // Another text is another version.
            references.add(new SchemaReference(name, name, text.hashCode() & Integer.MAX_VALUE));
            texts.put(name, text);
        }
        String text = described.get("text").asText();
        ParsedSchema schema = orNull(() -> {
            ParsedSchema parsed = switch (type) {
                case "AVRO" -> new AvroSchema(text, references, texts, null, null, null, true);
                case "JSON" -> new JsonSchema(text, references, texts, null, null, null, true);
                default -> new ProtobufSchema(text, references, texts, null, null);
            };
            parsed.validate(false);
            return parsed;
        });
        described.put("valid", schema != null);
        return schema;
    }

    private static void addIndexes(ProtobufSchema schema, String outer, List<TypeElement> types, ObjectNode to) {
        for (TypeElement type : types) {
            if (type instanceof MessageElement && type.getOptions().stream().noneMatch(it -> it.getName().equals("map_entry"))) {
                var indexes = schema.toMessageIndexes(outer + type.getName());
                to.putPOJO(schema.toMessageName(indexes), indexes.indexes());
                addIndexes(schema, outer + type.getName() + ".", type.getNestedTypes(), to);
            }
        }
    }

    private static <T> T orNull(Callable<T> work) {
        try {
            return work.call();
        } catch (Exception | StackOverflowError error) {
            return null;
        }
    }
}
