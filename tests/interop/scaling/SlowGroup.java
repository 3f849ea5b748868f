import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageQueue;

/**
 * A group of slow push consumers and a producer, controlled by lines on standard input.
 *
 * <p>Arguments: NAMESRV TOPIC GROUP CLIENT_REBALANCE WORK_MS POLL_MS. Each consumer has one thread
 * that sleeps WORK_MS per message. The commands are "join", "leave INDEX", "produce PER_SECOND"
 * (0 stops) and "state". Each is answered with the state as one line of JSON.
 */
public class SlowGroup {
    /** Batches keep the producer at its rate when the disk or the machine is slow. */
    static final int BATCH = 20;

    static String namesrv;
    static String topic;
    static String group;
    static boolean clientRebalance;
    static int workMs;
    static int pollMs;

    static final List<Member> members = new ArrayList<>();
    static final Set<String> consumed = ConcurrentHashMap.newKeySet();
    static final AtomicInteger sent = new AtomicInteger();
    static ScheduledExecutorService sender;
    static DefaultMQProducer producer;
    static int joined;

    static class Member {
        final DefaultMQPushConsumer consumer =
            TestClients.patient(new DefaultMQPushConsumer(group));
        final AtomicInteger received = new AtomicInteger();

        Member() throws Exception {
            consumer.setNamesrvAddr(namesrv);
            consumer.setInstanceName("consumer-" + joined++);
            consumer.setPollNameServerInterval(pollMs);
            consumer.setClientRebalance(clientRebalance);
            consumer.setConsumeThreadMin(1);
            consumer.setConsumeThreadMax(1);
            consumer.subscribe(topic, "*");
            consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
                try {
                    Thread.sleep(workMs);
                } catch (InterruptedException e) {
                    return ConsumeConcurrentlyStatus.RECONSUME_LATER;
                }
                messages.forEach(message -> consumed.add(new String(message.getBody())));
                received.addAndGet(messages.size());
                return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
            });
            consumer.start();
        }

        List<String> pulledQueues() {
            List<String> names = new ArrayList<>();
            for (MessageQueue queue : consumer.getDefaultMQPushConsumerImpl().getRebalanceImpl()
                    .getProcessQueueTable().keySet()) {
                if (queue.getTopic().equals(topic)) {
                    names.add("\"" + queue.getBrokerName() + "/" + queue.getQueueId() + "\"");
                }
            }
            return names;
        }
    }

    static void send() {
        List<Message> batch = new ArrayList<>();
        for (int i = 0; i < BATCH; i++) {
            batch.add(new Message(topic, Integer.toString(sent.get() + i).getBytes()));
        }
        try {
            producer.send(batch);
            sent.addAndGet(BATCH);
        } catch (Exception e) {
            System.err.println("send failed and is repeated: " + e);
        }
    }

    static void produce(int perSecond) throws Exception {
        if (producer == null) {
            producer = TestClients.patient(new DefaultMQProducer("producers"));
            producer.setNamesrvAddr(namesrv);
            producer.setPollNameServerInterval(pollMs);
            producer.start();
        } else {
            sender.shutdown();
            sender.awaitTermination(60, TimeUnit.SECONDS);
        }
        sender = Executors.newSingleThreadScheduledExecutor();
        if (perSecond > 0) {
            long periodUs = 1_000_000L * BATCH / perSecond;
            sender.scheduleAtFixedRate(SlowGroup::send, 0, periodUs, TimeUnit.MICROSECONDS);
        }
    }

    static String state() {
        return String.format("{\"sent\":%d,\"consumed\":%d,\"received\":%s,\"queues\":%s}",
            sent.get(), consumed.size(), members.stream().map(m -> m.received).toList(),
            members.stream().map(Member::pulledQueues).toList());
    }

    public static void main(String[] args) throws Exception {
        namesrv = args[0];
        topic = args[1];
        group = args[2];
        clientRebalance = Boolean.parseBoolean(args[3]);
        workMs = Integer.parseInt(args[4]);
        pollMs = Integer.parseInt(args[5]);
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        try {
            for (String line; (line = input.readLine()) != null; ) {
                String[] words = line.split(" ");
                switch (words[0]) {
                    case "join" -> members.add(new Member());
                    case "leave" -> members.remove(Integer.parseInt(words[1])).consumer.shutdown();
                    case "produce" -> produce(Integer.parseInt(words[1]));
                    case "state" -> { }
                    default -> throw new IllegalArgumentException(line);
                }
                System.out.println(state());
            }
        } catch (Exception e) {
            e.printStackTrace();
        }
        Runtime.getRuntime().halt(0);
    }
}
