import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintWriter;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.StringJoiner;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.rocketmq.client.consumer.DefaultMQPullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.PullResult;
import org.apache.rocketmq.client.consumer.PullStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;

/**
 * Official clients that send and consume every kind of message, for tests/interop/failovers.
 * Arguments: the name servers, and the file for the history, whose format history.go describes.
 *
 * Each line of the input is answered with "state", the acknowledged sends of each topic, and the
 * number of messages that a group has yet to consume. The line "stop" first ends the senders, and
 * "scan" first reads all queues into the history.
 */
public class Clients implements TransactionListener {
    static final List<String> TOPICS = List.of("normal", "fifo", "delayed", "transactional");
    static final Map<String, String> TOPIC_OF_GROUP = Map.of("push", "normal", "pop", "normal",
            "orderly", "fifo", "later", "delayed", "committed", "transactional");
    static final long NANOS_PER_MS = 1_000_000;

    final String namesrv;
    final PrintWriter history;
    final long startNanos = System.nanoTime();
    final TransactionMQProducer producer = new TransactionMQProducer("producers");
    final List<Thread> senders = new ArrayList<>();
    final AtomicLong nextValue = new AtomicLong();
    final Map<String, Long> acknowledged = new ConcurrentHashMap<>();
    final Map<String, LocalTransactionState> decisions = new ConcurrentHashMap<>();
    /** Both sets hold "GROUP VALUE". */
    final Set<String> owed = ConcurrentHashMap.newKeySet();
    final Set<String> consumed = ConcurrentHashMap.newKeySet();
    volatile boolean sending = true;
    boolean recordsConsumption = true;

    Clients(String namesrv, String path) throws Exception {
        this.namesrv = namesrv;
        history = new PrintWriter(path, StandardCharsets.UTF_8);
        producer.setNamesrvAddr(namesrv);
        // All clients of this process share the intervals of the first one.
        producer.setPollNameServerInterval(250);
        producer.setHeartbeatBrokerInterval(1000);
        producer.setPersistConsumerOffsetInterval(1000);
        producer.setSendMsgTimeout(1500);
        producer.setRetryTimesWhenSendFailed(0);
        producer.setTransactionListener(this);
        producer.start();
    }

    long now() {
        return System.nanoTime() - startNanos;
    }

    synchronized void record(Object... words) {
        StringJoiner line = new StringJoiner(" ");
        for (Object word : words) {
            line.add(String.valueOf(word));
        }
        history.println(line);
    }

    static String valueOf(Message message) {
        return new String(message.getBody(), StandardCharsets.UTF_8).trim();
    }

    /** A third each is committed, rolled back, and committed only when the broker checks it. */
    @Override
    public LocalTransactionState executeLocalTransaction(Message message, Object unused) {
        long kind = Long.parseLong(valueOf(message)) % 3;
        LocalTransactionState decision = kind == 0
                ? LocalTransactionState.ROLLBACK_MESSAGE : LocalTransactionState.COMMIT_MESSAGE;
        decisions.put(valueOf(message), decision);
        return kind == 2 ? LocalTransactionState.UNKNOW : decision;
    }

    @Override
    public LocalTransactionState checkLocalTransaction(MessageExt message) {
        return decisions.getOrDefault(valueOf(message), LocalTransactionState.UNKNOW);
    }

    /** Sends a new value once. Returns whether the broker acknowledged it. */
    boolean send(MessageQueue queue) {
        String topic = queue.getTopic();
        long number = nextValue.incrementAndGet();
        String value = Long.toString(number);
        byte[] body = (value + " ".repeat((int) (number % 500))).getBytes(StandardCharsets.UTF_8);
        Message message = new Message(topic, "tag", value, body);
        long call = now();
        long earliest = call;
        if (topic.equals("delayed")) {
            // A timer may fire one slot, a second, early. Level 1 is a second.
            if (number % 2 == 0) {
                message.setDelayTimeMs(3000);
            } else {
                message.setDelayTimeLevel(1);
            }
            earliest += (number % 2 == 0 ? 1900 : 900) * NANOS_PER_MS;
        }
        boolean isTransaction = topic.equals("transactional");
        SendResult result = null;
        try {
            result = isTransaction
                    ? producer.sendMessageInTransaction(message, null)
                    : producer.send(message, queue);
        } catch (Exception failure) {
            System.err.println("send " + value + " failed: " + failure.getMessage());
        }
        long end = now();
        boolean isAcknowledged = result != null && result.getSendStatus() == SendStatus.SEND_OK;
        String outcome = isAcknowledged ? "ok" : "unknown";
        if (isTransaction) {
            decisions.putIfAbsent(value, LocalTransactionState.ROLLBACK_MESSAGE);
            boolean commits = decisions.get(value) == LocalTransactionState.COMMIT_MESSAGE;
            outcome = commits ? "ok" : "rollback";
        }
        boolean hasOffset = isAcknowledged && !isTransaction && !topic.equals("delayed");
        record("send", topic, value, outcome, earliest, end,
                hasOffset ? result.getMessageQueue().getQueueId() : -1,
                hasOffset ? result.getQueueOffset() : -1);
        if (outcome.equals("ok")) {
            acknowledged.merge(topic, 1L, Long::sum);
            TOPIC_OF_GROUP.forEach((group, own) -> {
                if (own.equals(topic)) {
                    owed.add(group + " " + value);
                }
            });
        }
        return isAcknowledged;
    }

    void startSender(String topic, long pauseMs) throws Exception {
        List<MessageQueue> queues = producer.fetchPublishMessageQueues(topic);
        Thread sender = new Thread(() -> {
            try {
                for (int i = 0; sending; i++) {
                    Thread.sleep(send(queues.get(i % queues.size())) ? pauseMs : 50);
                }
            } catch (InterruptedException interrupted) {
                throw new IllegalStateException(interrupted);
            }
        });
        senders.add(sender);
        sender.start();
    }

    /** A message from a retry topic has no position in its own topic. */
    synchronized void receive(String group, List<MessageExt> messages) {
        for (MessageExt message : recordsConsumption ? messages : List.<MessageExt>of()) {
            boolean isRetry = message.getReconsumeTimes() > 0;
            record("got", TOPIC_OF_GROUP.get(group), valueOf(message), group, now(),
                    isRetry ? -1 : message.getQueueId(), isRetry ? -1 : message.getQueueOffset());
            consumed.add(group + " " + valueOf(message));
        }
    }

    void startConsumer(String group) throws Exception {
        DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(group);
        consumer.setNamesrvAddr(namesrv);
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.setConsumeThreadMin(2);
        consumer.setConsumeThreadMax(2);
        consumer.setClientRebalance(!group.equals("pop"));
        consumer.setPopInvisibleTime(5000);
        consumer.setPullTimeDelayMillsWhenException(200);
        consumer.subscribe(TOPIC_OF_GROUP.get(group), "*");
        if (group.equals("orderly")) {
            consumer.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
                receive(group, messages);
                return ConsumeOrderlyStatus.SUCCESS;
            });
        } else {
            consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
                receive(group, messages);
                return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
            });
        }
        record("group", TOPIC_OF_GROUP.get(group), group,
                group.equals("orderly") ? "ordered" : "unordered");
        consumer.start();
    }

    void stopSenders() throws InterruptedException {
        sending = false;
        for (Thread sender : senders) {
            sender.join();
        }
    }

    void scanQueue(DefaultMQPullConsumer reader, MessageQueue queue) throws Exception {
        PullResult result = reader.pull(queue, "*", 0, 256);
        while (result.getPullStatus() == PullStatus.FOUND) {
            for (MessageExt message : result.getMsgFoundList()) {
                record("stored", queue.getTopic(), valueOf(message), queue.getQueueId(),
                        message.getQueueOffset());
            }
            result = reader.pull(queue, "*", result.getNextBeginOffset(), 256);
        }
    }

    void scan() throws Exception {
        synchronized (this) {
            recordsConsumption = false;
        }
        DefaultMQPullConsumer reader = new DefaultMQPullConsumer("scan");
        reader.setNamesrvAddr(namesrv);
        reader.start();
        for (String topic : TOPICS) {
            for (MessageQueue queue : reader.fetchSubscribeMessageQueues(topic)) {
                scanQueue(reader, queue);
            }
        }
        history.close();
    }

    void printState() {
        owed.removeIf(consumed::contains);
        StringJoiner line = new StringJoiner(" ").add("state");
        TOPICS.forEach(topic -> line.add(acknowledged.getOrDefault(topic, 0L).toString()));
        System.out.println(line.add(Integer.toString(owed.size())));
    }

    void run() throws Exception {
        for (String group : TOPIC_OF_GROUP.keySet()) {
            startConsumer(group);
        }
        for (int i = 0; i < 3; i++) {
            startSender("normal", 15);
        }
        startSender("fifo", 30);
        startSender("delayed", 30);
        startSender("transactional", 30);
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String command = input.readLine(); command != null; command = input.readLine()) {
            if (command.equals("stop")) {
                stopSenders();
            } else if (command.equals("scan")) {
                scan();
            }
            printState();
        }
    }

    public static void main(String[] arguments) {
        try {
            new Clients(arguments[0], arguments[1]).run();
            Runtime.getRuntime().halt(0);
        } catch (Throwable failure) {
            failure.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
    }
}
