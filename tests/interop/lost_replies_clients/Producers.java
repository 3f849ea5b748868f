import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.message.Message;

/** The official producers of ../lost_replies: NAMESRV TOPIC,TOPIC... ENDPOINT TOPIC,TOPIC... */
public final class Producers {
    private interface Sender {
        boolean send(String topic, byte[] body) throws Exception;
    }

    private static void sendForever(String name, String topic, Sender sender) {
        for (int number = 0; ; number++) {
            String body = name + ":" + number;
            try {
                Thread.sleep(40);
                if (sender.send(topic, body.getBytes())) {
                    System.out.println("ok " + topic + " " + body);
                }
            } catch (Exception e) {
                System.out.println("failed " + topic + " " + body + " " + e);
            }
        }
    }

    private static void start(String name, String topics, Sender sender) {
        for (String topic : topics.split(",")) {
            new Thread(() -> sendForever(name, topic, sender)).start();
        }
    }

    public static void main(String[] arguments) throws Exception {
        var remoting = new DefaultMQProducer("P");
        remoting.setNamesrvAddr(arguments[0]);
        remoting.setPollNameServerInterval(1000);
        remoting.start();
        start("java", arguments[1], (topic, body) ->
            remoting.send(new Message(topic, "t", body)).getSendStatus() == SendStatus.SEND_OK);

        var sdk = ClientServiceProvider.loadService();
        var endpoint = ClientConfiguration.newBuilder().setEndpoints(arguments[2]).enableSsl(false);
        var grpc = sdk.newProducerBuilder().setClientConfiguration(endpoint.build()).build();
        start("grpc", arguments[3], (topic, body) ->
            grpc.send(sdk.newMessageBuilder().setTopic(topic).setBody(body).build()) != null);
    }
}
