import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;

/** What {@code timers/state.rs} compares a stateful function with. Its arguments are the brokers and a state directory. */
public final class StreamsTotals {
    private static final ObjectMapper JSON = new ObjectMapper();

    private StreamsTotals() {}

    public static void main(String[] arguments) {
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream("in", Consumed.with(Serdes.ByteArray(), Serdes.ByteArray()))
                .groupByKey()
                .aggregate(() -> new byte[] {'{', '}'}, (_, value, state) -> add(value, state),
                        Materialized.with(Serdes.ByteArray(), Serdes.ByteArray()))
                .toStream()
                .to("out", Produced.with(Serdes.ByteArray(), Serdes.ByteArray()));
        Properties settings = new Properties();
        settings.putAll(Map.of("application.id", "totals", "bootstrap.servers", arguments[0], "state.dir", arguments[1],
                "processing.guarantee", "exactly_once_v2", "replication.factor", "3"));
        // Without the cache, it writes every change, as a function does.
        settings.putAll(Map.of("producer.batch.size", "900000", "commit.interval.ms", "1000", "statestore.cache.max.bytes", "0"));
        new KafkaStreams(builder.build(), settings).start();
    }

    private static byte[] add(byte[] value, byte[] state) {
        try {
            JsonNode before = JSON.readTree(state);
            return JSON.writeValueAsBytes(JSON.createObjectNode()
                    .put("count", before.path("count").asLong() + 1)
                    .put("sum", before.path("sum").asLong() + JSON.readTree(value).get("amount").asLong()));
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }
}
