import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.tools.admin.DefaultMQAdminExt;

/** Asks what a connector asks before it consumes. Arguments: NAME_SERVER USER PASSWORD. */
public class Connector {
    public static void main(String[] args) throws Exception {
        DefaultMQAdminExt admin =
                new DefaultMQAdminExt(new AclClientRPCHook(new SessionCredentials(args[1], args[2])));
        admin.setNamesrvAddr(args[0]);
        admin.start();
        try {
            System.out.println("queues " + admin.examineTopicStats("Orders").getOffsetTable().size());
            System.out.println(
                    "offsets " + admin.examineConsumeStats("billing", "Orders").getOffsetTable().size());
            System.out.println(
                    "found " + admin.queryMessage("Orders", "key", 9, 0, Long.MAX_VALUE).getMessageList()
                            .stream().map(message -> new String(message.getBody())).distinct().count());
        } finally {
            admin.shutdown();
        }
    }
}
