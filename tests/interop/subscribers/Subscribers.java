import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.FilterExpressionType;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.MessageSelector;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.common.message.MessageExt;

/**
 * Runs consumers of the official Java remoting client and of the Java gRPC SDK on command.
 * tests/kit/subscribers.py describes the arguments, the commands and the output.
 */
public final class Subscribers {
    private static final int TIMEOUT_MS = 60_000;
    private static final Map<String, AutoCloseable> RUNNING = new ConcurrentHashMap<>();
    private static String nameServer;
    private static String endpoint;

    private record Member(String id, String kind, String group, String topic, boolean sql,
                          String expression, String mark, int failures, int invisibleMs) {
        static Member parse(String[] f) {
            return new Member(f[1], f[2], f[3], f[4], f[5].equals("SQL92"), f[6], f[7],
                Integer.parseInt(f[8]), Integer.parseInt(f[9]));
        }

        boolean consume(String body, int reconsumeTimes) {
            while (failures < 0 && body.endsWith(mark)) {
                LockSupport.park();
            }
            boolean fails = body.endsWith(mark) && reconsumeTimes < failures;
            report(fails ? "failed" : "consumed", id, body + "\t" + reconsumeTimes);
            return !fails;
        }

        boolean consume(MessageExt m) {
            return consume(new String(m.getBody(), StandardCharsets.UTF_8), m.getReconsumeTimes());
        }

        boolean consume(MessageView m) {
            String body = StandardCharsets.UTF_8.decode(m.getBody()).toString();
            return consume(body, m.getDeliveryAttempt() - 1);
        }

        MessageSelector selector() {
            return sql ? MessageSelector.bySql(expression) : MessageSelector.byTag(expression);
        }

        Map<String, FilterExpression> filters() {
            var type = sql ? FilterExpressionType.SQL92 : FilterExpressionType.TAG;
            return Map.of(topic, new FilterExpression(expression, type));
        }
    }

    private static void report(String event, String id, String details) {
        System.out.println(event + "\t" + id + "\t" + details);
    }

    /** Repeats a step on a thread until the result is closed. */
    private static AutoCloseable repeat(Callable<?> step, AutoCloseable consumer) {
        var stopping = new AtomicBoolean();
        var thread = new Thread(() -> {
            while (!stopping.get()) {
                try {
                    step.call();
                } catch (Exception e) {
                    System.err.println(e);
                    LockSupport.parkNanos(200_000_000);
                }
            }
        });
        thread.start();
        return () -> {
            stopping.set(true);
            thread.join();
            consumer.close();
        };
    }

    /** The client has no setter for these delays, which are in seconds and begin at 10. */
    private static void shortenPopRetryDelays(Object consumer) throws Exception {
        var delays = consumer.getClass().getDeclaredField("popDelayLevel");
        delays.setAccessible(true);
        Arrays.fill((int[]) delays.get(consumer), 2);
    }

    @SuppressWarnings("deprecation")
    private static AutoCloseable startPush(Member m) throws Exception {
        var c = TestClients.patient(new DefaultMQPushConsumer(m.group));
        c.setNamesrvAddr(nameServer);
        c.setInstanceName(m.id);
        c.setPollNameServerInterval(2000); // finds the retry topic sooner
        c.setConsumeThreadMin(2);
        c.setConsumeThreadMax(2);
        c.setMaxReconsumeTimes(1000);
        c.setAwaitTerminationMillisWhenShutdown(TIMEOUT_MS);
        c.setSuspendCurrentQueueTimeMillis(10);
        c.setClientRebalance(m.kind.equals("push") || m.kind.equals("orderly"));
        c.setPopInvisibleTime(m.invisibleMs);
        shortenPopRetryDelays(c.getDefaultMQPushConsumerImpl());
        c.setMessageQueueListener((topic, all, own) -> {
            if (topic.equals(m.topic)) {
                report("queues", m.id, String.valueOf(own.size()));
            }
        });
        c.subscribe(m.topic, m.selector());
        if (m.kind.equals("orderly")) {
            c.registerMessageListener((MessageListenerOrderly) (messages, context) ->
                m.consume(messages.get(0)) ? ConsumeOrderlyStatus.SUCCESS
                    : ConsumeOrderlyStatus.SUSPEND_CURRENT_QUEUE_A_MOMENT);
        } else {
            c.registerMessageListener((MessageListenerConcurrently) (messages, context) ->
                m.consume(messages.get(0)) ? ConsumeConcurrentlyStatus.CONSUME_SUCCESS
                    : ConsumeConcurrentlyStatus.RECONSUME_LATER);
        }
        c.start();
        return c::shutdown;
    }

    private static AutoCloseable startLitePull(Member m) throws Exception {
        var c = TestClients.patient(new DefaultLitePullConsumer(m.group));
        c.setNamesrvAddr(nameServer);
        c.setInstanceName(m.id);
        c.setPullThreadNums(4);
        c.subscribe(m.topic, m.selector());
        c.start();
        return repeat(() -> {
            c.poll(500).forEach(m::consume);
            return null;
        }, c::shutdown);
    }

    private static ClientConfiguration grpcConfiguration() {
        return ClientConfiguration.newBuilder().setEndpoints(endpoint).enableSsl(false)
            .setRequestTimeout(Duration.ofMillis(TIMEOUT_MS / 4)).build();
    }

    private static AutoCloseable startGrpcPush(Member m) throws Exception {
        return ClientServiceProvider.loadService().newPushConsumerBuilder()
            .setClientConfiguration(grpcConfiguration()).setConsumerGroup(m.group)
            .setSubscriptionExpressions(m.filters()).setConsumptionThreadCount(2)
            .setMessageListener(v -> m.consume(v) ? ConsumeResult.SUCCESS : ConsumeResult.FAILURE)
            .build();
    }

    private static AutoCloseable startGrpcSimple(Member m) throws Exception {
        var c = ClientServiceProvider.loadService().newSimpleConsumerBuilder()
            .setClientConfiguration(grpcConfiguration()).setConsumerGroup(m.group)
            .setSubscriptionExpressions(m.filters()).setAwaitDuration(Duration.ofSeconds(5))
            .build();
        return repeat(() -> {
            List<MessageView> views = c.receive(16, Duration.ofMillis(m.invisibleMs));
            for (MessageView view : views) {
                if (m.consume(view)) {
                    c.ack(view);
                } else {
                    c.changeInvisibleDuration(view, Duration.ofSeconds(2));
                }
            }
            return null;
        }, c);
    }

    private static AutoCloseable start(Member m) throws Exception {
        return switch (m.kind) {
            case "push", "orderly", "assigned", "pop" -> startPush(m);
            case "pull" -> startLitePull(m);
            case "grpc_push" -> startGrpcPush(m);
            case "grpc_simple" -> startGrpcSimple(m);
            default -> throw new IllegalArgumentException("unknown kind " + m.kind);
        };
    }

    private static void obey(String[] fields) {
        String id = fields[1];
        try {
            if (fields[0].equals("start")) {
                RUNNING.put(id, start(Member.parse(fields)));
                report("started", id, "");
            } else {
                RUNNING.remove(id).close();
                report("stopped", id, "");
            }
        } catch (Throwable e) {
            e.printStackTrace();
            report("error", id, e.toString().replace('\n', ' '));
        }
    }

    public static void main(String[] args) throws Exception {
        nameServer = args[0];
        endpoint = args[1];
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = input.readLine()) != null;) {
            String[] fields = line.split("\t");
            new Thread(() -> obey(fields)).start();
        }
        Runtime.getRuntime().halt(0);
    }
}
