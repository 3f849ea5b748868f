import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.StaticSessionCredentialsProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.producer.Producer;

/** The application of Application.java on the gRPC SDK. It needs a user. */
public final class GrpcApplication extends Rounds {
    private static final ClientServiceProvider SDK = ClientServiceProvider.loadService();

    private final Producer producer;
    private final String topic;

    private GrpcApplication(String endpoint, String topic) throws Exception {
        this.topic = topic;
        ClientConfiguration configuration = ClientConfiguration.newBuilder()
                .setEndpoints(endpoint)
                .enableSsl(true)
                .setCredentialProvider(new StaticSessionCredentialsProvider(USER, PASSWORD))
                .setRequestTimeout(Duration.ofSeconds(30)) // The first calls wait for class loading.
                .build();
        producer = SDK.newProducerBuilder().setClientConfiguration(configuration).setTopics(topic).build();
        for (int group = 0; group < GROUPS; group++) {
            startConsumer(configuration, group);
        }
    }

    private void startConsumer(ClientConfiguration configuration, int group) throws Exception {
        SDK.newPushConsumerBuilder()
                .setClientConfiguration(configuration)
                .setConsumerGroup(topic + group)
                .setSubscriptionExpressions(Map.of(topic, FilterExpression.SUB_ALL))
                .setMessageListener(message -> {
                    receive(group, message.getBody());
                    return ConsumeResult.SUCCESS;
                })
                .build();
    }

    @Override
    CompletableFuture<Void> send(String key, byte[] body) throws Exception {
        producer.send(SDK.newMessageBuilder().setTopic(topic).setTag("TagA").setKeys(key).setBody(body).build());
        return SENT;
    }

    public static void main(String[] args) {
        serve(GrpcApplication::new);
    }
}
