import java.nio.charset.StandardCharsets;
import java.util.Map;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.StaticSessionCredentialsProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;

/** A client of bench/recovery; clients.py describes its output: GrpcRoundTrip ENDPOINT TOPIC. */
public final class GrpcRoundTrip {
    private GrpcRoundTrip() {}

    public static void main(String[] args) throws Exception {
        String topic = args[1];
        var provider = ClientServiceProvider.loadService();
        String user = System.getenv("ACCESS_KEY");
        var builder = ClientConfiguration.newBuilder().setEndpoints(args[0]).enableSsl(user != null);
        if (user != null) {
            builder.setCredentialProvider(
                new StaticSessionCredentialsProvider(user, System.getenv("SECRET_KEY")));
        }
        var configuration = builder.build();
        provider.newPushConsumerBuilder()
            .setClientConfiguration(configuration)
            .setConsumerGroup(topic)
            .setSubscriptionExpressions(Map.of(topic, FilterExpression.SUB_ALL))
            .setMessageListener(message -> {
                System.out.println("got " + StandardCharsets.UTF_8.decode(message.getBody()));
                return ConsumeResult.SUCCESS;
            })
            .build();
        var producer = provider.newProducerBuilder().setClientConfiguration(configuration).build();
        int number = 0;
        while (true) {
            System.out.println("try " + number);
            byte[] body = String.valueOf(number).getBytes(StandardCharsets.UTF_8);
            try {
                producer.send(provider.newMessageBuilder().setTopic(topic).setBody(body).build());
                System.out.println("sent " + number++);
            } catch (Exception e) {
                System.out.println("failed " + number + ": " + e);
            }
            Thread.sleep(100);
        }
    }
}
