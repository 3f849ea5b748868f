import java.nio.ByteBuffer;
import java.util.concurrent.CompletableFuture;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;

/** An ordinary application on the remoting client: synchronous sends with keys, and push consumers. */
public final class Application extends Rounds {
    private static final AclClientRPCHook LOGIN =
            USER == null ? null : new AclClientRPCHook(new SessionCredentials(USER, PASSWORD));

    private final DefaultMQProducer producer = new DefaultMQProducer("application", LOGIN);
    private final String topic;

    private Application(String namesrv, String topic) throws Exception {
        this.topic = topic;
        producer.setNamesrvAddr(namesrv);
        producer.setUseTLS(USER != null);
        producer.setSendMsgTimeout(30000); // The first sends wait for class loading.
        producer.start();
        for (int group = 0; group < GROUPS; group++) {
            startConsumer(namesrv, group);
        }
    }

    private void startConsumer(String namesrv, int group) throws Exception {
        var consumer = new DefaultMQPushConsumer(topic + group, LOGIN, new AllocateMessageQueueAveragely());
        consumer.setNamesrvAddr(namesrv);
        consumer.setUseTLS(USER != null);
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.subscribe(topic, "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            messages.forEach(message -> receive(group, ByteBuffer.wrap(message.getBody())));
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        consumer.start();
    }

    @Override
    CompletableFuture<Void> send(String key, byte[] body) throws Exception {
        SendResult result = producer.send(new Message(topic, "TagA", key, body));
        if (result.getSendStatus() != SendStatus.SEND_OK) {
            throw new IllegalStateException(result.toString());
        }
        return SENT;
    }

    public static void main(String[] args) {
        serve(Application::new);
    }
}
