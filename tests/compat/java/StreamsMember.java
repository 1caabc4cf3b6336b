import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerInterceptor;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.processor.api.Processor;
import org.apache.kafka.streams.processor.api.ProcessorContext;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;

/**
 * The part of {@link GroupMember} for Kafka Streams: a task for each partition, with a store, so that there can be
 * standbys. Streams does not tell of refused commits.
 */
final class StreamsMember implements Processor<byte[], byte[], Void, Void> {
    private static final String STORE = "last";
    /** When the last record was processed: a commit that includes it is sent later. */
    private static volatile long processedAt;

    private ProcessorContext<Void, Void> context;
    private KeyValueStore<Integer, Long> store;

    static void start(Properties settings, String topic) {
        settings.put("default.key.serde", Serdes.ByteArraySerde.class);
        settings.put("default.value.serde", Serdes.ByteArraySerde.class);
        settings.put("commit.interval.ms", 200);
        settings.put("num.standby.replicas", 1);
        settings.put("main.consumer.interceptor.classes", List.of(Commits.class));
        Topology topology = new Topology()
                .addSource("source", topic)
                .addProcessor("report", StreamsMember::new, "source")
                .addStateStore(Stores.keyValueStoreBuilder(
                        Stores.inMemoryKeyValueStore(STORE), Serdes.Integer(), Serdes.Long()).withCachingEnabled(),
                        "report");
        KafkaStreams streams = new KafkaStreams(topology, settings);
        // With the streams protocol, a thread fails if its session has ended when it asks for committed offsets.
        streams.setUncaughtExceptionHandler(failure -> StreamThreadExceptionResponse.REPLACE_THREAD);
        CloseOptions leaving = CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP)
                .withTimeout(Duration.ofMinutes(1));
        Runtime.getRuntime().addShutdownHook(new Thread(() -> streams.close(leaving)));
        streams.start();
    }

    @Override
    public void init(ProcessorContext<Void, Void> ofTask) {
        context = ofTask;
        store = context.getStateStore(STORE);
        GroupMember.report("assigned", context.taskId().partition());
    }

    @Override
    public void process(Record<byte[], byte[]> record) {
        long offset = context.recordMetadata().orElseThrow().offset();
        GroupMember.report("read", context.taskId().partition(), offset);
        store.put(0, offset);
        processedAt = GroupMember.now();
    }

    @Override
    public void close() {
        // A task that was still restoring its store has not been initialised.
        if (context != null) {
            GroupMember.report("revoked", context.taskId().partition());
        }
    }

    /** Reports acknowledged commits. */
    public static final class Commits implements ConsumerInterceptor<byte[], byte[]> {
        @Override
        public void onCommit(Map<TopicPartition, OffsetAndMetadata> offsets) {
            offsets.forEach((partition, offset) ->
                    GroupMember.report("committed", partition.partition(), offset.offset(), processedAt));
        }

        @Override
        public ConsumerRecords<byte[], byte[]> onConsume(ConsumerRecords<byte[], byte[]> records) {
            return records;
        }

        @Override
        public void configure(Map<String, ?> settings) {}

        @Override
        public void close() {}
    }
}
