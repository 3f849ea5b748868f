import java.util.concurrent.locks.LockSupport;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;

/** Push consumers of topic T in group G, with three threads each, which print a line per message.
 * Arguments: NAMESRV CONSUMERS MILLISECONDS_PER_MESSAGE */
public class WatchedConsumers {
    public static void main(String[] args) throws Exception {
        for (int i = 0; i < Integer.parseInt(args[1]); i++) {
            DefaultMQPushConsumer consumer = TestClients.patient(new DefaultMQPushConsumer("G"));
            consumer.setNamesrvAddr(args[0]);
            consumer.setInstanceName("c" + i);
            consumer.setConsumeThreadMin(3);
            consumer.subscribe("T", "*");
            consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
                LockSupport.parkNanos(Long.parseLong(args[2]) * 1000000);
                System.out.println("consumed");
                return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
            });
            consumer.start();
        }
    }
}
