import kafka.server.KafkaConfig;
import kafka.server.KafkaRaftServer;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.common.utils.Utils;

/** Runs a node of Kafka for each properties file. They share one JVM, which compiles their code only once. */
public final class KafkaNodes {
    private KafkaNodes() {}

    public static void main(String[] files) throws Exception {
        for (String file : files) {
            KafkaConfig config = KafkaConfig.fromProps(Utils.loadProps(file), false);
            KafkaRaftServer node = new KafkaRaftServer(config, Time.SYSTEM);
            // The start of a node waits for a majority of the others.
            new Thread(node::startup).start();
        }
        Thread.currentThread().join();
    }
}
