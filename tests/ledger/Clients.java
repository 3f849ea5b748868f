import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.locks.LockSupport;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.StaticSessionCredentialsProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.apis.producer.Producer;
import org.apache.rocketmq.client.apis.producer.TransactionResolution;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.client.producer.selector.SelectMessageQueueByHash;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/** The official Java remoting client and gRPC SDK. clients.py describes the commands. */
public final class Clients {
    private static final int DELAY_MS = 3000;
    private static final ClientServiceProvider SDK = ClientServiceProvider.loadService();
    private static final Map<String, TransactionMQProducer> PRODUCERS = new ConcurrentHashMap<>();
    private static final Map<String, Producer> GRPC_PRODUCERS = new ConcurrentHashMap<>();
    private static final Set<String> FAILED_ONCE = ConcurrentHashMap.newKeySet();
    private static final Message REUSED = new Message();
    private static volatile boolean cured;
    private static String nameServers;
    private static String endpoint;

    private record Send(String kind, String topic, String tag, String key, String body) {}

    private record Reader(String name, String kind, String group, String topic, String tag,
                          String fails) {
        boolean consume(String body) {
            if (fails.contains(fate(body))
                && (fate(body).equals("poison") ? !cured : FAILED_ONCE.add(name + body))) {
                return false;
            }
            System.out.println("consumed\t" + name + "\t" + body);
            return true;
        }

        boolean consume(MessageExt message) {
            String body = text(message);
            if (!fate(body).equals("returned") || !FAILED_ONCE.add(name + body)) {
                return consume(body);
            }
            try {
                return PRODUCERS.get("named").send(message).getSendStatus() == SendStatus.SEND_OK;
            } catch (Exception e) {
                return false;
            }
        }

        ConsumeResult listen(MessageView view) {
            return consume(text(view)) ? ConsumeResult.SUCCESS : ConsumeResult.FAILURE;
        }
    }

    private static final class Outcomes implements TransactionListener {
        @Override
        public LocalTransactionState executeLocalTransaction(Message message, Object unused) {
            return fate(text(message)).equals("check") ? LocalTransactionState.UNKNOW : of(message);
        }

        @Override
        public LocalTransactionState checkLocalTransaction(MessageExt message) {
            return of(message);
        }

        private static LocalTransactionState of(Message message) {
            return fate(text(message)).equals("rollback") ? LocalTransactionState.ROLLBACK_MESSAGE
                : LocalTransactionState.COMMIT_MESSAGE;
        }
    }

    private static String fate(String body) {
        return body.split(" ")[1];
    }

    private static String text(Message message) {
        return new String(message.getBody(), UTF_8);
    }

    private static String text(MessageView view) {
        return UTF_8.decode(view.getBody()).toString();
    }

    private static AclClientRPCHook signer(String user) {
        return new AclClientRPCHook(new SessionCredentials(user, user + "-secret"));
    }

    private static void configure(ClientConfig client) {
        client.setNamesrvAddr(nameServers);
        client.setUseTLS(true);
        client.setPollNameServerInterval(2000);
        client.setHeartbeatBrokerInterval(3000);
    }

    private static ClientConfiguration grpcConfiguration(String user) {
        return ClientConfiguration.newBuilder().setEndpoints(endpoint)
            .setCredentialProvider(new StaticSessionCredentialsProvider(user, user + "-secret"))
            .setRequestTimeout(Duration.ofSeconds(10)).build();
    }

    private static void sendRemoting(Send s) throws Exception {
        var producer = PRODUCERS.get(s.kind);
        if (producer == null) {
            producer = new TransactionMQProducer(s.kind, signer("to-" + s.topic));
            configure(producer);
            producer.batchMaxDelayMs(30_000); // Or two idle threads wake up every 5 ms.
            producer.setTransactionListener(new Outcomes());
            producer.start();
            PRODUCERS.put(s.kind, producer);
        }
        var message = new Message(s.topic, s.tag, s.body.getBytes(UTF_8));
        if (s.kind.equals("level")) {
            message.setDelayTimeLevel(1);
        } else if (s.kind.equals("timer")) {
            message.setDelayTimeMs(DELAY_MS);
        } else if (s.kind.equals("named")) {
            message.putUserProperty("DEDUP_ID", s.body.split(" ")[0]);
        } else if (s.kind.equals("reused")) {
            REUSED.setTopic(s.topic);
            REUSED.setBody(message.getBody());
            message = REUSED;
        }
        SendResult result = switch (s.kind) {
            case "batch" -> producer.send(List.of(message));
            case "fifo", "static" -> producer.send(message, new SelectMessageQueueByHash(), s.key);
            case "transaction" -> producer.sendMessageInTransaction(message, null);
            default -> producer.send(message);
        };
        if (result.getSendStatus() != SendStatus.SEND_OK) {
            throw new IllegalStateException(result.toString());
        }
    }

    private static void sendGrpc(Send s) throws Exception {
        var producer = GRPC_PRODUCERS.get(s.kind);
        if (producer == null) {
            producer = SDK.newProducerBuilder().setTopics(s.topic)
                .setClientConfiguration(grpcConfiguration("to-" + s.topic))
                .setTransactionChecker(view -> fate(text(view)).equals("rollback")
                    ? TransactionResolution.ROLLBACK : TransactionResolution.COMMIT)
                .build();
            GRPC_PRODUCERS.put(s.kind, producer);
        }
        var builder = SDK.newMessageBuilder().setTopic(s.topic).setTag(s.tag)
            .setBody(s.body.getBytes(UTF_8));
        switch (s.kind) {
            case "grpc_fifo" -> builder.setMessageGroup(s.key);
            case "grpc_timer" -> builder.setDeliveryTimestamp(System.currentTimeMillis() + DELAY_MS);
            case "grpc_lite" -> builder.setLiteTopic(s.key);
            case "grpc_priority" -> builder.setPriority(s.tag.equals("a") ? 0 : 1);
            default -> { }
        }
        if (!s.kind.equals("grpc_transaction")) {
            producer.send(builder.build());
            return;
        }
        var transaction = producer.beginTransaction();
        producer.send(builder.build(), transaction);
        if (fate(s.body).equals("rollback")) {
            transaction.rollback();
        } else if (fate(s.body).equals("plain")) {
            transaction.commit();
        }
    }

    private static void repeat(Callable<?> step) {
        new Thread(() -> {
            while (true) {
                try {
                    step.call();
                } catch (Exception e) {
                    System.err.println(e);
                    LockSupport.parkNanos(300_000_000);
                }
            }
        }).start();
    }

    private static void startPush(Reader r) throws Exception {
        var consumer = new DefaultMQPushConsumer(r.group, signer(r.group));
        configure(consumer);
        consumer.setConsumeThreadMin(2);
        consumer.setMaxReconsumeTimes(r.fails.contains("poison") ? 2 : 100);
        consumer.setSuspendCurrentQueueTimeMillis(50);
        consumer.subscribe(r.topic, r.tag);
        if (r.kind.equals("orderly")) {
            consumer.registerMessageListener((MessageListenerOrderly) (batch, context) ->
                r.consume(text(batch.get(0))) ? ConsumeOrderlyStatus.SUCCESS
                    : ConsumeOrderlyStatus.SUSPEND_CURRENT_QUEUE_A_MOMENT);
        } else {
            consumer.registerMessageListener((MessageListenerConcurrently) (batch, context) ->
                r.consume(batch.get(0)) ? ConsumeConcurrentlyStatus.CONSUME_SUCCESS
                    : ConsumeConcurrentlyStatus.RECONSUME_LATER);
        }
        consumer.start();
    }

    private static void startPull(Reader r) throws Exception {
        var consumer = new DefaultLitePullConsumer(r.group, signer(r.group));
        configure(consumer);
        consumer.subscribe(r.topic, r.tag);
        consumer.start();
        repeat(() -> {
            consumer.poll(500).forEach(message -> r.consume(text(message)));
            return null;
        });
    }

    private static void startSimple(Reader r) throws Exception {
        var consumer = SDK.newSimpleConsumerBuilder().setConsumerGroup(r.group)
            .setClientConfiguration(grpcConfiguration(r.group))
            .setSubscriptionExpressions(Map.of(r.topic, new FilterExpression(r.tag)))
            .setAwaitDuration(Duration.ofSeconds(5)).build();
        repeat(() -> {
            for (MessageView view : consumer.receive(32, Duration.ofSeconds(10))) {
                if (r.consume(text(view))) {
                    consumer.ackAsync(view);
                }
            }
            return null;
        });
    }

    private static void startLite(Reader r) throws Exception {
        var consumer = SDK.newLitePushConsumerBuilder().setConsumerGroup(r.group)
            .setClientConfiguration(grpcConfiguration(r.group)).bindTopic(r.topic)
            .setMessageListener(r::listen).build();
        for (int key = 0; key < 3; key++) {
            consumer.subscribeLite("java-grpc_lite-" + key);
        }
    }

    private static void start(Reader r) throws Exception {
        switch (r.kind) {
            case "push", "orderly" -> startPush(r);
            case "pull" -> startPull(r);
            case "grpc_simple" -> startSimple(r);
            case "grpc_lite" -> startLite(r);
            case "grpc_push" -> SDK.newPushConsumerBuilder().setConsumerGroup(r.group)
                .setClientConfiguration(grpcConfiguration(r.group)).setConsumptionThreadCount(2)
                .setSubscriptionExpressions(Map.of(r.topic, new FilterExpression(r.tag)))
                .setMessageListener(r::listen).build();
            default -> throw new IllegalArgumentException(r.kind);
        }
    }

    private static void execute(String[] f) {
        try {
            if (f[0].equals("cure")) {
                cured = true;
            } else if (f[0].equals("start")) {
                start(new Reader(f[1], f[2], f[3], f[4], f[5], f[6]));
            } else if (f[2].startsWith("grpc")) {
                sendGrpc(new Send(f[2], f[3], f[4], f[5], f[6]));
            } else {
                sendRemoting(new Send(f[2], f[3], f[4], f[5], f[6]));
            }
            System.out.println("done\t" + f[1]);
        } catch (Throwable e) {
            String reason = (e + ": " + e.getCause()).replaceAll("\\s", " ");
            System.out.println("error\t" + f[1] + "\t" + reason);
        }
    }

    public static void main(String[] args) {
        nameServers = args[0];
        endpoint = args[1];
        var threads = Executors.newCachedThreadPool();
        new BufferedReader(new InputStreamReader(System.in, UTF_8)).lines()
            .forEach(line -> threads.execute(() -> execute(line.split("\t"))));
        Runtime.getRuntime().halt(0);
    }
}
