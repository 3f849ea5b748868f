import java.util.List;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.remoting.protocol.heartbeat.MessageModel;

/** Runs one official consumer of each kind on topic T, and prints "got GROUP BODY" for each message.
 * Arguments: NAMESRV PROXY START_TIME */
public class RunningConsumers {
    static void print(String group, List<MessageExt> messages) {
        for (MessageExt message : messages)
            System.out.println("got " + group + " " + new String(message.getBody()));
    }

    static DefaultMQPushConsumer push(String group, String address) throws Exception {
        DefaultMQPushConsumer consumer = TestClients.patient(new DefaultMQPushConsumer(group));
        consumer.setNamesrvAddr(address);
        consumer.setInstanceName(group);
        consumer.setPersistConsumerOffsetInterval(200);
        consumer.setHeartbeatBrokerInterval(1000);
        consumer.setConsumeThreadMin(2);
        consumer.subscribe("T", "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            print(group, messages);
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        return consumer;
    }

    public static void main(String[] args) throws Exception {
        push("push", args[0]).start();
        push("proxied", args[1]).start();
        DefaultMQPushConsumer orderly = push("orderly", args[0]);
        orderly.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
            print("orderly", messages);
            return ConsumeOrderlyStatus.SUCCESS;
        });
        orderly.start();
        DefaultMQPushConsumer broadcast = push("broadcast", args[0]);
        broadcast.setMessageModel(MessageModel.BROADCASTING);
        broadcast.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        broadcast.start();
        DefaultMQPushConsumer pop = push("pop", args[0]);
        pop.setClientRebalance(false);
        pop.start();
        DefaultMQPushConsumer timed = push("timed", args[0]);
        timed.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_TIMESTAMP);
        timed.setConsumeTimestamp(args[2]);
        timed.start();
        DefaultLitePullConsumer lite = TestClients.patient(new DefaultLitePullConsumer("lite"));
        lite.setNamesrvAddr(args[0]);
        lite.subscribe("T", "*");
        lite.start();
        while (true) print("lite", lite.poll(200));
    }
}
