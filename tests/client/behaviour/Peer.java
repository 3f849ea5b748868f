import java.util.HashSet;
import java.util.Set;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.trace.TraceBean;
import org.apache.rocketmq.client.trace.TraceContext;
import org.apache.rocketmq.client.trace.TraceDataEncoder;
import org.apache.rocketmq.client.utils.MessageUtil;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/** The original's client opposite libskylark: answers its request, makes one of it, and decodes the trace that it leaves. */
public class Peer
{
    static final String TOPIC = System.getenv("TOPIC");
    static final AclClientRPCHook SIGNER = new AclClientRPCHook(new SessionCredentials("tester", System.getenv("SECRET")));

    static DefaultLitePullConsumer reader(String topic) throws Exception
    {
        DefaultLitePullConsumer consumer =
            TestClients.patient(new DefaultLitePullConsumer("peer_" + topic, SIGNER));
        consumer.setNamesrvAddr(System.getenv("NAMESRV"));
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.start();
        consumer.assign(consumer.fetchMessageQueues(topic));
        return consumer;
    }

    static String describe(TraceContext c)
    {
        TraceBean b = c.getTraceBeans().get(0);
        String start = c.getTraceType() + " " + c.getGroupName() + " ";
        switch (c.getTraceType()) {
        case Pub:
            return start + String.join(" ", b.getTopic(), b.getMsgId(), b.getTags(), b.getKeys(), "" + b.getBodyLength(),
                                       b.getMsgType().name(), "" + c.isSuccess());
        case SubBefore: return start + b.getMsgId() + " " + b.getRetryTimes();
        case SubAfter: return start + b.getMsgId() + " " + c.isSuccess() + " " + c.getContextCode();
        default: return start + b.getTopic() + " " + b.getTransactionState() + " " + b.isFromTransactionCheck();
        }
    }

    static void awaitTrace(String... records) throws Exception
    {
        Set<String> missing = new HashSet<>(Set.of(records));
        for (DefaultLitePullConsumer trace = reader("RMQ_SYS_TRACE_TOPIC"); !missing.isEmpty(); System.out.println(missing))
            for (MessageExt m : trace.poll())
                for (TraceContext c : TraceDataEncoder.decoderFromTraceDataString(new String(m.getBody())))
                    if (Set.of(m.getKeys().split(" ")).contains(c.getTraceBeans().get(0).getMsgId())) missing.remove(describe(c));
    }

    public static void main(String[] args) throws Exception
    {
        Thread.currentThread().setUncaughtExceptionHandler((thread, e) -> {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        DefaultMQProducer producer = TestClients.patient(new DefaultMQProducer("peer", SIGNER));
        producer.setNamesrvAddr(System.getenv("NAMESRV"));
        producer.start();
        MessageExt asked = reader(TOPIC + "_java").poll(600000).get(0);
        producer.send(MessageUtil.createReplyMessage(asked, new byte[] {(byte)(asked.getBody()[0] + 1), 0, 0, 0}), 60000);
        Message question = new Message(TOPIC, new byte[] {4, 0, 0, 0});
        if (producer.request(question, 600000).getBody()[0] != 8) throw new AssertionError("a wrong reply");
        String id = question.getProperty("UNIQ_KEY");
        awaitTrace("Pub " + TOPIC + " " + TOPIC + "_java " + asked.getMsgId() + " question k1 k2 4 Normal_Msg true",
                   "SubBefore " + TOPIC + " " + id + " 0", "SubAfter " + TOPIC + " " + id + " true 0",
                   "EndTransaction " + TOPIC + " " + TOPIC + " ROLLBACK_MESSAGE false");
        Runtime.getRuntime().halt(0);
    }
}
