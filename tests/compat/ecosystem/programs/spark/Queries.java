import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.streaming.Trigger;

/** Usage: Queries BROKERS START_MS [stream] [batch]. Its files go to the working directory. */
public class Queries {
    public static void main(String[] arguments) throws Exception {
        String brokers = arguments[0];
        try (var spark = SparkSession.builder()
                .master("local[2]")
                .config("spark.ui.enabled", false)
                .config("spark.driver.host", "127.0.0.1")
                .config("spark.log.level", "WARN")
                .getOrCreate()) {
            if (List.of(arguments).contains("stream")) {
                stream(spark, brokers, arguments[1]);
            }
            if (List.of(arguments).contains("batch")) {
                writePayments(brokers);
                batch(spark, brokers);
            }
        }
    }

    static void stream(SparkSession spark, String brokers, String startMs) throws Exception {
        spark.readStream().format("kafka")
                .option("kafka.bootstrap.servers", brokers)
                .option("subscribePattern", "orders-.*")
                .option("startingTimestamp", startMs)
                .option("maxOffsetsPerTrigger", 40)
                .load()
                .selectExpr("key", "concat(topic, '/', cast(value as string)) as value")
                .writeStream().format("kafka")
                .option("kafka.bootstrap.servers", brokers)
                .option("topic", "copies")
                .option("checkpointLocation", "checkpoint")
                .trigger(Trigger.AvailableNow())
                .start()
                .awaitTermination();
    }

    /** Writes 30 transactions of 100 records, and aborts every third, including the last. */
    static void writePayments(String brokers) {
        Map<String, Object> config = Map.of("bootstrap.servers", brokers, "transactional.id", "payments");
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            producer.initTransactions();
            for (int transaction = 0; transaction < 30; transaction++) {
                producer.beginTransaction();
                for (int number = transaction * 100; number < (transaction + 1) * 100; number++) {
                    producer.send(new ProducerRecord<>("payments", "key-" + number, "payment-" + number));
                }
                producer.flush();
                if (transaction % 3 == 2) {
                    producer.abortTransaction();
                } else {
                    producer.commitTransaction();
                }
            }
        }
    }

    static void batch(SparkSession spark, String brokers) {
        spark.read().format("kafka")
                .option("kafka.bootstrap.servers", brokers)
                .option("kafka.isolation.level", "read_committed")
                .option("subscribe", "payments")
                .load()
                .selectExpr("cast(value as string)")
                .write().text("payments");
    }
}
