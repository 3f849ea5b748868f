import java.util.Arrays;
import java.util.Random;
import org.apache.rocketmq.client.consumer.DefaultMQPullConsumer;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.common.message.Message;

/** Sends messages with the official client over TLS and reads them back.
 * Arguments: NAMESRV TOPIC */
public class TlsRoundTrip {
    public static void main(String[] args) {
        try {
            run(args[0], args[1]);
            System.out.println("round trip done");
            System.exit(0);
        } catch (Exception e) {
            e.printStackTrace();
            System.exit(1);
        }
    }

    @SuppressWarnings("deprecation")
    static void run(String namesrv, String topic) throws Exception {
        DefaultMQProducer producer = TestClients.patient(new DefaultMQProducer("tls_producers"));
        producer.setNamesrvAddr(namesrv);
        producer.setUseTLS(true);
        producer.setSendMessageWithVIPChannel(true);
        producer.setSendMsgTimeout(30000);
        producer.start();
        DefaultMQPullConsumer consumer =
            TestClients.patient(new DefaultMQPullConsumer("tls_consumers"));
        consumer.setNamesrvAddr(namesrv);
        consumer.setUseTLS(true);
        consumer.start();
        for (int size : new int[] {1, 16384, 3 << 20}) {
            byte[] body = new byte[size];
            new Random(size).nextBytes(body);
            SendResult sent = producer.send(new Message(topic, body));
            byte[] read = consumer
                .pullBlockIfNotFound(sent.getMessageQueue(), "*", sent.getQueueOffset(), 1)
                .getMsgFoundList().get(0).getBody();
            if (!Arrays.equals(body, read))
                throw new IllegalStateException("body of " + size + " differs");
        }
    }
}
