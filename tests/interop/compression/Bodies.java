import java.io.File;
import java.nio.file.Files;
import java.security.MessageDigest;
import java.util.Arrays;
import java.util.HexFormat;
import org.apache.rocketmq.client.consumer.DefaultMQPullConsumer;
import org.apache.rocketmq.client.consumer.PullResult;
import org.apache.rocketmq.client.consumer.PullStatus;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.compression.CompressionType;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;

/**
 * The Java side of tests/system/sending/compression. Arguments: NAME_SERVER DIRECTORY COMPRESSION...
 *
 * <p>For each compression it prints the SHA-256 of every body in the topic FromC_COMPRESSION, and
 * sends the files of the directory, in the order of their names, to FromJava_COMPRESSION.
 */
public class Bodies {
    static void read(DefaultMQPullConsumer consumer, String topic) throws Exception {
        MessageQueue queue = consumer.fetchSubscribeMessageQueues(topic).iterator().next();
        PullResult result = consumer.pull(queue, "*", 0, 32, 60000);
        while (result.getPullStatus() != PullStatus.NO_NEW_MSG) {
            for (MessageExt message : result.getMsgFoundList()) {
                byte[] digest = MessageDigest.getInstance("SHA-256").digest(message.getBody());
                System.out.println(topic + " " + HexFormat.of().formatHex(digest));
            }
            result = consumer.pull(queue, "*", result.getNextBeginOffset(), 32, 60000);
        }
    }

    public static void main(String[] args) throws Exception {
        File[] files = new File(args[1]).listFiles();
        Arrays.sort(files);
        DefaultMQPullConsumer consumer =
            TestClients.patient(new DefaultMQPullConsumer("java_reader"));
        DefaultMQProducer producer = TestClients.patient(new DefaultMQProducer("java_writer"));
        consumer.setNamesrvAddr(args[0]);
        producer.setNamesrvAddr(args[0]);
        producer.setCompressMsgBodyOverHowmuch(1);
        int status = 1;
        try {
            consumer.start();
            producer.start();
            for (String kind : Arrays.copyOfRange(args, 2, args.length)) {
                read(consumer, "FromC_" + kind);
                producer.setCompressType(CompressionType.valueOf(kind));
                for (File file : files) {
                    byte[] body = Files.readAllBytes(file.toPath());
                    producer.send(new Message("FromJava_" + kind, body), 60000);
                }
            }
            status = 0;
        } catch (Exception e) {
            e.printStackTrace();
        }
        System.exit(status);
    }
}
