import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.RangeAssignor;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * A member of a group that reports what it does, in the lines of {@code tests/support/group_member.rs}.
 *
 * <p>{@code GroupMember KIND SESSION_MS FOLDER HOST:PORT TOPIC GROUP NAME}, until SIGTERM.
 */
public final class GroupMember implements ConsumerRebalanceListener {
    /** The time between reading and committing. Most pauses begin in it, and are followed by a commit. */
    private static final long WORK_MS = 100;

    private volatile boolean isEnding;

    private GroupMember() {}

    public static void main(String[] arguments) throws InterruptedException {
        String kind = arguments[0];
        Properties settings = new Properties();
        settings.put("bootstrap.servers", arguments[3]);
        settings.put("client.id", arguments[6]);
        settings.put("auto.offset.reset", "earliest");
        switch (kind) {
            case "java-consumer" -> settings.put("group.protocol", "consumer");
            case "streams" -> settings.put("group.protocol", "streams");
            default -> settings.putAll(Map.of("session.timeout.ms", arguments[1], "heartbeat.interval.ms", 200));
        }
        switch (kind) {
            case "java-eager" -> settings.put("partition.assignment.strategy", List.of(RangeAssignor.class));
            case "java-cooperative" ->
                    settings.put("partition.assignment.strategy", List.of(CooperativeStickyAssignor.class));
            default -> { }
        }
        if (kind.startsWith("streams")) {
            settings.putAll(Map.of("application.id", arguments[5], "state.dir", arguments[2]));
            StreamsMember.start(settings, arguments[4]);
        } else {
            settings.putAll(Map.of("group.id", arguments[5], "enable.auto.commit", false));
            new GroupMember().consume(settings, arguments[4]);
        }
    }

    static long now() {
        return ChronoUnit.MICROS.between(Instant.EPOCH, Instant.now());
    }

    static void report(String what, int partition, long... numbers) {
        StringBuilder line = new StringBuilder("@ " + now() + " " + what + " " + partition);
        for (long number : numbers) {
            line.append(' ').append(number);
        }
        System.out.print(line.append('\n'));
    }

    private void consume(Properties settings, String topic) throws InterruptedException {
        Thread main = Thread.currentThread();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> end(main)));
        try (KafkaConsumer<byte[], byte[]> consumer =
                new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.subscribe(List.of(topic), this);
            while (!isEnding) {
                ConsumerRecords<byte[], byte[]> polled = consumer.poll(Duration.ofMillis(100));
                if (!polled.isEmpty()) {
                    polled.forEach(record -> report("read", record.partition(), record.offset()));
                    Thread.sleep(WORK_MS);
                    commit(consumer, polled.nextOffsets());
                }
            }
        }
    }

    private void end(Thread main) {
        isEnding = true;
        try {
            main.join();
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
        }
    }

    private static void commit(KafkaConsumer<byte[], byte[]> consumer, Map<TopicPartition, OffsetAndMetadata> offsets) {
        long began = now();
        String outcome = "committed";
        try {
            consumer.commitSync(offsets);
        } catch (RetriableException | RebalanceInProgressException | CommitFailedException refusal) {
            outcome = "refused";
        }
        for (Map.Entry<TopicPartition, OffsetAndMetadata> one : offsets.entrySet()) {
            report(outcome, one.getKey().partition(), one.getValue().offset(), began);
        }
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        partitions.forEach(one -> report("assigned", one.partition()));
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
        partitions.forEach(one -> report("revoked", one.partition()));
    }
}
