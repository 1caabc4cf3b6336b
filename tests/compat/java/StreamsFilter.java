import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Produced;

/** What {@code timers/functions.rs} compares a function with. Its arguments are the brokers and a state directory. */
public final class StreamsFilter {
    private static final ObjectMapper JSON = new ObjectMapper();

    private StreamsFilter() {}

    public static void main(String[] arguments) {
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream("in", Consumed.with(Serdes.ByteArray(), Serdes.ByteArray()))
                .filter((key, value) -> total(value) >= 50)
                .to("out", Produced.with(Serdes.ByteArray(), Serdes.ByteArray()));
        Properties settings = new Properties();
        settings.putAll(Map.of("application.id", "filter", "bootstrap.servers", arguments[0], "state.dir", arguments[1],
                "processing.guarantee", "exactly_once_v2"));
        // With the defaults, its small batches and short transactions would cost most of the time.
        settings.putAll(Map.of("producer.batch.size", "900000", "commit.interval.ms", "1000"));
        new KafkaStreams(builder.build(), settings).start();
    }

    private static long total(byte[] value) {
        try {
            return JSON.readTree(value).get("total").asLong();
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }
}
