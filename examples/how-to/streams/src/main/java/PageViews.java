import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.UUID;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.MixAll;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.streams.core.RocketMQStream;
import org.apache.rocketmq.streams.core.metadata.StreamConfig;
import org.apache.rocketmq.streams.core.rstream.StreamBuilder;
import org.apache.rocketmq.streams.core.util.Pair;
import org.apache.rocketmq.streams.core.window.Time;
import org.apache.rocketmq.streams.core.window.TimeType;
import org.apache.rocketmq.streams.core.window.WindowBuilder;

/** Counts page views in windows of five seconds with RocketMQ Streams, and checks the counts. */
public class PageViews {
    static final String NAMESRV = System.getenv().getOrDefault("NAMESRV_ADDR", "127.0.0.1:9876");
    static final long WINDOW_MS = 5000;
    static final long LATENESS_MS = 60_000;
    static final long PATIENCE_MS = 120_000;
    static final String RUN_ID = UUID.randomUUID().toString();

    /** The page of the view that closes the windows. */
    static final String LAST_PAGE = "end";

    /** The views of each page in three consecutive windows. No count occurs twice. */
    static final Map<String, List<Integer>> VIEWS = Map.of(
        "home", List.of(40, 25, 10),
        "cart", List.of(7, 12, 3),
        "help", List.of(1, 0, 2));

    static final Deliveries fromSource = new Deliveries();
    static final Deliveries fromShuffle = new Deliveries();

    static RocketMQStream job() {
        StreamBuilder builder = new StreamBuilder("pageViews");
        builder.source("Views", body -> new Pair<Void, String>(null, new String(body, UTF_8)))
            .map(fromSource::record)
            .selectTimestamp(view -> Long.parseLong(view.split(" ")[1]))
            .keyBy(view -> view.split(" ")[0])
            .window(WindowBuilder.tumblingWindow(Time.seconds(5)))
            .map(fromShuffle::record)
            .filter(view -> view.endsWith(RUN_ID))
            .count()
            .sink("ViewCounts", (page, n) -> (page + "=" + n + " " + RUN_ID).getBytes(UTF_8));

        Properties properties = new Properties();
        properties.put(MixAll.NAMESRV_ADDR_PROPERTY, NAMESRV);
        properties.put(StreamConfig.TIME_TYPE, TimeType.EVENT_TIME);
        properties.put(StreamConfig.ALLOW_LATENESS_MILLISECOND, LATENESS_MS);
        // Closing idle windows races with counting, and can lose views.
        properties.put(StreamConfig.IDLE_TIME_TO_FIRE_WINDOW, Integer.MAX_VALUE);
        return new RocketMQStream(builder.build(), properties);
    }

    static String view(String page, long timeMs) {
        return page + " " + timeMs + " " + RUN_ID;
    }

    static Message message(String view) {
        return new Message("Views", view.getBytes(UTF_8));
    }

    static AssertionError failure(String problem, List<String> sent) {
        return new AssertionError(problem
            + "\nreceived from Views: " + fromSource.describe(sent)
            + "\nreceived from the shuffle topic: " + fromShuffle.describe(sent));
    }

    static List<String> poll(DefaultLitePullConsumer counts, long timeoutMs) {
        return counts.poll(timeoutMs).stream().map(m -> new String(m.getBody(), UTF_8)).toList();
    }

    /** Sends a probe through each queue that a view can take. The job's filter drops probes. */
    static List<String> sendProbes(DefaultMQProducer producer) throws Exception {
        List<String> pages = new ArrayList<>(VIEWS.keySet());
        pages.add(LAST_PAGE);
        List<String> sent = new ArrayList<>();
        for (MessageQueue queue : producer.fetchPublishMessageQueues("Views")) {
            for (String page : pages) {
                String probe = view(page, sent.size()) + " probe";
                producer.send(message(probe), queue);
                sent.add(probe);
            }
        }
        return sent;
    }

    /** A new job starts at the end of its topics, and does not tell when it has started. */
    static void awaitJob(DefaultMQProducer producer) throws Exception {
        long deadline = System.currentTimeMillis() + PATIENCE_MS;
        List<String> probes;
        do {
            probes = sendProbes(producer);
            if (fromShuffle.await(probes, 1000)) return;
        } while (System.currentTimeMillis() < deadline);
        throw failure("the job did not receive every probe", probes);
    }

    static List<String> sendViews(DefaultMQProducer producer, long startMs) throws Exception {
        List<String> views = new ArrayList<>();
        for (int window = 0; window < 3; window++) {
            for (String page : VIEWS.keySet()) {
                int count = VIEWS.get(page).get(window);
                for (int i = 0; i < count; i++) {
                    views.add(view(page, startMs + window * WINDOW_MS + i * WINDOW_MS / count));
                }
            }
        }
        for (String view : views) producer.send(message(view));
        return views;
    }

    static List<String> expectedCounts() {
        return VIEWS.keySet().stream()
            .flatMap(page -> VIEWS.get(page).stream().filter(n -> n > 0).map(n -> page + "=" + n))
            .sorted()
            .toList();
    }

    static List<String> readCounts(DefaultLitePullConsumer counts, int wanted) {
        long deadline = System.currentTimeMillis() + PATIENCE_MS;
        List<String> found = new ArrayList<>();
        while (found.size() < wanted && System.currentTimeMillis() < deadline) {
            poll(counts, 1000).stream()
                .filter(count -> count.endsWith(RUN_ID) && !count.startsWith(LAST_PAGE))
                .forEach(count -> found.add(count.split(" ")[0]));
        }
        return found.stream().sorted().toList();
    }

    /** Stopping closes RocksDB at once, so a probe first shows that the worker has left it. */
    static void stop(RocketMQStream job, DefaultMQProducer producer) throws Exception {
        String probe = view(LAST_PAGE, 0) + " last probe";
        producer.send(message(probe));
        if (!fromShuffle.await(List.of(probe), PATIENCE_MS)) {
            throw failure("the job did not receive the last probe", List.of(probe));
        }
        job.stop();
    }

    static void run() throws Exception {
        DefaultMQProducer producer = new DefaultMQProducer("viewers");
        producer.setNamesrvAddr(NAMESRV);
        producer.setSendMsgTimeout(30_000);
        producer.start();
        DefaultLitePullConsumer counts = new DefaultLitePullConsumer("view-counts");
        counts.setNamesrvAddr(NAMESRV);
        counts.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        counts.subscribe("ViewCounts", "*");
        counts.start();

        RocketMQStream job = job();
        job.start();
        awaitJob(producer);
        long startMs = System.currentTimeMillis() / WINDOW_MS * WINDOW_MS;
        List<String> views = sendViews(producer, startMs);
        // The view that closes the windows must not overtake views in other queues.
        if (!fromShuffle.await(views, PATIENCE_MS)) throw failure("views are missing", views);
        producer.send(message(view(LAST_PAGE, startMs + 3 * WINDOW_MS + LATENESS_MS + 1)));
        List<String> expected = expectedCounts();
        List<String> found = readCounts(counts, expected.size());
        if (!found.equals(expected)) throw failure(found + " instead of " + expected, views);
        stop(job, producer);
        counts.shutdown();
        producer.shutdown();
        System.out.println(found);
    }

    /** The clients' threads would keep the process alive after a failure. */
    public static void main(String[] args) {
        try {
            run();
        } catch (Throwable failure) {
            failure.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }
}
