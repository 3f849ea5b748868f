import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;

/**
 * The official producer and push consumer on one topic, for tests/interop/controller_group.
 * Arguments: the name server and the topic. Each body is a new number.
 *
 * Each line of the input is answered with two lines: the acknowledged and the consumed numbers. The
 * line "stop" first ends the producer, "pause" waits for the send in flight and holds back the next,
 * and "resume" releases it.
 */
public class Traffic {
    static final Set<String> acknowledged = ConcurrentHashMap.newKeySet();
    static final Set<String> consumed = ConcurrentHashMap.newKeySet();
    static final Semaphore turn = new Semaphore(1, true);
    static volatile boolean sending = true;

    static void produce(DefaultMQProducer producer, String topic) {
        for (long number = 0; sending; number++) {
            String value = Long.toString(number);
            turn.acquireUninterruptibly();
            try {
                Thread.sleep(20);
                Message message = new Message(topic, value.getBytes(StandardCharsets.UTF_8));
                if (producer.send(message).getSendStatus() == SendStatus.SEND_OK) {
                    acknowledged.add(value);
                }
            } catch (Exception failure) {
                System.err.println("send " + value + " failed: " + failure.getMessage());
            } finally {
                turn.release();
            }
        }
    }

    static void consume(String namesrv, String topic) throws Exception {
        DefaultMQPushConsumer consumer = new DefaultMQPushConsumer("consumers");
        consumer.setNamesrvAddr(namesrv);
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.setConsumeThreadMin(1);
        consumer.setConsumeThreadMax(1);
        consumer.setPullTimeDelayMillsWhenException(200);
        consumer.subscribe(topic, "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            messages.forEach(m -> consumed.add(new String(m.getBody(), StandardCharsets.UTF_8)));
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        try {
            consumer.start();
        } catch (IllegalStateException slowFirstConnection) {
            slowFirstConnection.printStackTrace();
            consumer.shutdown();
            Thread.sleep(500);
            consume(namesrv, topic);
        }
    }

    public static void main(String[] arguments) throws Exception {
        Thread.currentThread().setUncaughtExceptionHandler((thread, failure) -> {
            failure.printStackTrace();
            System.exit(1);
        });
        DefaultMQProducer producer = new DefaultMQProducer("producers");
        producer.setNamesrvAddr(arguments[0]);
        // The consumer shares the intervals of the first client of the process.
        producer.setPollNameServerInterval(500);
        producer.setHeartbeatBrokerInterval(2000);
        producer.setRetryTimesWhenSendFailed(0);
        producer.start();
        consume(arguments[0], arguments[1]);
        Thread sender = new Thread(() -> produce(producer, arguments[1]));
        sender.start();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null;) {
            if (line.equals("stop")) {
                sending = false;
                sender.join();
            } else if (line.equals("pause")) {
                turn.acquire();
            } else if (line.equals("resume")) {
                turn.release();
            }
            System.out.println("acknowledged " + String.join(" ", acknowledged));
            System.out.println("consumed " + String.join(" ", consumed));
        }
        System.exit(0);
    }
}
