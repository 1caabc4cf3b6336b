import java.io.FileReader;
import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule;
import org.apache.kafka.common.serialization.StringSerializer;

/** Usage: Ticks BROKERS PROPERTIES COUNT. Sends ten records a second, and prints its counts of authentications. */
public class Ticks {
    public static void main(String[] arguments) throws Exception {
        var config = new Properties();
        try (var file = new FileReader(arguments[1])) {
            config.load(file);
        }
        config.put("bootstrap.servers", arguments[0]);
        config.put("sasl.jaas.config", OAuthBearerLoginModule.class.getName() + " required;");
        config.put("sasl.login.callback.handler.class", OAuthBearerLoginCallbackHandler.class);
        // The tokens last only seconds, so the default of 80% would leave little time to get the next one.
        config.put("sasl.login.refresh.window.factor", "0.5");
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            for (int tick = 0; tick < Integer.parseInt(arguments[2]); tick++) {
                producer.send(new ProducerRecord<>("ticks", "key-" + tick, "" + tick)).get();
                Thread.sleep(100);
            }
            producer.metrics().forEach((name, metric) -> {
                if (name.name().endsWith("authentication-total")) {
                    System.out.println(name.name() + " " + ((Number) metric.metricValue()).longValue());
                }
            });
        }
    }
}
