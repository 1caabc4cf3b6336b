import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Kafka's producer and a member of a consumer group, with their default settings.
 *
 * <p>The arguments are the bootstrap servers, the topic and the size of the records. Each line of the input has a number of records
 * to send and their rate per second. The line that answers it has the microseconds from when each was due until it was consumed.
 */
public final class KeyedClients {
    private KeyedClients() {}

    public static void main(String[] arguments) throws Exception {
        String topic = arguments[1];
        int recordBytes = Integer.parseInt(arguments[2]);
        BlockingQueue<Long> latencies = new LinkedBlockingQueue<>();
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
        new Thread(() -> consume(arguments[0], topic, latencies)).start();

        Map<String, Object> config = Map.of("bootstrap.servers", arguments[0]);
        var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer());
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            int count = Integer.parseInt(line.split(" ")[0]);
            long intervalNanos = 1_000_000_000L / Integer.parseInt(line.split(" ")[1]);
            long begins = System.nanoTime();
            for (int number = 0; number < count; number++) {
                long due = begins + number * intervalNanos;
                LockSupport.parkNanos(due - System.nanoTime());
                byte[] key = ByteBuffer.allocate(Long.BYTES).putLong(number).array();
                byte[] value = ByteBuffer.allocate(recordBytes).putLong(due).array();
                producer.send(new ProducerRecord<>(topic, key, value), (metadata, error) -> {
                    if (error != null) {
                        fail(error);
                    }
                });
            }
            StringJoiner answer = new StringJoiner(" ");
            for (int number = 0; number < count; number++) {
                answer.add(latencies.take().toString());
            }
            System.out.println(answer);
        }
        Runtime.getRuntime().halt(0);
    }

    private static void consume(String servers, String topic, BlockingQueue<Long> latencies) {
        Map<String, Object> config =
                Map.of("bootstrap.servers", servers, "group.id", topic, "auto.offset.reset", "earliest");
        var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        consumer.subscribe(List.of(topic));
        while (true) {
            for (var record : consumer.poll(Duration.ofSeconds(1))) {
                latencies.add((System.nanoTime() - ByteBuffer.wrap(record.value()).getLong()) / 1_000);
            }
        }
    }

    private static void fail(Throwable error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }
}
