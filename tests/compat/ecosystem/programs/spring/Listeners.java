import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.kafka.annotation.BackOff;
import org.springframework.kafka.annotation.DltHandler;
import org.springframework.kafka.annotation.EnableKafka;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.annotation.RetryableTopic;
import org.springframework.kafka.config.ConcurrentKafkaListenerContainerFactory;
import org.springframework.kafka.config.ShareKafkaListenerContainerFactory;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.DefaultShareConsumerFactory;
import org.springframework.kafka.core.KafkaAdmin;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.retrytopic.TopicSuffixingStrategy;
import org.springframework.kafka.transaction.KafkaTransactionManager;
import org.springframework.scheduling.TaskScheduler;
import org.springframework.scheduling.concurrent.ThreadPoolTaskScheduler;

/** Usage: Listeners BROKERS. Prints "delivered TOPIC VALUE" for each delivery, and runs until it is killed. */
@Configuration
@EnableKafka
public class Listeners {
    static String brokers;

    public static void main(String[] arguments) {
        brokers = arguments[0];
        try {
            new AnnotationConfigApplicationContext(Listeners.class, Orders.class, Payments.class, Mails.class);
        } catch (RuntimeException error) {
            // The threads of clients that have already started would keep the JVM alive.
            error.printStackTrace();
            System.exit(1);
        }
    }

    /** A flaky order fails once, and a bad order always. */
    static class Orders {
        @RetryableTopic(attempts = "3", backOff = @BackOff(delay = 300, multiplier = 2), kafkaTemplate = "plain",
                numPartitions = "3", topicSuffixingStrategy = TopicSuffixingStrategy.SUFFIX_WITH_INDEX_VALUE)
        @KafkaListener(topics = "orders", groupId = "packers", containerFactory = "consumerProtocol")
        void pack(ConsumerRecord<String, String> order) {
            report(order);
            boolean isFirstAttempt = order.topic().equals("orders");
            if (order.value().startsWith("bad") || (order.value().startsWith("flaky") && isFirstAttempt)) {
                throw new IllegalStateException("planned failure of " + order.value());
            }
        }

        @DltHandler
        void giveUp(ConsumerRecord<String, String> order) {
            report(order);
        }
    }

    /** One payment fails once, after its receipt has reached the broker. */
    static class Payments {
        final KafkaTemplate<String, String> transactional;
        final AtomicBoolean hasFailed = new AtomicBoolean();

        Payments(Listeners beans) {
            transactional = beans.transactional();
        }

        @KafkaListener(topics = "payments", groupId = "cashiers", containerFactory = "inTransactions")
        void book(ConsumerRecord<String, String> payment) {
            transactional.send("receipts", payment.key(), payment.value()).join();
            if (payment.value().equals("payment-5") && !hasFailed.getAndSet(true)) {
                throw new IllegalStateException("planned rollback");
            }
        }
    }

    static class Mails {
        @KafkaListener(topics = "mails", groupId = "mailers", containerFactory = "shared")
        void send(ConsumerRecord<String, String> mail) {
            report(mail);
        }
    }

    static void report(ConsumerRecord<String, String> record) {
        System.out.print("delivered " + record.topic() + " " + record.value() + "\n");
    }

    @Bean
    ConcurrentKafkaListenerContainerFactory<String, String> consumerProtocol() {
        return containers("consumer");
    }

    @Bean
    ConcurrentKafkaListenerContainerFactory<String, String> inTransactions() {
        var factory = containers("classic");
        var manager = new KafkaTransactionManager<>(transactional().getProducerFactory());
        factory.getContainerProperties().setKafkaAwareTransactionManager(manager);
        return factory;
    }

    @Bean
    ShareKafkaListenerContainerFactory<String, String> shared() {
        return new ShareKafkaListenerContainerFactory<>(new DefaultShareConsumerFactory<>(consumerConfig()));
    }

    @Bean
    KafkaTemplate<String, String> plain() {
        return new KafkaTemplate<>(producers());
    }

    @Bean
    KafkaTemplate<String, String> transactional() {
        var producers = producers();
        producers.setTransactionIdPrefix("cashier-");
        return new KafkaTemplate<>(producers);
    }

    /** Creates the retry topics and the dead-letter topic. */
    @Bean
    KafkaAdmin admin() {
        return new KafkaAdmin(Map.of("bootstrap.servers", brokers));
    }

    /** Resumes a retry topic when its delay has passed. */
    @Bean
    TaskScheduler scheduler() {
        return new ThreadPoolTaskScheduler();
    }

    static ConcurrentKafkaListenerContainerFactory<String, String> containers(String protocol) {
        var config = consumerConfig();
        config.putAll(Map.of("group.protocol", protocol, "auto.offset.reset", "earliest"));
        var factory = new ConcurrentKafkaListenerContainerFactory<String, String>();
        factory.setConsumerFactory(new DefaultKafkaConsumerFactory<>(config));
        return factory;
    }

    static Map<String, Object> consumerConfig() {
        return new HashMap<>(Map.of("bootstrap.servers", brokers,
                "key.deserializer", StringDeserializer.class, "value.deserializer", StringDeserializer.class));
    }

    static DefaultKafkaProducerFactory<String, String> producers() {
        return new DefaultKafkaProducerFactory<>(Map.of("bootstrap.servers", brokers,
                "key.serializer", StringSerializer.class, "value.serializer", StringSerializer.class));
    }
}
