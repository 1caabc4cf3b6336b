import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Helpers for all cases: clients of one broker, new topics, and checks. */
public final class Lab {
    /** The time limit for everything that a case waits for. */
    static final Duration PATIENCE = Duration.ofSeconds(30);

    private final String bootstrap;
    private final String run = Long.toString(System.nanoTime(), 36);
    private final boolean hasConsumerProtocol;
    private int topicCount;

    Lab(String bootstrap) {
        this(bootstrap, false);
    }

    private Lab(String bootstrap, boolean hasConsumerProtocol) {
        this.bootstrap = bootstrap;
        this.hasConsumerProtocol = hasConsumerProtocol;
    }

    /** A lab whose consumers use the consumer protocol (KIP-848) instead of the classic one. */
    Lab withConsumerProtocol() {
        return new Lab(bootstrap, true);
    }

    Admin admin() {
        return Admin.create(Map.of(
                "bootstrap.servers", bootstrap,
                "default.api.timeout.ms", (int) PATIENCE.toMillis(),
                "request.timeout.ms", 10_000));
    }

    KafkaProducer<byte[], byte[]> producer(Map<String, Object> settings) {
        Map<String, Object> all = new HashMap<>(settings);
        all.put("bootstrap.servers", bootstrap);
        all.putIfAbsent("delivery.timeout.ms", (int) PATIENCE.toMillis());
        all.putIfAbsent("request.timeout.ms", 10_000);
        all.putIfAbsent("max.block.ms", (int) PATIENCE.toMillis());
        return new KafkaProducer<>(all, new ByteArraySerializer(), new ByteArraySerializer());
    }

    /** A consumer with manually assigned partitions, without a group. */
    KafkaConsumer<byte[], byte[]> consumer(Map<String, Object> settings) {
        Map<String, Object> all = new HashMap<>(settings);
        all.put("bootstrap.servers", bootstrap);
        all.put("enable.auto.commit", false);
        all.putIfAbsent("auto.offset.reset", "earliest");
        all.putIfAbsent("default.api.timeout.ms", (int) PATIENCE.toMillis());
        if (hasConsumerProtocol) {
            all.put("group.protocol", "consumer");
            // The broker decides these, and the client refuses them.
            all.keySet().removeAll(
                    List.of("session.timeout.ms", "heartbeat.interval.ms", "partition.assignment.strategy"));
        }
        return new KafkaConsumer<>(all, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    }

    KafkaShareConsumer<String, String> shareConsumer(String group, Map<String, Object> settings) {
        Map<String, Object> all = new HashMap<>(settings);
        all.put("bootstrap.servers", bootstrap);
        all.put("group.id", group);
        all.putIfAbsent("fetch.max.wait.ms", 100);
        return new KafkaShareConsumer<>(all, new StringDeserializer(), new StringDeserializer());
    }

    /** Prints figures of a case, for people. */
    static void note(String format, Object... values) {
        System.out.println("NOTE " + format.formatted(values));
    }

    /** A name that no other case and no earlier run uses. */
    String freshName() {
        topicCount += 1;
        return "java-" + run + "-" + topicCount;
    }

    /** Creates a topic with these configs. */
    String topic(int partitions, Map<String, String> configs) throws Exception {
        return topic(partitions, 1, configs);
    }

    /** Creates a topic with this replication factor. */
    String topic(int partitions, int replicas, Map<String, String> configs) throws Exception {
        String name = freshName();
        try (Admin admin = admin()) {
            NewTopic topic = new NewTopic(name, partitions, (short) replicas).configs(configs);
            admin.createTopics(List.of(topic)).all().get(PATIENCE.toSeconds(), TimeUnit.SECONDS);
        }
        return name;
    }

    /** Creates a topic with one partition and the default configs, and returns the partition. */
    TopicPartition partition() throws Exception {
        return new TopicPartition(topic(1, Map.of()), 0);
    }

    /** Sends values, waits for all of them, and returns their metadata in order. */
    List<RecordMetadata> send(TopicPartition to, Map<String, Object> settings, List<byte[]> values)
            throws Exception {
        List<ProducerRecord<byte[], byte[]>> records = new ArrayList<>();
        for (byte[] value : values) {
            records.add(new ProducerRecord<>(to.topic(), to.partition(), null, value));
        }
        return sendRecords(settings, records);
    }

    List<RecordMetadata> sendRecords(
            Map<String, Object> settings, List<ProducerRecord<byte[], byte[]>> records) throws Exception {
        List<RecordMetadata> sent = new ArrayList<>();
        try (KafkaProducer<byte[], byte[]> producer = producer(settings)) {
            List<Future<RecordMetadata>> pending = new ArrayList<>();
            for (ProducerRecord<byte[], byte[]> record : records) {
                pending.add(producer.send(record));
            }
            producer.flush();
            for (Future<RecordMetadata> one : pending) {
                sent.add(one.get(PATIENCE.toSeconds(), TimeUnit.SECONDS));
            }
        }
        return sent;
    }

    /** Reads this many records of a partition from its beginning. */
    List<ConsumerRecord<byte[], byte[]>> read(TopicPartition from, int count) {
        return read(from, count, Map.of());
    }

    List<ConsumerRecord<byte[], byte[]>> read(TopicPartition from, int count, Map<String, Object> settings) {
        try (KafkaConsumer<byte[], byte[]> consumer = consumer(settings)) {
            consumer.assign(List.of(from));
            consumer.seekToBeginning(List.of(from));
            return poll(consumer, count);
        }
    }

    /** Polls until this many records have arrived, and fails when they do not. */
    static List<ConsumerRecord<byte[], byte[]>> poll(KafkaConsumer<byte[], byte[]> consumer, int count) {
        List<ConsumerRecord<byte[], byte[]>> records = new ArrayList<>();
        long deadline = System.nanoTime() + PATIENCE.toNanos();
        while (records.size() < count) {
            if (System.nanoTime() > deadline) {
                throw new AssertionError("only " + records.size() + " of " + count + " records came");
            }
            consumer.poll(Duration.ofMillis(200)).forEach(records::add);
        }
        return records;
    }

    static byte[] bytes(String text) {
        return text.getBytes(java.nio.charset.StandardCharsets.UTF_8);
    }

    /** Values "0", "1", … of this size, compressible but all different. */
    static List<byte[]> values(int count, int size) {
        List<byte[]> values = new ArrayList<>();
        for (int number = 0; number < count; number++) {
            String text = number + "-";
            values.add(bytes(text + "x".repeat(Math.max(0, size - text.length()))));
        }
        return values;
    }

    static void equal(Object expected, Object found, String what) {
        if (!Objects.deepEquals(expected, found)) {
            throw new AssertionError(what + ": expected " + expected + ", found " + found);
        }
    }

    static void holds(boolean condition, String what) {
        if (!condition) {
            throw new AssertionError("does not hold: " + what);
        }
    }

    /** Checks that the offsets are first, first + 1, … */
    static void consecutive(long first, Collection<Long> offsets) {
        long expected = first;
        for (long offset : offsets) {
            equal(expected, offset, "offset");
            expected += 1;
        }
    }

    /** Checks that an operation fails with this exception, or with it as the cause. */
    static <E extends Exception> E fails(Class<E> kind, Action action) throws Exception {
        try {
            action.run();
        } catch (Exception failure) {
            Throwable reason = failure instanceof ExecutionException ? failure.getCause() : failure;
            if (kind.isInstance(reason)) {
                return kind.cast(reason);
            }
            throw new AssertionError("expected " + kind.getSimpleName() + ", found " + reason, reason);
        }
        throw new AssertionError("expected " + kind.getSimpleName() + ", found success");
    }

    /** Repeats a check until the condition holds. */
    static void eventually(String what, Condition condition) throws Exception {
        long deadline = System.nanoTime() + PATIENCE.toNanos();
        while (!condition.holds()) {
            if (System.nanoTime() > deadline) {
                throw new AssertionError("never happened: " + what);
            }
            Thread.sleep(50);
        }
    }

    /** A check that may throw. */
    @FunctionalInterface
    interface Condition {
        boolean holds() throws Exception;
    }

    /** An operation that may throw. */
    @FunctionalInterface
    interface Action {
        void run() throws Exception;
    }
}
