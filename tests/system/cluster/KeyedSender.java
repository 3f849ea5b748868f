import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.selector.SelectMessageQueueByHash;
import org.apache.rocketmq.common.message.Message;

/** For each line of input, polls the route, sends with the keys 0 to 11, and prints their queues. */
public class KeyedSender {
  private static String send(DefaultMQProducer producer, int key) {
    try {
      var message = new Message("Orders", new byte[] {'x'});
      var queue = producer.send(message, new SelectMessageQueueByHash(), key).getMessageQueue();
      return queue.getBrokerName() + ":" + queue.getQueueId();
    } catch (Exception refused) {
      return "failed";
    }
  }

  @SuppressWarnings("deprecation")
  public static void main(String[] arguments) throws Exception {
    var producer = TestClients.patient(new DefaultMQProducer("keyed"));
    producer.setNamesrvAddr(arguments[0]);
    producer.setSendMsgTimeout(20000);
    producer.start();
    var client = producer.getDefaultMQProducerImpl().getMqClientFactory();
    try {
      while (System.in.read() >= 0) {
        client.updateTopicRouteInfoFromNameServer("Orders");
        for (int key = 0; key < 12; key++) {
          System.out.print(send(producer, key) + " ");
        }
        System.out.println();
      }
    } finally {
      producer.shutdown();
    }
  }
}
