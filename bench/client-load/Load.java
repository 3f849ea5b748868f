import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendCallback;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;

/** The load of bench/clients with the official Java client; see load.c. */
public final class Load implements SendCallback {
    private static final int HALF_WINDOW = 256;
    private final AtomicLong done = new AtomicLong();
    private final Semaphore room = new Semaphore(2);
    private long warm, total;
    private volatile double cpuBefore;

    private static double cpu() {
        return ProcessHandle.current().info().totalCpuDuration().orElseThrow().toNanos() / 1e9;
    }

    private long countOne() {
        long n = done.incrementAndGet();
        if (n == warm) {
            cpuBefore = cpu();
        } else if (n == total) {
            System.out.println(cpu() - cpuBefore);
            Runtime.getRuntime().halt(0);
        }
        return n;
    }

    @Override
    public void onSuccess(SendResult result) {
        if (countOne() % HALF_WINDOW == 0) {
            room.release();
        }
    }

    @Override
    public void onException(Throwable e) {
        e.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    private void sendAll(String topic) throws Exception {
        byte[] body = new byte[1024];
        DefaultMQProducer producer = new DefaultMQProducer("load");
        producer.setSendMsgTimeout(30000); // its first sends wait for class loading
        producer.start();
        for (long i = 0; i < total; i++) {
            if (i % HALF_WINDOW == 0) {
                room.acquire();
            }
            producer.send(new Message(topic, body), this);
        }
    }

    private void consumeAll(String topic) throws Exception {
        DefaultMQPushConsumer consumer = new DefaultMQPushConsumer("load" + ProcessHandle.current().pid());
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.subscribe(topic, "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            messages.forEach(m -> countOne());
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        consumer.start();
    }

    public static void main(String[] args) throws Exception {
        Load load = new Load();
        load.warm = Long.parseLong(args[3]);
        load.total = load.warm + Long.parseLong(args[4]);
        System.setProperty("rocketmq.namesrv.addr", args[1]);
        if (args[0].equals("send")) {
            load.sendAll(args[2]);
        } else {
            load.consumeAll(args[2]);
        }
    }
}
