import io.openmessaging.benchmark.driver.BenchmarkDriver;
import io.openmessaging.benchmark.driver.BenchmarkProducer;
import io.openmessaging.benchmark.driver.ConsumerCallback;
import io.openmessaging.benchmark.driver.rocketmq.RocketMQBenchmarkDriver;
import java.io.File;
import java.nio.ByteBuffer;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.apache.bookkeeper.stats.NullStatsLogger;

/** Runs the RocketMQ driver of the OpenMessaging Benchmark. A round's address is the driver's YAML file. */
public final class OpenMessaging extends Rounds implements ConsumerCallback {
    private final BenchmarkProducer producer;

    private OpenMessaging(String settings, String topic) throws Exception {
        BenchmarkDriver driver = new RocketMQBenchmarkDriver();
        driver.initialize(new File(settings), NullStatsLogger.INSTANCE);
        driver.createTopic(topic, Integer.getInteger("queues")).get();
        Thread.sleep(1000); // Without a route, the consumer would ask again only after 20 s.
        driver.createConsumer(topic, topic, this).get();
        producer = driver.createProducer(topic).get();
    }

    /** The benchmark's workloads have no keys. */
    @Override
    CompletableFuture<Void> send(String key, byte[] body) {
        return producer.sendAsync(Optional.empty(), body);
    }

    @Override
    public void messageReceived(byte[] body, long sentMs) {
        receive(0, ByteBuffer.wrap(body));
    }

    @Override
    public void messageReceived(ByteBuffer body, long sentMs) {
        receive(0, body);
    }

    public static void main(String[] args) {
        serve(OpenMessaging::new);
    }
}
