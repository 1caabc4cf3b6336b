import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.ListShareGroupOffsetsSpec;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;

/** A topic with one partition, a share group of the same name that starts at its beginning, and a dead-letter topic. */
final class ShareQueue implements AutoCloseable {
    static final Map<String, Object> EXPLICIT = Map.of("share.acknowledgement.mode", "explicit");

    final TopicPartition jobs;
    final TopicPartition letters;
    private final Lab lab;
    private final Admin admin;
    private final List<KafkaShareConsumer<String, String>> workers = new ArrayList<>();

    ShareQueue(Lab lab, Map<String, String> configs) throws Exception {
        this.lab = lab;
        admin = lab.admin();
        jobs = lab.partition();
        letters = new TopicPartition("dlq." + jobs.topic(), 0);
        NewTopic topic = new NewTopic(letters.topic(), 1, (short) 1);
        admin.createTopics(List.of(topic.configs(Map.of("errors.deadletterqueue.group.enable", "true")))).all().get();
        Map<String, String> all = new HashMap<>(configs);
        all.put("share.auto.offset.reset", "earliest");
        all.put("errors.deadletterqueue.topic.name", letters.topic());
        List<AlterConfigOp> changes = new ArrayList<>();
        all.forEach((name, value) ->
                changes.add(new AlterConfigOp(new ConfigEntry(name, value), AlterConfigOp.OpType.SET)));
        ConfigResource group = new ConfigResource(ConfigResource.Type.GROUP, jobs.topic());
        admin.incrementalAlterConfigs(Map.of(group, changes)).all().get();
    }

    /** Sends this many records in one batch. */
    void send(int count) throws Exception {
        lab.send(jobs, Map.of("linger.ms", 10_000), Lab.values(count, 0));
    }

    /** A worker that acknowledges explicitly, and takes at most this many records at a time. */
    KafkaShareConsumer<String, String> worker(int recordsMax) {
        return worker(Map.of(
                "share.acknowledgement.mode", "explicit",
                "share.acquire.mode", "record_limit",
                "max.poll.records", recordsMax));
    }

    KafkaShareConsumer<String, String> worker(Map<String, Object> settings) {
        KafkaShareConsumer<String, String> worker = lab.shareConsumer(jobs.topic(), settings);
        worker.subscribe(List.of(jobs.topic()));
        workers.add(worker);
        return worker;
    }

    /** The loop of a worker. */
    static void work(
            KafkaShareConsumer<String, String> worker,
            Function<ConsumerRecord<String, String>, AcknowledgeType> handler,
            Lab.Condition isDone)
            throws Exception {
        long deadline = System.nanoTime() + Lab.PATIENCE.toNanos();
        while (!isDone.holds()) {
            Lab.holds(System.nanoTime() < deadline, "the work ends in time");
            for (ConsumerRecord<String, String> record : worker.poll(Duration.ofMillis(100))) {
                worker.acknowledge(record, handler.apply(record));
            }
            commit(worker);
        }
    }

    static void commit(KafkaShareConsumer<String, String> worker) {
        worker.commitSync().values().forEach(failure -> Lab.holds(failure.isEmpty(), "no failure: " + failure));
    }

    /** The records of the next poll that has any. */
    static List<ConsumerRecord<String, String>> take(KafkaShareConsumer<String, String> worker) throws Exception {
        List<ConsumerRecord<String, String>> records = new ArrayList<>();
        Lab.eventually("records come", () -> {
            ConsumerRecords<String, String> polled = worker.poll(Duration.ofMillis(200));
            polled.forEach(records::add);
            return !polled.isEmpty();
        });
        return records;
    }

    long letterCount() throws Exception {
        return admin.listOffsets(Map.of(letters, OffsetSpec.latest())).partitionResult(letters).get().offset();
    }

    /** Waits until the broker tells this lag. The start offset that Kafka tells is one write behind. */
    void awaitLag(long lag) throws Exception {
        Lab.eventually("a lag of " + lag, () -> {
            var found = admin.listShareGroupOffsets(Map.of(jobs.topic(), new ListShareGroupOffsetsSpec()))
                    .partitionsToOffsetInfo(jobs.topic())
                    .get()
                    .get(jobs);
            return found != null && found.lag().orElse(-1L) == lag;
        });
    }

    @Override
    public void close() {
        workers.forEach(KafkaShareConsumer::close);
        admin.close();
    }
}
