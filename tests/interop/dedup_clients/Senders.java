import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageConst;
import org.apache.rocketmq.common.message.MessageExt;

/** The official clients of ../dedup_reuse: NAMESRV ENDPOINT */
public final class Senders {
    private static final class Committer implements TransactionListener {
        public LocalTransactionState executeLocalTransaction(Message message, Object argument) {
            return LocalTransactionState.COMMIT_MESSAGE;
        }

        public LocalTransactionState checkLocalTransaction(MessageExt message) {
            return LocalTransactionState.COMMIT_MESSAGE;
        }
    }

    private static void reuseObjects(TransactionMQProducer producer) throws Exception {
        var door = new Message("Once", null);
        for (String state : "open closed open".split(" ")) {
            door.setBody(state.getBytes());
            producer.send(door);
        }
        var tick = new Message("Once", "tick".getBytes());
        for (int i = 0; i < 200; i++) {
            producer.send(tick);
        }
        var queue = producer.fetchPublishMessageQueues("Once").get(0);
        for (int i = 0; i < 1000; i++) {
            var twice = new Message("Once", "twice".getBytes());
            producer.send(twice, queue);
            producer.send(twice, queue);
        }
        var payment = new Message("Once", "payment".getBytes());
        for (int i = 0; i < 3; i++) {
            producer.sendMessageInTransaction(payment, null);
        }
    }

    private static void sendOnByRemoting(TransactionMQProducer producer) throws Exception {
        var first = new CompletableFuture<MessageExt>();
        var consumer = TestClients.patient(new DefaultMQPushConsumer("remoting"));
        consumer.setNamesrvAddr(producer.getNamesrvAddr());
        consumer.subscribe("Source", "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            first.complete(messages.get(0));
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        consumer.start();
        MessageExt received = first.get();
        System.out.println("remoting receives " + received.getProperties().keySet());
        for (int i = 0; i < 3; i++) {
            var part = new Message("Once", "remoting-part".getBytes());
            received.getProperties().forEach((name, value) -> {
                if (!MessageConst.STRING_HASH_SET.contains(name)) {
                    part.putUserProperty(name, value);
                }
            });
            producer.send(part);
        }
        received.setDelayTimeLevel(1);
        producer.send(received);
    }

    private static void sendOnByGrpc(String endpoint) throws Exception {
        var sdk = ClientServiceProvider.loadService();
        var configuration = ClientConfiguration.newBuilder().setEndpoints(endpoint).enableSsl(false)
            .setRequestTimeout(Duration.ofMinutes(1)).build();
        var producer = sdk.newProducerBuilder().setClientConfiguration(configuration).build();
        var consumer = sdk.newSimpleConsumerBuilder().setClientConfiguration(configuration)
            .setConsumerGroup("grpc").setAwaitDuration(Duration.ofSeconds(20))
            .setSubscriptionExpressions(Map.of("Source", FilterExpression.SUB_ALL)).build();
        var received = consumer.receive(1, Duration.ofMinutes(1)).get(0);
        System.out.println("gRPC receives " + received.getProperties().keySet());
        var builder = sdk.newMessageBuilder().setTopic("Once").setBody("grpc-part".getBytes());
        received.getProperties().forEach(builder::addProperty);
        var part = builder.build();
        for (int i = 0; i < 3; i++) {
            producer.send(part);
        }
    }

    public static void main(String[] arguments) {
        try {
            var producer = TestClients.patient(new TransactionMQProducer("P"));
            producer.setNamesrvAddr(arguments[0]);
            producer.setSendMsgTimeout(60000);
            producer.setTransactionListener(new Committer());
            producer.start();
            sendOnByGrpc(arguments[1]);
            sendOnByRemoting(producer);
            reuseObjects(producer);
            producer.shutdown();
        } catch (Exception e) {
            e.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }
}
