import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.FilterExpressionType;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.message.MessageView;

/** A service reads what an MQTT device has published, and sends the device a command. */
class Meters extends Example {
    @Override
    void run() throws Exception {
        var ofMeter7 = new FilterExpression("clientId = 'meter-7'", FilterExpressionType.SQL92);

        try (var consumer = simpleConsumer("metering", "meters", ofMeter7);
             var producer = producer("meters")) {
            MessageView reading = receiveOne(consumer);
            Map<String, String> properties = reading.getProperties();
            expect("reading", List.of("meters/7/power", "230"),
                List.of(properties.get("originMqttTopic"), body(reading)));
            consumer.ack(reading);

            producer.send(message("meters", "interval=60")
                .addProperty("originMqttTopic", "meters/7/config")
                .addProperty("mqttRetain", "true")
                .build());
        }
    }

    static MessageView receiveOne(SimpleConsumer consumer) throws Exception {
        long deadline = System.nanoTime() + TIMEOUT.toNanos();
        while (System.nanoTime() < deadline) {
            for (MessageView message : consumer.receive(1, Duration.ofSeconds(30))) {
                return message;
            }
        }
        throw new AssertionError("no message arrived");
    }
}
