import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.Random;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.exception.MQBrokerException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;

/** Arguments: send or read, name server, queues, messages, body size. */
public class WholeHistory {
  private static final String TOPIC = "History";
  private static final int SERVICE_NOT_AVAILABLE = 14;
  private static final byte[] NOISE = new byte[2 << 20];
  private static int queues;
  private static int count;
  private static int size;

  private static byte[] body(int number) {
    int from = number % (NOISE.length - size);
    return ByteBuffer.wrap(Arrays.copyOfRange(NOISE, from, from + size)).putInt(number).array();
  }

  /** A broker whose uploads lag behind refuses sends when its disk is full. */
  private static void send(String namesrv) throws Exception {
    var producer = TestClients.patient(new DefaultMQProducer("history"));
    producer.setNamesrvAddr(namesrv);
    producer.setSendMsgTimeout(60000);
    producer.setCompressMsgBodyOverHowmuch(Integer.MAX_VALUE);
    producer.start();
    var all = producer.fetchPublishMessageQueues(TOPIC);
    int refusals = 0;
    for (int number = 0; number < count; ) {
      try {
        producer.send(new Message(TOPIC, body(number)), all.get(number % queues));
        number++;
      } catch (MQBrokerException refusal) {
        if (refusal.getResponseCode() != SERVICE_NOT_AVAILABLE) {
          throw refusal;
        }
        refusals++;
        Thread.sleep(50);
      }
    }
    System.out.println("sent " + count + " with " + refusals + " refusals");
  }

  private static void read(String namesrv) throws Exception {
    var consumer = TestClients.patient(new DefaultLitePullConsumer("history"));
    consumer.setNamesrvAddr(namesrv);
    consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    consumer.setPullThresholdSizeForQueue(16);
    consumer.subscribe(TOPIC, "*");
    consumer.start();
    int[] next = new int[queues];
    for (int received = 0; received < count; ) {
      var messages = consumer.poll(60000);
      if (messages.isEmpty()) {
        throw new IllegalStateException("no message after the offsets " + Arrays.toString(next));
      }
      for (var message : messages) {
        int number = next[message.getQueueId()]++ * queues + message.getQueueId();
        if (!Arrays.equals(message.getBody(), body(number))) {
          throw new IllegalStateException(message.getMsgId() + " is not message " + number);
        }
        received++;
      }
    }
    System.out.println("read " + count);
  }

  public static void main(String[] arguments) {
    new Random(1).nextBytes(NOISE);
    queues = Integer.parseInt(arguments[2]);
    count = Integer.parseInt(arguments[3]);
    size = Integer.parseInt(arguments[4]);
    try {
      if (arguments[0].equals("send")) {
        send(arguments[1]);
      } else {
        read(arguments[1]);
      }
    } catch (Exception failure) {
      failure.printStackTrace();
      System.exit(1);
    }
    System.exit(0);
  }
}
