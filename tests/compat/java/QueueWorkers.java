import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.InvalidRecordStateException;

/**
 * Share consumers that misbehave and report what they do, in the lines of {@code tests/long/queues/judge.rs}.
 *
 * <p>{@code QueueWorkers HOST:PORT TOPIC GROUP COUNT SEED}, until it is killed.
 */
public final class QueueWorkers {
    /** Longer than a lock lasts. */
    private static final int HANG_MS = 7_000;
    /** Shorter than a lock lasts, and than a broker waits for the share coordinator. */
    private static final long PROMPT_MICROSECONDS = 4_000_000;
    private static final int POLL_RECORDS_MAX = 20;
    /** One record in so many fails with every worker. */
    private static final int POISON_ONE_IN = 499;

    private final Random random;
    private final boolean hasRecordLimit;
    private final Map<String, Object> settings = new HashMap<>();
    /**
     * When the last three polls began that emptied the client's buffer, the oldest first. What comes now was acquired
     * after the oldest: one such poll may have overtaken the thread that reads responses, as after a pause.
     */
    private final Deque<Long> drains = new ArrayDeque<>();

    private QueueWorkers(int number, long seed) {
        random = new Random(seed + number);
        hasRecordLimit = number % 2 == 0;
        settings.put("share.acknowledgement.mode", "explicit");
        settings.put("share.acquire.mode", hasRecordLimit ? "record_limit" : "batch_optimized");
        settings.put("max.poll.records", POLL_RECORDS_MAX);
        settings.put("fetch.max.wait.ms", 500);
    }

    public static void main(String[] arguments) {
        Lab lab = new Lab(arguments[0]);
        for (int number = 0; number < Integer.parseInt(arguments[3]); number++) {
            QueueWorkers worker = new QueueWorkers(number, Long.parseLong(arguments[4]));
            new Thread(() -> worker.run(lab, arguments[1], arguments[2])).start();
        }
    }

    /** A consumer that has failed or quit is replaced, as an application would do. */
    private void run(Lab lab, String topic, String group) {
        while (true) {
            long createdAt = GroupMember.now();
            drains.clear();
            drains.addAll(List.of(createdAt, createdAt, createdAt));
            try (KafkaShareConsumer<String, String> consumer = lab.shareConsumer(group, settings)) {
                consumer.subscribe(List.of(topic));
                while (pollOnce(consumer, createdAt)) {
                    Thread.sleep(random.nextInt(200));
                }
            } catch (KafkaException | IllegalStateException failure) {
                System.out.print("! " + failure + "\n");
            } catch (InterruptedException interrupted) {
                return;
            }
        }
    }

    /** Returns false to quit without an answer. */
    private boolean pollOnce(KafkaShareConsumer<String, String> consumer, long createdAt) throws InterruptedException {
        long acquiredAfter = drains.getFirst();
        long polledAt = GroupMember.now();
        ConsumerRecords<String, String> polled = consumer.poll(Duration.ofMillis(400));
        // With a record limit the client fetches from one broker at a time, and no more than one poll returns.
        if (hasRecordLimit || polled.count() < POLL_RECORDS_MAX) {
            drains.removeFirst();
            drains.addLast(polledAt);
        }
        List<ConsumerRecord<String, String>> records = new ArrayList<>();
        polled.forEach(records::add);
        if (records.isEmpty()) {
            return true;
        }
        report("got", createdAt, records);
        int mood = random.nextInt(200);
        if (mood < 2) {
            report(mood == 0 ? "abandoned" : "overdue", GroupMember.now(), records);
            Thread.sleep(HANG_MS);
            if (mood == 0) {
                return false;
            }
        }
        Map<AcknowledgeType, List<ConsumerRecord<String, String>>> answers =
                records.stream().collect(Collectors.groupingBy(this::answer));
        long since = GroupMember.now();
        report("accepting", since, answers.getOrDefault(AcknowledgeType.ACCEPT, List.of()));
        answers.forEach((type, some) -> some.forEach(record -> consumer.acknowledge(record, type)));
        consumer.commitSync(Duration.ofSeconds(20)).forEach((partition, failure) -> answers.forEach((type, some) -> {
            var answered = some.stream().filter(record -> record.partition() == partition.partition()).toList();
            if (failure.isEmpty()) {
                boolean isPrompt = GroupMember.now() - acquiredAfter < PROMPT_MICROSECONDS;
                report((isPrompt ? "" : "late-") + type, since, answered);
            } else if (type == AcknowledgeType.ACCEPT && failure.get() instanceof InvalidRecordStateException
                    && GroupMember.now() - since < PROMPT_MICROSECONDS) {
                report("refused", since, answered);
            }
        }));
        return true;
    }

    private AcknowledgeType answer(ConsumerRecord<String, String> record) {
        int chance = random.nextInt(100);
        if (record.offset() % POISON_ONE_IN == 0 || chance < 5) {
            return AcknowledgeType.RELEASE;
        }
        return chance == 5 ? AcknowledgeType.REJECT : AcknowledgeType.ACCEPT;
    }

    /** One write, so that the lines of two workers do not mix. */
    private static void report(String what, long since, List<ConsumerRecord<String, String>> records) {
        StringBuilder lines = new StringBuilder();
        long now = GroupMember.now();
        for (ConsumerRecord<String, String> record : records) {
            lines.append("@ " + what + " " + since + " " + now + " " + record.value() + "\n");
        }
        byte[] bytes = Lab.bytes(lines.toString());
        System.out.write(bytes, 0, bytes.length);
    }
}
