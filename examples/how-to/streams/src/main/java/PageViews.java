import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.MixAll;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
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
    static final long PATIENCE_MS = 120_000;

    /** The views of each page in three consecutive windows. No count occurs twice. */
    static final Map<String, List<Integer>> VIEWS = Map.of(
        "home", List.of(40, 25, 10),
        "cart", List.of(7, 12, 3),
        "help", List.of(1, 0, 2));

    static RocketMQStream job() {
        StreamBuilder builder = new StreamBuilder("pageViews");
        builder.source("Views", body -> new Pair<Void, String>(null, new String(body, UTF_8)))
            .selectTimestamp(view -> Long.parseLong(view.split(" ")[1]))
            .keyBy(view -> view.split(" ")[0])
            .window(WindowBuilder.tumblingWindow(Time.seconds(5)))
            .count()
            .sink("ViewCounts", (page, count) -> (page + "=" + count).getBytes(UTF_8));

        Properties properties = new Properties();
        properties.put(MixAll.NAMESRV_ADDR_PROPERTY, NAMESRV);
        properties.put(StreamConfig.TIME_TYPE, TimeType.EVENT_TIME);
        properties.put(StreamConfig.ALLOW_LATENESS_MILLISECOND, 60_000);
        return new RocketMQStream(builder.build(), properties);
    }

    static void view(DefaultMQProducer producer, String page, long timeMs) throws Exception {
        producer.send(new Message("Views", (page + " " + timeMs).getBytes(UTF_8)));
    }

    static List<String> poll(DefaultLitePullConsumer counts, long timeoutMs) {
        return counts.poll(timeoutMs).stream().map(m -> new String(m.getBody(), UTF_8)).toList();
    }

    /** A new job starts at the end of its topics, and does not tell when it has started. */
    static void awaitJob(DefaultMQProducer producer, DefaultLitePullConsumer counts)
            throws Exception {
        long deadline = System.currentTimeMillis() + PATIENCE_MS;
        for (long window = 1; System.currentTimeMillis() < deadline; window++) {
            view(producer, "probe", window * WINDOW_MS);
            if (!poll(counts, 1000).isEmpty()) return;
        }
        throw new AssertionError("the job counted nothing");
    }

    /** Streams closes idle windows on a second thread, which must not meet the first views. */
    static void awaitLastProbe(DefaultLitePullConsumer counts) {
        List<String> closed;
        do {
            closed = poll(counts, WINDOW_MS + 2000);
        } while (!closed.isEmpty());
    }

    /** Returns the counts that the job must report. */
    static List<String> sendViews(DefaultMQProducer producer) throws Exception {
        long start = System.currentTimeMillis() / WINDOW_MS * WINDOW_MS;
        List<String> expected = new ArrayList<>();
        for (int window = 0; window < 3; window++) {
            for (String page : VIEWS.keySet()) {
                int count = VIEWS.get(page).get(window);
                for (int i = 0; i < count; i++) {
                    view(producer, page, start + window * WINDOW_MS + i * WINDOW_MS / count);
                }
                if (count > 0) expected.add(page + "=" + count);
            }
        }
        return expected.stream().sorted().toList();
    }

    static List<String> readCounts(DefaultLitePullConsumer counts, int wanted) {
        long deadline = System.currentTimeMillis() + PATIENCE_MS;
        List<String> found = new ArrayList<>();
        while (found.size() < wanted && System.currentTimeMillis() < deadline) {
            poll(counts, 1000).stream().filter(c -> !c.startsWith("probe=")).forEach(found::add);
        }
        return found.stream().sorted().toList();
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
        awaitJob(producer, counts);
        awaitLastProbe(counts);
        List<String> expected = sendViews(producer);
        List<String> found = readCounts(counts, expected.size());
        job.stop();
        counts.shutdown();
        producer.shutdown();
        if (!found.equals(expected)) throw new AssertionError(found + " instead of " + expected);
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
