import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.*;

/** The shop's queries in Kafka Streams. Arguments: the brokers, the grace period in seconds, a state directory. */
public class Shop {
    static final Duration MINUTE = Duration.ofMinutes(1);
    static final Duration HALF_MINUTE = Duration.ofSeconds(30);
    static final DateTimeFormatter CLOCK = DateTimeFormatter.ofPattern("HH:mm:ss").withZone(ZoneOffset.UTC);
    static final Serde<String> TEXT = Serdes.String();
    static final ObjectMapper MAPPER = new ObjectMapper();
    static final Serde<JsonNode> JSON = Serdes.serdeFrom((topic, value) -> write(value), (topic, data) -> read(data));

    public static void main(String[] arguments) {
        var settings = new Properties();
        settings.put("application.id", "shop");
        settings.put("bootstrap.servers", arguments[0]);
        settings.put("state.dir", arguments[2]);
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("commit.interval.ms", 1000);
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.LongSerde.class);
        // Wait for both topics. Otherwise, one could get ahead by more than the grace period while a broker fails.
        settings.put("max.task.idle.ms", Duration.ofHours(1).toMillis());

        var builder = new StreamsBuilder();
        define(builder, Duration.ofSeconds(Long.parseLong(arguments[1])));
        new KafkaStreams(builder.build(), settings).start();
    }

    static void define(StreamsBuilder builder, Duration grace) {
        // Both topics have the customer as their key. Heartbeats have no key.
        var orders = builder.stream("orders", Consumed.with(TEXT, JSON)).filter((key, event) -> key != null);
        var payments = builder.stream("payments", Consumed.with(TEXT, JSON)).filter((key, event) -> key != null);

        publish("filter", orders.filter((customer, order) -> quantity(order) >= 4)
                .map((customer, order) -> KeyValue.pair(id(order), quantity(order))));
        publish("transform", orders.map((customer, order) -> KeyValue.pair(id(order), total(order))));
        publish("aggregate", orders
                .map((customer, order) -> KeyValue.pair(order.get("product").asText(), quantity(order)))
                .groupByKey().reduce(Long::sum).toStream());

        var totals = orders.mapValues(Shop::total);
        var ordered = totals.groupByKey().reduce(Long::sum);
        var paid = payments.mapValues(payment -> payment.get("amount").asLong()).groupByKey().reduce(Long::sum);
        ValueJoiner<Long, Long, Long> owed = (debit, credit) -> orZero(debit) - orZero(credit);
        publish("inner-join", ordered.join(paid, owed).toStream());
        publish("left-join", ordered.leftJoin(paid, owed).toStream());
        publish("outer-join", ordered.outerJoin(paid, owed).toStream());
        publish("windowed-join", orders
                .join(payments, (order, payment) -> id(order).equals(id(payment)) ? payment : null,
                        JoinWindows.ofTimeDifferenceAndGrace(MINUTE, grace), StreamJoined.with(TEXT, JSON, JSON))
                .filter((customer, payment) -> payment != null)
                .map((customer, payment) -> KeyValue.pair(id(payment), payment.get("amount").asLong())));

        var byCustomer = totals.groupByKey();
        var tumbling = TimeWindows.ofSizeAndGrace(MINUTE, grace);
        publish("tumbling-window", byCustomer.windowedBy(tumbling).count().toStream(Shop::label));
        publish("hopping-window", byCustomer.windowedBy(tumbling.advanceBy(HALF_MINUTE)).count().toStream(Shop::label));
        // Keep the windows that end at an order. The others begin one millisecond after an order.
        publish("sliding-window", byCustomer.windowedBy(SlidingWindows.ofTimeDifferenceAndGrace(MINUTE, grace)).count()
                .toStream().filter((key, count) -> key.window().end() % 1000 == 0).selectKey(Shop::label));
        publish("session-window", byCustomer.windowedBy(SessionWindows.ofInactivityGapAndGrace(HALF_MINUTE, grace))
                .count().toStream(Shop::label));
        publish("global-window", totals.groupBy((customer, total) -> "shop").reduce(Long::sum).toStream());
    }

    /** A later record replaces an earlier one with the same key, and a null value deletes it. */
    static void publish(String query, KStream<String, Long> rows) {
        rows.map((row, value) -> KeyValue.pair(query + " " + row, value == null ? null : value.toString()))
                .to("results.kafka-streams", Produced.with(TEXT, TEXT));
    }

    static String label(Windowed<String> key, Long count) {
        return key.key() + " " + clock(key.window().start()) + "-" + clock(key.window().end());
    }

    static String clock(long time) { return CLOCK.format(Instant.ofEpochMilli(time)); }
    static String id(JsonNode event) { return event.get("order_id").asText(); }
    static long quantity(JsonNode order) { return order.get("quantity").asLong(); }
    static long total(JsonNode order) { return quantity(order) * order.get("price").asLong(); }
    static long orZero(Long amount) { return amount == null ? 0 : amount; }
    static byte[] write(JsonNode value) { return value.toString().getBytes(StandardCharsets.UTF_8); }

    static JsonNode read(byte[] data) {
        try {
            return MAPPER.readTree(data);
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }
}
