import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientException;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.StaticSessionCredentialsProvider;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.MessageSelector;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.MessageClientExt;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.remoting.RPCHook;

/**
 * Reads the topic History of the suite "tier" with the official clients, and throws if a message
 * is missing. Arguments: name server, gRPC endpoint, user, password, count, and the time between
 * the two halves. Message i has the key "m" + i, the property n = i, and the tag "even" or "odd".
 */
public class TierClients {
    private static final String TOPIC = "History";
    private static RPCHook hook;
    private static int count;

    private static void check(boolean holds, Object what) {
        if (!holds) throw new AssertionError(what);
    }

    private static void await(String what, Callable<Boolean> isDone) throws Exception {
        long end = System.nanoTime() + Duration.ofSeconds(150).toNanos();
        while (!isDone.call()) {
            check(System.nanoTime() < end, what);
            Thread.sleep(20);
        }
    }

    /** Returns the keys that it has consumed. The first delivery of m1 fails. */
    private static Set<String> push(String group, MessageSelector selector) throws Exception {
        Set<String> keys = ConcurrentHashMap.newKeySet();
        var consumer = TestClients.patient(new DefaultMQPushConsumer(group, hook));
        consumer.setClientRebalance(!group.equals("pop"));
        consumer.setPollNameServerInterval(1000);
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.subscribe(TOPIC, selector);
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            var message = messages.get(0);
            if (message.getKeys().equals("m1") && message.getReconsumeTimes() == 0)
                return ConsumeConcurrentlyStatus.RECONSUME_LATER;
            keys.add(message.getKeys());
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        consumer.start();
        return keys;
    }

    private static void receiveByGrpc(String[] args) throws Exception {
        var configuration = ClientConfiguration.newBuilder().setEndpoints(args[1]).enableSsl(false)
            .setCredentialProvider(new StaticSessionCredentialsProvider(args[2], args[3]))
            .setRequestTimeout(Duration.ofSeconds(30)).build();
        var consumer = ClientServiceProvider.loadService().newSimpleConsumerBuilder()
            .setClientConfiguration(configuration).setConsumerGroup("grpc")
            .setSubscriptionExpressions(Map.of(TOPIC, new FilterExpression("odd")))
            .setAwaitDuration(Duration.ofSeconds(5)).build();
        Set<String> keys = ConcurrentHashMap.newKeySet();
        await("gRPC", () -> {
            try {
                for (var message : consumer.receive(32, Duration.ofSeconds(10))) {
                    check(message.getTag().get().equals("odd"), message);
                    if (message.getKeys().contains("m1") && message.getDeliveryAttempt() == 1) continue;
                    consumer.ack(message);
                    keys.addAll(message.getKeys());
                }
            } catch (ClientException e) {
                System.out.println("gRPC error: " + e.getMessage());
            }
            return keys.size() == count / 2;
        });
    }

    private static void pullFromTime(long middleMs) throws Exception {
        var consumer = TestClients.patient(new DefaultLitePullConsumer("pull", hook));
        var queue = new MessageQueue(TOPIC, "broker-a", 0);
        consumer.assign(List.of(queue));
        // A seek interrupts a running pull, which closes the connection and can lose the seek.
        consumer.pause(List.of(queue));
        consumer.start();
        consumer.seek(queue, consumer.offsetForTimestamp(queue, middleMs));
        consumer.resume(List.of(queue));
        List<String> keys = new ArrayList<>();
        await("pull", () -> {
            consumer.poll(100).forEach(message -> keys.add(message.getKeys()));
            return keys.size() >= count / 2;
        });
        for (int i = 0; i < count / 2; i++) check(keys.get(i).equals("m" + (count / 2 + i)), keys);
    }

    @SuppressWarnings("deprecation")
    private static void query() throws Exception {
        var client = TestClients.patient(new DefaultMQProducer("queries", hook));
        client.start();
        var found = client.queryMessage(TOPIC, "m7", 8, 0, Long.MAX_VALUE).getMessageList();
        check(found.size() == 1 && found.get(0).getQueueOffset() == 7, found);
        String id = ((MessageClientExt) found.get(0)).getOffsetMsgId();
        check(client.viewMessage(TOPIC, id).getKeys().equals("m7"), id);
    }

    public static void main(String[] args) {
        System.setProperty("rocketmq.namesrv.addr", args[0]);
        System.setProperty("rocketmq.client.rebalance.waitInterval", "1000");
        hook = new AclClientRPCHook(new SessionCredentials(args[2], args[3]));
        count = Integer.parseInt(args[4]);
        try {
            var pushed = push("push", MessageSelector.byTag("*"));
            var popped = push("pop", MessageSelector.byTag("*"));
            var selected = push("sql", MessageSelector.bySql("n >= " + (count - 5)));
            receiveByGrpc(args);
            await("push", () -> pushed.size() == count);
            await("pop", () -> popped.size() == count);
            await("sql", () -> selected.size() == 5 && selected.contains("m" + (count - 1)));
            pullFromTime(Long.parseLong(args[5]));
            query();
            System.out.println("all read");
        } catch (Throwable e) {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
        Runtime.getRuntime().halt(0);
    }
}
