import static org.apache.kafka.clients.consumer.AcknowledgeType.ACCEPT;
import static org.apache.kafka.clients.consumer.AcknowledgeType.REJECT;
import static org.apache.kafka.clients.consumer.AcknowledgeType.RELEASE;
import static org.apache.kafka.clients.consumer.AcknowledgeType.RENEW;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.errors.InvalidRecordStateException;

/** The share consumer (KIP-932), with renewal (KIP-1222), acquire modes (KIP-1206) and dead letters (KIP-1191). */
final class ShareCases {
    private static final int LOCK_MS = 2000;
    private static final Map<String, String> SHORT_LOCKS = Map.of("share.record.lock.duration.ms", "" + LOCK_MS);

    private ShareCases() {}

    static void addTo(Map<String, Case> cases) {
        cases.put("share_consumer_accepts_implicitly_what_it_has_polled", ShareCases::implicit);
        cases.put("share_consumer_gets_released_records_again", ShareCases::released);
        cases.put("share_consumer_leaves_dead_letters", ShareCases::deadLetters);
        cases.put("share_consumer_loses_a_lock_that_expires", ShareCases::expired);
        cases.put("share_consumer_keeps_a_lock_that_it_renews", ShareCases::renewed);
        cases.put("share_consumer_takes_whole_batches_by_default", ShareCases::wholeBatches);
        cases.put("share_consumers_with_a_record_limit_divide_a_batch", ShareCases::recordLimit);
    }

    /** Offset and delivery count, as in "3#1". */
    private static String delivery(ConsumerRecord<String, String> record) {
        return record.offset() + "#" + record.deliveryCount().orElseThrow();
    }

    private static String deliveries(List<ConsumerRecord<String, String>> records) {
        return String.join(" ", records.stream().map(ShareCases::delivery).toList());
    }

    private static void implicit(Lab lab) throws Exception {
        try (ShareQueue queue = new ShareQueue(lab, Map.of())) {
            var worker = queue.worker(Map.of());
            queue.send(3);
            List<String> values = ShareQueue.take(worker).stream().map(ConsumerRecord::value).toList();
            Lab.equal(List.of("0-", "1-", "2-"), values, "values");
            queue.send(2);
            Lab.equal("3#1 4#1", deliveries(ShareQueue.take(worker)), "the second poll");
            queue.awaitLag(2);
            ShareQueue.commit(worker);
            queue.awaitLag(0);
        }
    }

    private static void released(Lab lab) throws Exception {
        try (ShareQueue queue = new ShareQueue(lab, Map.of())) {
            queue.send(4);
            var worker = queue.worker(ShareQueue.EXPLICIT);
            ShareQueue.take(worker).forEach(it -> worker.acknowledge(it, it.offset() % 2 == 1 ? RELEASE : ACCEPT));
            ShareQueue.commit(worker);
            queue.awaitLag(2);
            var again = ShareQueue.take(worker);
            Lab.equal("1#2 3#2", deliveries(again), "after the release");
            worker.acknowledge(again.get(0));
            worker.close();
            Lab.equal("3#3", deliveries(ShareQueue.take(queue.worker(ShareQueue.EXPLICIT))), "after the close");
        }
    }

    private static void deadLetters(Lab lab) throws Exception {
        Map<String, String> configs =
                Map.of("share.delivery.count.limit", "2", "errors.deadletterqueue.copy.record.enable", "true");
        try (ShareQueue queue = new ShareQueue(lab, configs)) {
            queue.send(4);
            var answers = List.of(ACCEPT, REJECT, RELEASE, ACCEPT);
            ShareQueue.work(queue.worker(10), it -> answers.get((int) it.offset()), () -> queue.letterCount() >= 2);
            queue.awaitLag(0);
            List<String> found = new ArrayList<>();
            for (var letter : lab.read(queue.letters, 2)) {
                Lab.equal(queue.jobs.topic(), header(letter, "topic"), "topic");
                Lab.equal(queue.jobs.topic(), header(letter, "group"), "group");
                String value = new String(letter.value(), StandardCharsets.UTF_8);
                found.add(value + " " + header(letter, "offset") + "#" + header(letter, "delivery.count")
                        + " " + header(letter, "message"));
            }
            found.sort(null);
            Lab.equal(
                    List.of("1- 1#1 Offset rejected by client.",
                            "2- 2#2 Offset delivery count exceeded the threshold."),
                    found,
                    "letters");
        }
    }

    private static String header(ConsumerRecord<byte[], byte[]> letter, String name) {
        return new String(letter.headers().lastHeader("__dlq.errors." + name).value(), StandardCharsets.UTF_8);
    }

    private static void expired(Lab lab) throws Exception {
        try (ShareQueue queue = new ShareQueue(lab, SHORT_LOCKS)) {
            queue.send(1);
            var slow = queue.worker(1);
            var held = ShareQueue.take(slow).get(0);
            Lab.equal(Optional.of(LOCK_MS), slow.acquisitionLockTimeoutMs(), "the time of a lock");
            var other = queue.worker(1);
            var again = ShareQueue.take(other).get(0);
            Lab.equal("0#2", delivery(again), "the other's delivery");
            slow.acknowledge(held, REJECT);
            var failure = slow.commitSync().values().iterator().next();
            Lab.holds(failure.orElse(null) instanceof InvalidRecordStateException, "it is too late: " + failure);
            other.acknowledge(again);
            ShareQueue.commit(other);
            queue.awaitLag(0);
            Lab.equal(0L, queue.letterCount(), "letters");
        }
    }

    private static void renewed(Lab lab) throws Exception {
        try (ShareQueue queue = new ShareQueue(lab, SHORT_LOCKS)) {
            queue.send(1);
            var slow = queue.worker(1);
            var other = queue.worker(1);
            var held = ShareQueue.take(slow).get(0);
            long end = System.nanoTime() + Duration.ofMillis(2 * LOCK_MS).toNanos();
            while (System.nanoTime() < end) {
                slow.acknowledge(held, RENEW);
                ShareQueue.commit(slow);
                Lab.equal(0, other.poll(Duration.ofMillis(200)).count(), "records of the other");
                held = ShareQueue.take(slow).get(0);
                Lab.equal("0#1", delivery(held), "the renewed delivery");
            }
            slow.acknowledge(held);
            ShareQueue.commit(slow);
            queue.awaitLag(0);
        }
    }

    private static void wholeBatches(Lab lab) throws Exception {
        try (ShareQueue queue = new ShareQueue(lab, Map.of())) {
            queue.send(4);
            queue.send(4);
            var worker = queue.worker(Map.of("max.poll.records", 3));
            Lab.equal("0#1 1#1 2#1 3#1", deliveries(ShareQueue.take(worker)), "the first poll");
            Lab.equal("4#1 5#1 6#1 7#1", deliveries(ShareQueue.take(worker)), "the second poll");
        }
    }

    private static void recordLimit(Lab lab) throws Exception {
        try (ShareQueue queue = new ShareQueue(lab, Map.of())) {
            queue.send(8);
            var first = queue.worker(3);
            var held = ShareQueue.take(first);
            Lab.equal("0#1 1#1 2#1", deliveries(held), "the first worker");
            String second = deliveries(ShareQueue.take(queue.worker(2)));
            // If a poll begins just as a response arrives, the client fetches once more and keeps those records.
            if (second.equals("6#1 7#1")) {
                held.forEach(first::acknowledge);
                Lab.equal("3#1 4#1 5#1", deliveries(ShareQueue.take(first)), "the second fetch of the first worker");
            } else {
                Lab.equal("3#1 4#1", second, "the second worker");
            }
        }
    }
}
