import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** A client of a topic that grows. {@code frameworks/growth.rs} describes its arguments and output. */
public final class NumberingClient {
    private static final int KEYS = 50;

    private NumberingClient() {}

    public static void main(String[] arguments) throws InterruptedException {
        String bootstrap = arguments[0];
        String topic = arguments[1];
        new Thread(() -> read(bootstrap, topic)).start();
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap);
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (long count = 0; ; count++) {
                var record = new ProducerRecord<>(topic, "java-" + count % KEYS, Long.toString(count / KEYS));
                producer.send(record, (metadata, error) -> {
                    if (error != null) {
                        System.out.println("failed: " + error);
                    }
                });
                Thread.sleep(30);
            }
        }
    }

    /** The older half of the partitions is read only every third second, so the newer half would overtake it if it could. */
    private static void read(String bootstrap, String topic) {
        Map<String, Object> settings = Map.of(
                "bootstrap.servers", bootstrap, "group.id", "java", "auto.offset.reset", "earliest", "auto.commit.interval.ms", 1000);
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (true) {
                var assigned = consumer.assignment();
                consumer.resume(assigned);
                if (System.currentTimeMillis() / 1000 % 3 != 0) {
                    consumer.pause(assigned.stream().filter(it -> it.partition() < assigned.size() / 2).toList());
                }
                consumer.poll(Duration.ofMillis(100))
                        .forEach(it -> System.out.println("read " + it.key() + " " + it.value() + " " + it.partition()));
            }
        }
    }
}
