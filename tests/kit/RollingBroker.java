import java.lang.reflect.Field;
import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.rocketmq.broker.BrokerController;
import org.apache.rocketmq.broker.BrokerStartup;
import org.apache.rocketmq.common.ServiceThread;

/** The Java broker. It starts the hourly roll of its RocksDB timers when ~/roll appears. */
public class RollingBroker {
    public static void main(String[] arguments) throws Exception {
        BrokerController broker = BrokerStartup.createBrokerController(arguments);
        BrokerStartup.start(broker);
        while (!Files.exists(Path.of(System.getProperty("user.home"), "roll"))) {
            Thread.sleep(100);
        }
        Object timeline = broker.getMessageStore().getTimerMessageRocksDBStore().getTimeline();
        Field service = timeline.getClass().getDeclaredField("timelineRollService");
        service.setAccessible(true);
        ((ServiceThread) service.get(timeline)).wakeup();
    }
}
