import java.time.Duration;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.LinkedBlockingQueue;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/** Runs the official remoting and gRPC clients against the quotas that rate_quotas sets.
 * Arguments: NAMESRV GRPC_ENDPOINT */
public class ThrottledClients {
    static final int COUNT = 30;
    static final byte[] BODY = new byte[1000];

    public static void main(String[] args) {
        try {
            remoting(args[0]);
            grpc(args[1]);
            Runtime.getRuntime().halt(0);
        } catch (Throwable e) {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
    }

    static void check(boolean holds, Object what) {
        if (!holds) throw new AssertionError(what);
    }

    /** Each of the two brokers takes one message before it refuses. */
    static void expectRefusal(Callable<?> send, String code) {
        try {
            for (int i = 0; i < 3; i++) send.call();
        } catch (Exception e) {
            String text = e + " " + e.getCause();
            check(text.contains(code) && text.contains("[QUOTA]topic Tight"), text);
            return;
        }
        check(false, "no send was refused");
    }

    static void remoting(String namesrv) throws Exception {
        var producer = TestClients.patient(new DefaultMQProducer("producers"));
        producer.setNamesrvAddr(namesrv);
        producer.setSendMsgTimeout(30000);
        producer.start();
        expectRefusal(() -> producer.send(new Message("Tight", BODY)), "CODE: 2 ");
        producer.setRetryTimesWhenSendFailed(0);
        for (int i = 0; i < COUNT; i++) producer.send(new Message("Remoting", BODY));

        BlockingQueue<MessageExt> received = new LinkedBlockingQueue<>();
        var consumer = TestClients.patient(new DefaultMQPushConsumer("pullers"));
        consumer.setNamesrvAddr(namesrv);
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.subscribe("Remoting", "*");
        consumer.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
            received.addAll(messages);
            return ConsumeOrderlyStatus.SUCCESS;
        });
        consumer.start();
        Map<String, Long> counts = new ConcurrentHashMap<>();
        for (int i = 0; i < COUNT; i++) {
            MessageExt message = received.take();
            long count = counts.merge(message.getBrokerName(), 1L, Long::sum);
            check(message.getQueueOffset() == count - 1, message);
        }
    }

    static void grpc(String endpoint) throws Exception {
        var provider = ClientServiceProvider.loadService();
        var configuration = ClientConfiguration.newBuilder().setEndpoints(endpoint).enableSsl(false)
            .setRequestTimeout(Duration.ofSeconds(30)).build();
        var producer = provider.newProducerBuilder().setClientConfiguration(configuration).build();
        var consumer = provider.newSimpleConsumerBuilder().setClientConfiguration(configuration)
            .setConsumerGroup("receivers").setAwaitDuration(Duration.ofSeconds(10))
            .setSubscriptionExpressions(Map.of("Grpc", FilterExpression.SUB_ALL)).build();
        var builder = provider.newMessageBuilder().setBody(BODY);
        expectRefusal(() -> producer.send(builder.setTopic("Tight").build()), "42900");
        Set<Object> missing = new HashSet<>();
        for (int i = 0; i < COUNT; i++)
            missing.add(producer.send(builder.setTopic("Grpc").build()).getMessageId());
        while (!missing.isEmpty()) {
            var messages = consumer.receive(32, Duration.ofSeconds(60));
            check(!messages.isEmpty() && messages.size() <= 4, messages);
            for (var message : messages) {
                check(missing.remove(message.getMessageId()), message);
                check(message.getDeliveryAttempt() == 1, message);
                consumer.ack(message);
            }
        }
    }
}
