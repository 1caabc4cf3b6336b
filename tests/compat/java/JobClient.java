import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.FutureTask;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.InvalidUpdateVersionException;

/** A client of delayed records and expected offsets. {@code frameworks/jobs.rs} describes its commands and output. */
public final class JobClient {
    private static final Map<String, Object> PATIENT = Map.of("delivery.timeout.ms", 120_000, "linger.ms", 0);

    private record Version(long offset, long count) {}

    private JobClient() {}

    public static void main(String[] arguments) throws Exception {
        Lab lab = new Lab(arguments[1]);
        switch (arguments[0]) {
            case "schedule" -> schedule(lab, number(arguments[2]), number(arguments[3]), number(arguments[4]));
            case "receive" -> read(lab, "now", arguments[2], record -> {
                String[] words = text(record.value()).split(" ");
                System.out.println("arrived " + words[0] + " " + (System.currentTimeMillis() - number(words[1])));
            });
            case "race" -> race(lab, (int) number(arguments[2]), number(arguments[3]));
            default -> count(lab, number(arguments[2]), number(arguments[3]), number(arguments[4]));
        }
    }

    private static long number(String text) {
        return Long.parseLong(text);
    }

    private static String text(byte[] bytes) {
        return new String(bytes, StandardCharsets.UTF_8);
    }

    private static void schedule(Lab lab, long first, long count, long seconds) throws Exception {
        long start = System.currentTimeMillis();
        try (var producer = lab.producer(PATIENT)) {
            for (long id = first; id < first + count; id++) {
                Thread.sleep(Math.max(0, start + (id - first) * seconds * 1000 / count - System.currentTimeMillis()));
                boolean cancels = id % 11 == 0;
                long delay = (cancels ? 3000 : 0) + ThreadLocalRandom.current().nextLong(5000);
                long due = System.currentTimeMillis() + delay;
                byte[] key = Lab.bytes(Long.toString(id));
                var record = new ProducerRecord<>("later", null, id % 2 == 0 ? due : null, key, Lab.bytes(id + " " + due));
                if (id % 2 == 1) {
                    record.headers().add("ottla-delay-ms", Lab.bytes(Long.toString(delay)));
                }
                producer.send(record, report("scheduled " + id, due));
                if (cancels) {
                    producer.send(new ProducerRecord<>("later", key, null), report("canceled " + id, due));
                }
            }
        }
    }

    private static Callback report(String what, long due) {
        return (metadata, error) -> System.out.println(
                error == null ? what + " " + (System.currentTimeMillis() - due) : "failed " + what + ": " + error);
    }

    /** Returns when each partition has had a record without a key. */
    private static void read(Lab lab, String topic, String isolation, Consumer<ConsumerRecord<byte[], byte[]>> visit) {
        try (var consumer = lab.consumer(Map.of("isolation.level", isolation))) {
            Set<TopicPartition> open = new HashSet<>();
            consumer.partitionsFor(topic).forEach(it -> open.add(new TopicPartition(topic, it.partition())));
            consumer.assign(List.copyOf(open));
            while (!open.isEmpty()) {
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    if (record.key() == null) {
                        open.remove(new TopicPartition(topic, record.partition()));
                    } else {
                        visit.accept(record);
                    }
                }
            }
        }
    }

    private static void count(Lab lab, long writers, long keys, long seconds) throws Exception {
        Map<String, Version> newest = new ConcurrentHashMap<>();
        Thread reader = new Thread(() -> read(lab, "counters", "read_committed",
                record -> newest.put(text(record.key()), new Version(record.offset(), number(text(record.value()))))));
        reader.setDaemon(true);
        reader.start();
        long end = System.currentTimeMillis() + seconds * 1000;
        List<FutureTask<Void>> tasks = new ArrayList<>();
        for (int writer = 0; writer < writers; writer++) {
            tasks.add(new FutureTask<>(() -> write(lab, newest, keys, end)));
            new Thread(tasks.get(writer)).start();
        }
        for (FutureTask<Void> task : tasks) {
            task.get();
        }
    }

    private static void race(Lab lab, int writers, long races) throws Exception {
        Map<Long, Version> newest = new ConcurrentHashMap<>();
        CyclicBarrier start = new CyclicBarrier(writers);
        try (var producer = lab.producer(PATIENT)) {
            List<FutureTask<Void>> tasks = new ArrayList<>();
            for (int writer = 0; writer < writers; writer++) {
                tasks.add(new FutureTask<>(() -> {
                    for (long key = 0; key < races; key++) {
                        start.await();
                        for (int losses = 0; !increment(producer, newest, key); losses++) {
                            Thread.sleep(ThreadLocalRandom.current().nextLong(4L << Math.min(losses, 6)));
                        }
                    }
                    return null;
                }));
                new Thread(tasks.get(writer)).start();
            }
            for (FutureTask<Void> task : tasks) {
                task.get();
            }
        }
    }

    private static boolean increment(Producer<byte[], byte[]> producer, Map<Long, Version> newest, long key) throws Exception {
        Version known = newest.getOrDefault(key, new Version(-1, 0));
        long count = known.count() + 1;
        var record = new ProducerRecord<>("counters", Lab.bytes(Long.toString(key)), Lab.bytes(Long.toString(count)));
        record.headers().add("ottla-expected-key-offset", Lab.bytes(Long.toString(known.offset())));
        try {
            newest.put(key, new Version(producer.send(record).get().offset(), count));
            System.out.println("accepted " + key + " " + count);
            return true;
        } catch (ExecutionException failure) {
            if (!(failure.getCause() instanceof InvalidUpdateVersionException)) {
                throw failure;
            }
            System.out.println("rejected " + key + " " + count);
            return false;
        }
    }

    private static Void write(Lab lab, Map<String, Version> newest, long keys, long end) throws Exception {
        try (var producer = lab.producer(PATIENT)) {
            while (System.currentTimeMillis() < end) {
                String key = Long.toString(ThreadLocalRandom.current().nextLong(keys));
                Version known = newest.getOrDefault(key, new Version(-1, 0));
                var record = new ProducerRecord<>("counters", Lab.bytes(key), Lab.bytes(Long.toString(known.count() + 1)));
                record.headers().add("ottla-expected-key-offset", Lab.bytes(Long.toString(known.offset())));
                try {
                    producer.send(record).get();
                    System.out.println("accepted " + key + " " + (known.count() + 1));
                } catch (ExecutionException failure) {
                    if (!(failure.getCause() instanceof InvalidUpdateVersionException)) {
                        throw failure;
                    }
                    System.out.println("rejected " + key + " " + (known.count() + 1));
                }
                Thread.sleep(10);
            }
        }
        return null;
    }
}
