package interop;

import static org.junit.jupiter.api.Assertions.*;

import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.remoting.protocol.body.CMResult;
import org.apache.rocketmq.tools.admin.DefaultMQAdminExt;
import org.apache.rocketmq.tools.admin.api.TrackType;
import org.junit.jupiter.api.Test;

/** The calls behind the pages of rocketmq-dashboard. Those of its ACL page are mqadmin's: tests/interop/mqadmin. */
class AdminDashboardTest extends Suite {
    @Test
    void everyPageGetsItsFacts() throws Exception {
        DefaultMQAdminExt admin = admin();
        String g = name("dash"), pg = name("dashp"), t = topic("dash", 1), broker = brokerAddr();
        MessageQueue queue = queues(t, 1).get(0);
        DefaultMQProducer p = newProducer(pg);
        p.start();
        SendResult sent = spread(p, t, 3, 1).get(0);
        DefaultMQPushConsumer c = newPush(g);
        listen(c, t, "*").await(3, 40);
        awaitCommitted(g, t, 40);

        // cluster and overview
        assertEquals(broker, admin.examineBrokerClusterInfo().getBrokerAddrTable().get(brokerName()).selectBrokerAddr());
        assertEquals(brokerName(), admin.getBrokerConfig(broker).get("brokerName"));
        assertEquals(3, admin.fetchBrokerRuntimeStats(broker).getTable().get("getTotalTps").split(" ").length);
        assertNotNull(admin.viewBrokerStatsData(broker, "TOPIC_PUT_NUMS", t).getStatsMinute());
        assertNotNull(admin.viewBrokerStatsData(broker, "GROUP_GET_NUMS", t + "@" + g).getStatsDay());

        // topics
        assertTrue(admin.fetchAllTopicList().getTopicList().contains(t));
        assertEquals(1, admin.getAllTopicConfig(broker, ms(30)).getTopicConfigTable().get(t).getWriteQueueNums());
        assertEquals(1, admin.examineTopicConfig(broker, t).getReadQueueNums());
        assertEquals(3, admin.examineTopicStats(t).getOffsetTable().get(queue).getMaxOffset());
        assertTrue(admin.queryTopicConsumeByWho(t).getGroupList().contains(g));

        // consumers and producers
        assertTrue(admin.getAllSubscriptionGroup(broker, ms(30)).getSubscriptionGroupTable().containsKey(g));
        assertTrue(admin.examineSubscriptionGroupConfig(broker, g).isConsumeEnable());
        String client = admin.examineConsumerConnectionInfo(g).getConnectionSet().iterator().next().getClientId();
        assertTrue(admin.getConsumerRunningInfo(g, client, false).getMqTable().containsKey(queue));
        await("the producer's heartbeat", 60, () -> admin.examineProducerConnectionInfo(pg, t).getConnectionSet().size() == 1);

        // messages
        MessageExt m = admin.viewMessage(t, sent.getOffsetMsgId());
        assertEquals("0", text(m));
        assertEquals(TrackType.CONSUMED, admin.messageTrackDetail(m).get(0).getTrackType());
        assertEquals(CMResult.CR_SUCCESS, admin.consumeMessageDirectly(g, client, t, sent.getOffsetMsgId()).getConsumeResult());

        // a group that is offline is reset the old way
        c.shutdown();
        assertEquals(0, admin.resetOffsetByTimestampOld(g, t, 0, true).get(0).getRollbackOffset());
        admin.deleteSubscriptionGroup(broker, g, true);
    }
}
