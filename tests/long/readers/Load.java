import java.io.BufferedOutputStream;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.zip.CRC32;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Writes log entries to partition 0 of a topic, or prints the checksum of each value that it has.
 *
 * <pre>
 * write SERVERS TOPIC COUNT BYTES CODEC LINGER_MS BATCH_BYTES FORMAT SCHEMA_ID
 * read SERVERS TOPIC
 * </pre>
 */
public class Load {
    private static final int NEEDLE_INTERVAL = 10_000;

    public static void main(String[] words) throws Exception {
        if (words[0].equals("write")) {
            write(words);
        } else {
            read(words[1], new TopicPartition(words[2], 0));
        }
    }

    private static void write(String[] words) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", words[1], "compression.type", words[5], "linger.ms", words[6],
                "batch.size", words[7]);
        int count = Integer.parseInt(words[3]);
        var trace = new StringBuilder();
        var random = new Random(122);
        while (trace.length() < Integer.parseInt(words[4])) {
            trace.append(" at com.example.shop.Service%d.handle(Service.java:%d)".formatted(random.nextInt(20), random.nextInt(40)));
        }
        var serializer = new ByteArraySerializer();
        try (var producer = new KafkaProducer<>(settings, serializer, serializer)) {
            for (int id = 0; id < count; id++) {
                String level = id % NEEDLE_INTERVAL == 7 ? "needle-" + id + "-" : "ERROR";
                byte[] value = encode(words[8], Integer.parseInt(words[9]), id, level, trace.toString());
                producer.send(new ProducerRecord<>(words[2], 0, bytes("k" + id), value), (written, error) -> {
                    if (error != null) {
                        error.printStackTrace();
                        Runtime.getRuntime().halt(1);
                    }
                });
            }
        }
    }

    private static byte[] encode(String format, int schemaId, int id, String level, String trace) {
        if (format.equals("json")) {
            return bytes("{\"id\":" + id + ",\"level\":\"" + level + "\",\"trace\":\"" + trace + "\"}");
        }
        var out = new ByteArrayOutputStream();
        out.writeBytes(ByteBuffer.allocate(5).put((byte) 0).putInt(schemaId).array());
        boolean isAvro = format.equals("avro");
        // Avro doubles each number. Protobuf has the index of the message, and a tag before each field.
        int factor = isAvro ? 2 : 1;
        out.writeBytes(isAvro ? new byte[0] : new byte[] {0, 8});
        varint(out, id * factor);
        int tag = 0x12;
        for (String text : List.of(level, trace)) {
            out.writeBytes(isAvro ? new byte[0] : new byte[] {(byte) tag});
            varint(out, text.length() * factor);
            out.writeBytes(bytes(text));
            tag += 8;
        }
        return out.toByteArray();
    }

    private static void varint(ByteArrayOutputStream out, int number) {
        for (; number >= 0x80; number >>= 7) {
            out.write(number | 0x80);
        }
        out.write(number);
    }

    private static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    private static void read(String servers, TopicPartition partition) {
        Map<String, Object> settings = Map.of("bootstrap.servers", servers, "isolation.level", "read_committed",
                "auto.offset.reset", "earliest");
        var deserializer = new ByteArrayDeserializer();
        try (var consumer = new KafkaConsumer<>(settings, deserializer, deserializer);
                var out = new PrintStream(new BufferedOutputStream(System.out))) {
            consumer.assign(List.of(partition));
            long end = consumer.endOffsets(List.of(partition)).get(partition);
            while (consumer.position(partition) < end) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    var checksum = new CRC32();
                    checksum.update(record.value());
                    out.println(checksum.getValue());
                }
            }
        }
    }
}
