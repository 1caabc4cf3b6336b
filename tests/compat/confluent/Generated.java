import com.fasterxml.jackson.databind.ObjectMapper;
import io.confluent.connect.avro.AvroData;
import io.confluent.connect.json.JsonSchemaData;
import io.confluent.connect.protobuf.ProtobufData;
import io.debezium.data.Envelope;
import io.debezium.data.VariableScaleDecimal;
import io.debezium.data.geometry.Point;
import io.debezium.time.MicroTimestamp;
import io.debezium.time.ZonedTimestamp;
import java.math.BigDecimal;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.Function;
import org.apache.avro.reflect.ReflectData;
import org.apache.avro.specific.SpecificData;
import org.apache.kafka.connect.data.Decimal;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.SchemaBuilder;

/** Prints cases with the schemas of Avro's Java classes, and with those of Debezium after Confluent's converters. */
public final class Generated {
    enum State { OPEN, PAID }

    static class Line { String article; BigDecimal price; byte[] picture; }

    static class Order { UUID id; State state; List<Line> lines; Map<String, Integer> counts; Instant time; }

    private Generated() {}

    public static void main(String[] arguments) throws Exception {
        List<String> classes = new ArrayList<>();
        for (ReflectData data : List.of(ReflectData.get(), ReflectData.AllowNull.get())) {
            for (Class<?> type : List.of(Line.class, Order.class)) {
                classes.add(data.getSchema(type).toString());
            }
        }
        for (String generated : List.of("HandshakeRequest", "HandshakeResponse")) {
            classes.add(SpecificData.get().getSchema(Class.forName("org.apache.avro.ipc." + generated)).toString());
        }
        printPairs("AVRO", "Avro's Java classes", classes);
        printDebezium("AVRO", it -> new AvroData(1).fromConnectSchema(it).toString());
        printDebezium("JSON", it -> new JsonSchemaData().fromConnectSchema(it).canonicalString());
        printDebezium("PROTOBUF", it -> new ProtobufData().fromConnectSchema(it).canonicalString());
    }

    private static void printDebezium(String type, Function<Schema, String> converter) throws Exception {
        List<Schema> columns = List.of(
                Schema.INT32_SCHEMA, Schema.INT64_SCHEMA, Schema.OPTIONAL_INT32_SCHEMA, Schema.OPTIONAL_STRING_SCHEMA,
                SchemaBuilder.string().defaultValue("a").build(), Decimal.builder(2).optional().build(), MicroTimestamp.schema(),
                ZonedTimestamp.builder().optional().build(), VariableScaleDecimal.optionalSchema(), Point.builder().optional().build(),
                io.debezium.data.Enum.schema("a,b"), SchemaBuilder.array(Schema.OPTIONAL_STRING_SCHEMA).optional().build(),
                SchemaBuilder.map(Schema.STRING_SCHEMA, Schema.OPTIONAL_STRING_SCHEMA).optional().build());
        Schema source = SchemaBuilder.struct().name("io.debezium.connector.postgresql.Source").field("db", Schema.STRING_SCHEMA).build();
        List<String> texts = new ArrayList<>();
        for (int index = -1; index < columns.size(); index++) {
            SchemaBuilder row = SchemaBuilder.struct().name("db.public.orders.Value").optional().field("id", Schema.INT64_SCHEMA);
            if (index >= 0) {
                row.field("_id", columns.get(index));
            }
            var envelope = Envelope.defineSchema().withName("db.public.orders.Envelope").withRecord(row.build()).withSource(source);
            texts.add(converter.apply(envelope.build().schema()));
        }
        printPairs(type, "Debezium", texts);
    }

    private static void printPairs(String type, String source, List<String> texts) throws Exception {
        Function<String, Object> side = text -> Map.of("text", text, "references", List.of());
        for (int old = 0; old < texts.size(); old++) {
            for (String text : texts.subList(old, texts.size())) {
                var pair = Map.of("type", type, "source", source, "old", side.apply(texts.get(old)), "new", side.apply(text));
                System.out.println(new ObjectMapper().writeValueAsString(pair));
            }
        }
    }
}
