import static org.apache.kafka.clients.consumer.AcknowledgeType.ACCEPT;
import static org.apache.kafka.clients.consumer.AcknowledgeType.RELEASE;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.FutureTask;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.ProducerRecord;

/**
 * Share consumers whose downstream fails, with Ottla's own group settings: backoff, circuit breaker and order by key.
 * Times are only checked from below, which holds on a busy machine too.
 */
final class OutageCases {
    private static final int RECORDS = 200;
    private static final int KEYS = 10;

    private OutageCases() {}

    static void addTo(Map<String, Case> cases) {
        cases.put("ottla_backoff_grows_and_holds_up_no_other_record", OutageCases::backoff);
        cases.put("ottla_breaker_slows_deliveries_until_one_succeeds", OutageCases::breaker);
        cases.put("ottla_order_by_key_holds_up_only_the_failing_key", OutageCases::orderByKey);
    }

    private static long nowMs() {
        return System.nanoTime() / 1_000_000;
    }

    private static void backoff(Lab lab) throws Exception {
        try (ShareQueue queue = new ShareQueue(lab, Map.of("ottla.share.backoff.ms", "250"))) {
            queue.send(RECORDS);
            List<Long> failures = new ArrayList<>();
            List<Long> successes = new ArrayList<>();
            ShareQueue.work(queue.worker(50), record -> {
                (record.offset() == 0 ? failures : successes).add(nowMs());
                return record.offset() == 0 ? RELEASE : ACCEPT;
            }, () -> failures.size() == 5);
            queue.awaitLag(0);
            List<Long> pauses = new ArrayList<>();
            for (int number = 0; number < 4; number++) {
                pauses.add(failures.get(number + 1) - failures.get(number));
                Lab.holds(pauses.get(number) >= (200 << number) - 2, "the pauses double: " + pauses);
            }
            Lab.equal(List.of(RECORDS - 1, 1L), List.of(successes.size(), queue.letterCount()), "accepted and dead");
            Lab.note("backoff of 250 ms: a failing record came back after %s ms and then was a dead letter; "
                    + "the %d behind it were done after %d ms",
                    pauses, successes.size(), successes.get(RECORDS - 2) - failures.get(0));
        }
    }

    private static void breaker(Lab lab) throws Exception {
        long unprotectedMs = outageWithoutBreaker(lab);
        Map<String, String> configs = Map.of(
                "share.delivery.count.limit", "3",
                "ottla.share.breaker.percent", "50",
                "ottla.share.breaker.open.ms", "400");
        try (ShareQueue queue = new ShareQueue(lab, configs)) {
            queue.send(RECORDS);
            var worker = queue.worker(10);
            List<Long> failures = new ArrayList<>();
            // It opens at the 25th failure; that poll has up to nine more.
            int opened = 25 + 9 + 1;
            failUntil(worker, failures, opened);
            long letters = queue.letterCount();
            int trials = 8;
            failUntil(worker, failures, opened + trials);
            long trickleMs = failures.get(opened + trials - 1) - failures.get(opened - 1);
            Lab.holds(trickleMs >= (trials - 1) * 400, trials + " deliveries in " + trickleMs + " ms are a trickle");
            Lab.equal(letters, queue.letterCount(), "letters after the trials");
            Lab.holds(letters < 10, letters + " letters are few");
            long recovered = nowMs();
            List<Long> accepted = new ArrayList<>();
            ShareQueue.work(worker, record -> {
                accepted.add(record.offset());
                return ACCEPT;
            }, () -> accepted.size() + letters == RECORDS);
            long recoveryMs = nowMs() - recovered;
            queue.awaitLag(0);
            Lab.note("outage without breaker: all %d records were dead letters after %d ms; "
                    + "with it: %d dead letters before it opened, then %d deliveries in %d ms and no more letters; "
                    + "the other %d were accepted %d ms after the outage",
                    RECORDS, unprotectedMs, letters, trials, trickleMs, accepted.size(), recoveryMs);
        }
    }

    /** Returns how long it takes until all records are given up. */
    private static long outageWithoutBreaker(Lab lab) throws Exception {
        try (ShareQueue queue = new ShareQueue(lab, Map.of("share.delivery.count.limit", "3"))) {
            queue.send(RECORDS);
            List<Long> failures = new ArrayList<>();
            failUntil(queue.worker(10), failures, 3 * RECORDS);
            Lab.eventually("all records are dead letters", () -> queue.letterCount() == RECORDS);
            return nowMs() - failures.get(0);
        }
    }

    private static void failUntil(KafkaShareConsumer<String, String> worker, List<Long> times, int count)
            throws Exception {
        ShareQueue.work(worker, record -> {
            times.add(nowMs());
            return RELEASE;
        }, () -> times.size() >= count);
    }

    private static void orderByKey(Lab lab) throws Exception {
        Map<String, String> configs =
                Map.of("ottla.share.order", "key", "ottla.share.backoff.ms", "100", "share.delivery.count.limit", "10");
        try (ShareQueue queue = new ShareQueue(lab, configs)) {
            List<ProducerRecord<byte[], byte[]>> records = new ArrayList<>();
            for (int number = 0; number < RECORDS; number++) {
                records.add(new ProducerRecord<>(queue.jobs.topic(), Lab.bytes("k" + number % KEYS), Lab.bytes("job")));
            }
            lab.sendRecords(Map.of(), records);
            KeyedDownstream downstream = new KeyedDownstream();
            List<FutureTask<Void>> workers = new ArrayList<>();
            for (int number = 0; number < 3; number++) {
                var worker = queue.worker(3);
                workers.add(new FutureTask<>(() -> {
                    ShareQueue.work(worker, downstream::handle, downstream::isDone);
                    return null;
                }));
                new Thread(workers.get(number)).start();
            }
            for (FutureTask<Void> worker : workers) {
                worker.get();
            }
            queue.awaitLag(0);
            Lab.equal(0L, queue.letterCount(), "letters");
            Lab.note("order by key, 3 workers: one key failed %d times and held its %d later records, "
                    + "while the %d records of %d other keys were accepted in %d ms; all %d were in order",
                    downstream.failures, RECORDS / KEYS - 1, KeyedDownstream.OTHERS, KEYS - 1, downstream.othersMs,
                    RECORDS);
        }
    }

    /** It fails for key k0 until all other records are done, and checks the order. */
    private static final class KeyedDownstream {
        static final int OTHERS = RECORDS - RECORDS / KEYS;

        private final Map<String, Long> next = new HashMap<>();
        private long beganMs;
        private long othersMs;
        private int accepted;
        private int failures;

        synchronized AcknowledgeType handle(ConsumerRecord<String, String> record) {
            beganMs = accepted + failures == 0 ? nowMs() : beganMs;
            long expected = next.getOrDefault(record.key(), record.offset() % KEYS);
            Lab.equal(expected, record.offset(), "the next of " + record.key());
            if (record.key().equals("k0") && accepted < OTHERS) {
                failures += 1;
                return RELEASE;
            }
            next.put(record.key(), record.offset() + KEYS);
            accepted += 1;
            othersMs = accepted == OTHERS ? nowMs() - beganMs : othersMs;
            return ACCEPT;
        }

        synchronized boolean isDone() {
            return accepted == RECORDS;
        }
    }
}
