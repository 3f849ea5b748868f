import java.util.*;
import java.util.stream.Collectors;
import org.apache.rocketmq.client.consumer.*;
import org.apache.rocketmq.client.consumer.listener.*;
import org.apache.rocketmq.client.consumer.rebalance.*;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.MessageQueue;

/** The Java member of tests/client/groups, which describes what it reads and prints. */
public class Member {
    static class Rooms implements AllocateMachineRoomNearby.MachineRoomResolver {
        public String brokerDeployIn(MessageQueue queue) { return consumerDeployIn(queue.getBrokerName()); }
        public String consumerDeployIn(String name) { return name.contains("east") ? "east" : "west"; }
    }

    static AllocateMessageQueueStrategy strategyOf(String group) {
        switch (group) {
            case "circle": return new AllocateMessageQueueAveragelyByCircle();
            case "hash": return new AllocateMessageQueueConsistentHash(25);
            case "nearby": return new AllocateMachineRoomNearby(new AllocateMessageQueueAveragely(), new Rooms());
            case "room":
                var byRoom = new AllocateMessageQueueByMachineRoom();
                byRoom.setConsumeridcs(Set.of("east", "west"));
                return byRoom;
            case "config":
                var queues = new ArrayList<MessageQueue>();
                for (String broker : List.of("east@a", "west@b"))
                    for (int id : List.of(1, 4)) queues.add(new MessageQueue("Shared", broker, id));
                var byConfig = new AllocateMessageQueueByConfig();
                byConfig.setMessageQueueList(queues);
                return byConfig;
            default: return new AllocateMessageQueueAveragely();
        }
    }

    static class Printing implements AllocateMessageQueueStrategy {
        public String getName() { return "PRINTING"; }

        public List<MessageQueue> allocate(String group, String self, List<MessageQueue> all, List<String> clients) {
            List<MessageQueue> mine = strategyOf(group).allocate(group, self, all, clients);
            String names = mine.stream().map(q -> " " + q.getBrokerName() + "/" + q.getQueueId()).collect(Collectors.joining());
            if (all.get(0).getTopic().equals("Shared")) System.out.println("has " + group + names);
            return mine;
        }
    }

    public static void main(String[] args) throws Exception {
        var consumers = new ArrayList<DefaultMQPushConsumer>();
        for (String group : Arrays.copyOfRange(args, 2, args.length)) {
            var consumer = TestClients.patient(new DefaultMQPushConsumer(group));
            consumer.setNamesrvAddr(args[0]);
            consumer.setInstanceName(args[1]);
            consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
            consumer.setAllocateMessageQueueStrategy(new Printing());
            consumer.subscribe("Shared", "*");
            consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
                messages.forEach(m -> System.out.println("got " + group + " " + m.getMsgId()));
                return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
            });
            consumer.start();
            consumers.add(consumer);
        }
        System.in.readAllBytes();
        consumers.forEach(DefaultMQPushConsumer::shutdown);
        System.exit(0);
    }
}
