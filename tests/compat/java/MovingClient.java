import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** A client that runs through a failover. {@code frameworks/link_clients.rs} describes its arguments and output. */
public final class MovingClient {
    private MovingClient() {}

    public static void main(String[] arguments) throws InterruptedException {
        String bootstrap = arguments[0];
        String topic = arguments[1];
        new Thread(() -> read(bootstrap, topic)).start();
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap);
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (long number = 0; ; number++) {
                String value = Long.toString(number);
                producer.send(new ProducerRecord<>(topic, value), (metadata, error) -> System.out.println(
                        error == null ? "acked " + value + " " + metadata.offset() : "failed " + value + ": " + error));
                Thread.sleep(20);
            }
        }
    }

    private static void read(String bootstrap, String topic) {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "group.id", topic, "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (true) {
                consumer.poll(Duration.ofSeconds(1)).forEach(it -> System.out.println("read " + it.value() + " " + it.offset()));
            }
        }
    }
}
