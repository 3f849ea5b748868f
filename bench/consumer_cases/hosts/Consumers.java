import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientException;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;

/** The host of the Java remoting client and the Java gRPC SDK. See ../clients.py. */
public final class Consumers {
    private static final Duration AWAIT = Duration.ofSeconds(20);
    private static final Duration INVISIBLE = Duration.ofSeconds(30);
    private static final Map<String, AutoCloseable> RUNNING = new ConcurrentHashMap<>();
    private static String nameServer;
    private static ClientConfiguration grpc;

    private record Member(String id, String group, List<String> topics, String tags, long workMs) {
        static Member parse(String[] f) {
            return new Member(f[1], f[3], Arrays.asList(f[4].split(",")), f[5],
                Long.parseLong(f[6]));
        }

        void consume(String body) {
            report("began", id, body);
            if (!body.startsWith("probe")) {
                sleep(workMs);
            }
            report("consumed", id, body);
        }

        ConsumeResult consume(MessageView view) {
            consume(StandardCharsets.UTF_8.decode(view.getBody()).toString());
            return ConsumeResult.SUCCESS;
        }

        Map<String, FilterExpression> filters() {
            return topics.stream().collect(Collectors.toMap(t -> t, t -> new FilterExpression(tags)));
        }
    }

    private static void report(String event, String id, String details) {
        System.out.println(event + "\t" + id + "\t" + details);
    }

    private static void sleep(long ms) {
        try {
            Thread.sleep(ms);
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    private static void startRemoting(Member m) throws Exception {
        var consumer = new DefaultMQPushConsumer(m.group);
        consumer.setNamesrvAddr(nameServer);
        for (String topic : m.topics) {
            consumer.subscribe(topic, m.tags);
        }
        consumer.registerMessageListener((MessageListenerConcurrently) (batch, context) -> {
            batch.forEach(one -> m.consume(new String(one.getBody(), StandardCharsets.UTF_8)));
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        consumer.start();
        RUNNING.put(m.id, consumer::shutdown);
    }

    private static void startPush(Member m) throws ClientException {
        RUNNING.put(m.id, ClientServiceProvider.loadService().newPushConsumerBuilder()
            .setClientConfiguration(grpc).setConsumerGroup(m.group)
            .setSubscriptionExpressions(m.filters()).setMessageListener(m::consume).build());
    }

    private static void receiveForever(Member m, SimpleConsumer consumer) {
        while (true) {
            try {
                for (MessageView view : consumer.receive(16, INVISIBLE)) {
                    m.consume(view);
                    consumer.ack(view);
                }
            } catch (ClientException | RuntimeException e) {
                System.err.println(e);
            }
        }
    }

    private static void startSimple(Member m) throws ClientException {
        var consumer = ClientServiceProvider.loadService().newSimpleConsumerBuilder()
            .setClientConfiguration(grpc).setConsumerGroup(m.group)
            .setSubscriptionExpressions(m.filters()).setAwaitDuration(AWAIT).build();
        new Thread(() -> receiveForever(m, consumer)).start();
    }

    private static void obey(String[] fields) {
        String id = fields[1];
        try {
            if (fields[0].equals("stop")) {
                RUNNING.remove(id).close();
                report("stopped", id, "");
                return;
            }
            switch (fields[2]) {
                case "remoting" -> startRemoting(Member.parse(fields));
                case "push" -> startPush(Member.parse(fields));
                case "simple" -> startSimple(Member.parse(fields));
                default -> throw new IllegalArgumentException("unknown kind " + fields[2]);
            }
            report("started", id, "");
        } catch (Throwable e) {
            e.printStackTrace();
            report("error", id, e.toString().replace('\n', ' '));
        }
    }

    public static void main(String[] args) throws Exception {
        nameServer = args[0];
        grpc = ClientConfiguration.newBuilder().setEndpoints(args[1]).enableSsl(false).build();
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = input.readLine()) != null;) {
            String[] fields = line.split("\t");
            new Thread(() -> obey(fields)).start();
        }
        Runtime.getRuntime().halt(0);
    }
}
