import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.remoting.protocol.heartbeat.MessageModel;

/** A broadcasting consumer with default settings. Prints the body of each message of Prices. */
public class Broadcaster {
  public static void main(String[] arguments) throws Exception {
    var consumer = TestClients.patient(new DefaultMQPushConsumer("caches"));
    consumer.setNamesrvAddr(arguments[0]);
    consumer.setMessageModel(MessageModel.BROADCASTING);
    consumer.subscribe("Prices", "*");
    MessageListenerConcurrently print =
        (messages, context) -> {
          messages.forEach(message -> System.out.println(new String(message.getBody())));
          return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        };
    consumer.registerMessageListener(print);
    consumer.start();
    Thread.currentThread().join();
  }
}
