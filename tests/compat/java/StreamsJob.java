import java.time.Duration;
import java.util.Arrays;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.JoinWindows;
import org.apache.kafka.streams.kstream.KGroupedStream;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Named;
import org.apache.kafka.streams.kstream.StreamJoined;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.state.BuiltInDslStoreSuppliers;

/**
 * An application of Kafka Streams with exactly_once_v2, until it is killed.
 *
 * <p>{@code StreamsJob BOOTSTRAP APPLICATION FOLDER PROTOCOL [SETTING=VALUE]…}. Caches are off, so each counted record
 * produces one update: duplicates and losses are visible.
 *
 * <p>State stores are in memory, and restored from the brokers. With stores on disk, Streams 4.4.0 itself loses
 * results. A thread that is assigned a task whose state directory exists without a checkpoint of its offsets treats the
 * task as corrupted; here this is the instance that was not killed. When it notices that during a rebalance,
 * TaskManager.handleCorruption aborts its transaction without committing its other tasks first, and these continue
 * from their current positions, after the aborted records. No broker knows these positions before that.
 *
 * <pre>
 * lines         words of each    counts    word             how many so far
 *                                windows   word@window      how many so far in ten seconds
 * left, right   same key         joined    key              left+right
 * </pre>
 */
public final class StreamsJob {
    private static final Duration WINDOW = Duration.ofSeconds(10);
    private static final Duration LONG = Duration.ofDays(1);

    private StreamsJob() {}

    public static void main(String[] arguments) throws InterruptedException {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", arguments[0]);
        settings.put("application.id", arguments[1]);
        settings.put("state.dir", arguments[2]);
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("statestore.cache.max.bytes", 0);
        settings.put("dsl.store.suppliers.class", BuiltInDslStoreSuppliers.InMemoryDslStoreSuppliers.class);
        settings.put("num.stream.threads", 2);
        settings.put("replication.factor", 3);
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);
        settings.put("group.protocol", arguments[3]);
        // With the streams protocol, these are settings of the broker.
        if (arguments[3].equals("classic")) {
            settings.put("num.standby.replicas", 1);
            settings.put("consumer.session.timeout.ms", 6_000);
            settings.put("consumer.heartbeat.interval.ms", 1_000);
        }
        settings.put("producer.transaction.timeout.ms", 20_000);
        for (String setting : Arrays.copyOfRange(arguments, 4, arguments.length)) {
            settings.put(setting.split("=", 2)[0], setting.split("=", 2)[1]);
        }
        KafkaStreams streams = new KafkaStreams(topology(settings.getProperty("job.topic.prefix", "")), settings);
        streams.setUncaughtExceptionHandler(failure -> {
            failure.printStackTrace();
            return StreamThreadExceptionResponse.REPLACE_THREAD;
        });
        streams.start();
        Thread.currentThread().join();
    }

    private static Topology topology(String prefix) {
        StreamsBuilder builder = new StreamsBuilder();
        KGroupedStream<String, String> words = builder.<String, String>stream(prefix + "lines")
                .flatMapValues(line -> Arrays.asList(line.split(" ")))
                .groupBy((key, word) -> word, Grouped.as("words"));
        words.count(Named.as("count"), Materialized.as("counted"))
                .toStream()
                .mapValues(String::valueOf)
                .to(prefix + "counts");
        words.windowedBy(TimeWindows.ofSizeAndGrace(WINDOW, LONG))
                .count(Named.as("count-windows"), Materialized.as("counted-windows"))
                .toStream((word, count) -> word.key() + "@" + word.window().start())
                .mapValues(String::valueOf)
                .to(prefix + "windows");
        KStream<String, String> left = builder.stream(prefix + "left");
        left.join(
                        builder.<String, String>stream(prefix + "right"),
                        (one, other) -> one + "+" + other,
                        JoinWindows.ofTimeDifferenceAndGrace(Duration.ofHours(1), LONG),
                        StreamJoined.as("join"))
                .to(prefix + "joined");
        return builder.build();
    }
}
