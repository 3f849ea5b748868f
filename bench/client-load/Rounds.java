import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;

/**
 * Sends rounds of messages through a client library, and times their delivery.
 *
 * <p>Each input line "ADDRESS TOPIC COUNT RATE" starts a round; rate 0 means full speed. When each
 * consumer group has every message, a line of JSON gives the latencies from the intended send times.
 * One JVM serves all brokers, so that they have an equally warm client.
 *
 * <p>The properties "threads" and "groups" count senders and consumer groups. With the properties
 * "user" and "password", clients log in and use TLS.
 */
abstract class Rounds {
    static final int GROUPS = Integer.getInteger("groups");
    static final String USER = System.getProperty("user"), PASSWORD = System.getProperty("password");
    static final CompletableFuture<Void> SENT = CompletableFuture.completedFuture(null);
    private static final int THREADS = Integer.getInteger("threads"), BODY_BYTES = 1024, TIMEOUT_S = 90;
    private static final long PROBE_ID = 0;
    private static final ExecutorService SENDERS = Executors.newFixedThreadPool(THREADS);

    interface Factory {
        Rounds connect(String address, String topic) throws Exception;
    }

    private record Round(long id, long[] ackNs, AtomicLongArray deliveryNs, CountDownLatch missing) {}

    private final Map<Integer, Boolean> startedGroups = new ConcurrentHashMap<>();
    private volatile Round round;

    /** A synchronous client returns SENT. */
    abstract CompletableFuture<Void> send(String key, byte[] body) throws Exception;

    final void receive(int group, ByteBuffer body) {
        Round current = round;
        long id = body.getLong(), latencyNs = System.nanoTime() - body.getLong();
        int slot = body.getInt() * GROUPS + group;
        if (id == PROBE_ID) {
            startedGroups.put(group, true);
        } else if (id == current.id && current.deliveryNs.compareAndSet(slot, 0, latencyNs)) {
            current.missing.countDown();
        }
    }

    /** A new group may start at the end of its queues. A cold broker may fail the first sends. */
    private void awaitConsumers() throws InterruptedException {
        long endNs = System.nanoTime() + TimeUnit.SECONDS.toNanos(TIMEOUT_S);
        while (startedGroups.size() < GROUPS) {
            if (System.nanoTime() > endNs) {
                throw new IllegalStateException("a consumer group gets no message");
            }
            try {
                send("probe", new byte[BODY_BYTES]).get();
            } catch (Exception e) {
                System.err.println("a probe has failed: " + e);
            }
            Thread.sleep(100);
        }
        Thread.sleep(1000); // For the consumers' other queues.
    }

    private Void sendShare(int thread, long startNs, int rate) throws Exception {
        long[] ackNs = round.ackNs;
        List<Future<Void>> sends = new ArrayList<>();
        for (int n = thread; n < ackNs.length; n += THREADS) {
            long dueNs = rate == 0 ? System.nanoTime() : startNs + n * 1_000_000_000L / rate;
            while (System.nanoTime() < dueNs) {
                LockSupport.parkNanos(dueNs - System.nanoTime());
            }
            byte[] body = new byte[BODY_BYTES];
            ByteBuffer.wrap(body).putLong(round.id).putLong(dueNs).putInt(n);
            int slot = n;
            sends.add(send(round.id + "-" + n, body).thenRun(() -> ackNs[slot] = System.nanoTime() - dueNs));
        }
        for (Future<Void> sent : sends) {
            sent.get(TIMEOUT_S, TimeUnit.SECONDS);
        }
        return null;
    }

    private static String percentiles(String name, long[] ns) {
        Arrays.sort(ns);
        return String.format("\"%s_p50_us\":%s,\"%s_p99_us\":%s",
                name, ns[ns.length / 2] / 1000, name, ns[ns.length * 99 / 100] / 1000);
    }

    private String run(int count, int rate) throws Exception {
        int deliveries = count * GROUPS;
        long startNs = System.nanoTime();
        round = new Round(
                startNs, new long[count], new AtomicLongArray(deliveries), new CountDownLatch(deliveries));
        List<Future<Void>> shares = new ArrayList<>();
        IntStream.range(0, THREADS).forEach(n -> shares.add(SENDERS.submit(() -> sendShare(n, startNs, rate))));
        for (Future<Void> share : shares) {
            share.get();
        }
        if (!round.missing.await(TIMEOUT_S, TimeUnit.SECONDS)) {
            throw new IllegalStateException(round.missing.getCount() + " deliveries are missing");
        }
        long[] deliveryNs = IntStream.range(0, deliveries).mapToLong(round.deliveryNs::get).toArray();
        return "{" + percentiles("ack", round.ackNs) + "," + percentiles("e2e", deliveryNs) + "}";
    }

    static void serve(Factory factory) {
        Map<String, Rounds> clients = new HashMap<>();
        try (Scanner input = new Scanner(System.in)) {
            while (input.hasNext()) {
                String address = input.next(), topic = input.next(), key = address + " " + topic;
                if (!clients.containsKey(key)) {
                    clients.put(key, factory.connect(address, topic));
                    clients.get(key).awaitConsumers();
                }
                System.out.println(clients.get(key).run(input.nextInt(), input.nextInt()));
            }
        } catch (Throwable e) {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
        Runtime.getRuntime().halt(0);
    }
}
