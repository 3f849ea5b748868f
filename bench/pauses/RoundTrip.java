import java.nio.charset.StandardCharsets;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.message.Message;

/** A client of bench/recovery; clients.py describes its output: RoundTrip NAMESRV TOPIC. */
public final class RoundTrip {
    private static final String USER = System.getenv("ACCESS_KEY");

    private RoundTrip() {}

    private static void configure(ClientConfig client, String address) {
        client.setNamesrvAddr(address);
        client.setUseTLS(USER != null);
        if (System.getenv("TUNED") != null) {
            client.setPollNameServerInterval(1000);
        }
    }

    /** Java 5 fails to start if the name server that it draws is down. */
    private static boolean startConsumer(String address, String topic, AclClientRPCHook hook)
        throws Exception {
        var consumer = new DefaultMQPushConsumer(topic, hook, new AllocateMessageQueueAveragely());
        configure(consumer, address);
        if (System.getenv("TUNED") != null) {
            consumer.setPullTimeDelayMillsWhenException(1000);
            consumer.setPersistConsumerOffsetInterval(1000);
        }
        consumer.subscribe(topic, "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            for (Message message : messages) {
                System.out.println("got " + new String(message.getBody(), StandardCharsets.UTF_8));
            }
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        try {
            consumer.start();
            return true;
        } catch (IllegalStateException e) {
            System.out.println("not started: " + e);
            consumer.shutdown();
            return false;
        }
    }

    public static void main(String[] args) throws Exception {
        String topic = args[1];
        var hook = USER == null
            ? null
            : new AclClientRPCHook(new SessionCredentials(USER, System.getenv("SECRET_KEY")));
        while (!startConsumer(args[0], topic, hook)) {
            Thread.sleep(100);
        }
        var producer = new DefaultMQProducer(topic, hook);
        configure(producer, args[0]);
        producer.start();
        int number = 0;
        while (true) {
            System.out.println("try " + number);
            byte[] body = String.valueOf(number).getBytes(StandardCharsets.UTF_8);
            try {
                if (producer.send(new Message(topic, body)).getSendStatus() == SendStatus.SEND_OK) {
                    System.out.println("sent " + number++);
                }
            } catch (Exception e) {
                System.out.println("failed " + number + ": " + e);
            }
            Thread.sleep(100);
        }
    }
}
