/* words.h: the texts that the mutator puts into scripts. Each list is separated by spaces. */
#ifndef SKYLARK_TESTS_FUZZ_REQUESTS_WORDS_H
#define SKYLARK_TESTS_FUZZ_REQUESTS_WORDS_H

#define SMALL_NUMBERS                                                                              \
    "-2 -1 0 0 1 1 2 3 4 5 6 7 8 12 16 18 19 32 33 64 128 192 255 769 1000 1025 5000"
#define EXTREME_NUMBERS                                                                            \
    "32767 65536 2147483646 2147483647 2147483647 -2147483648 -2147483648 4294967296 86400000 "    \
    "9223372036854775807 9223372036854775807 -9223372036854775808 -9223372036854775808 "           \
    "9223372036854775806 4611686018427387904 9223372036854775 $now $sum(1500,$now) $logOffset "    \
    "$sum(1,$logOffset) $queueOffset $maxOffset $popTime"
#define ODD_TEXTS                                                                                  \
    "  * . .. ../x a/b a@b a+b a_b a,b a;b a:b % %s%n \\00 a\\00b a\\u0000b \\20 \\0a \\ff "       \
    "\\c3\\a9 \\u0000 "                                                                            \
    "\\ud800 \\\" ^ ~ null $repeat(120,x) $repeat(127,x) $repeat(128,x) $repeat(248,x) "           \
    "$repeat(255,x) $repeat(256,x) $repeat(1100,x) $repeat(5000,x) $repeat(32600,x) "              \
    "$repeat(32730,x) $repeat(65300,x) $repeat(70000,x) $msgId $handle $body"

#define START_OPTIONS "async journal metrics minimal failover secure bucket peer replica"
#define COMMON_FIELDS                                                                              \
    "@oneway @pipelined @pipelined @pipelined @binary @go @version=100 @version=401 @forwarded "   \
    "@bare skylarkUser=alice skylarkClient=client1 skylarkTenant=alice skylarkVisibleOnly=true "   \
    "scope=cluster lo=false"
/* An underscore stands for a space. */
#define STEPS                                                                                      \
    "close close connection_0 connection_1 connection_3 server_1 server_2 user_alice user_root "   \
    "answer_none answer_1 restart kill powercut evict evict evict disk_95 disk_0 wait_1 "          \
    "wait_1100 "                                                                                   \
    "wait_3000 wait_11000 clock_-5000 clock_-4000000 clock_5000 clock_130000 clock_4000000"
#define PROPERTIES                                                                                 \
    "TAGS^TagA KEYS^key1 UNIQ_KEY^key2 DEDUP_ID^key1 SKYLARK_DEDUP_MARK^0 DELAY^1 WAIT^false "     \
    "TIMER_DELAY_MS^1000 TIMER_DELAY_SEC^1 TIMER_DELIVER_MS^$now TIMER_DEL_UNIQKEY^key1 "          \
    "TIMER_OUT_MS^1 TIMER_ROLL_TIMES^1 TIMER_ENQUEUE_MS^1 TIMER_DELAY_LEVEL^1 TRAN_MSG^true "      \
    "PGROUP^producers CHECK_IMMUNITY_TIME_IN_SECONDS^1 TRANSACTION_CHECK_TIMES^1 "                 \
    "TRAN_OWNER^alice "                                                                            \
    "TRAN_PREPARED_QUEUE_OFFSET^0 TRAN_FIRST_STORE_MS^1 REAL_TOPIC^Orders REAL_QID^1 "             \
    "RETRY_TOPIC^Orders RECONSUME_TIME^1 MAX_RECONSUME_TIMES^1 ORIGIN_MESSAGE_ID^key1 "            \
    "ORIGIN_GROUP^billing POP_CK^$handle 1ST_POP_TIME^1 INNER_NUM^2 INNER_BASE^1 EMPTY_BODY^true " \
    "INNER_MULTI_DISPATCH^%LMQ%light INNER_MULTI_QUEUE_OFFSET^1 __LITE_TOPIC^room __CRC32#^1 "     \
    "__SHARDINGKEY^key1 __LOGICAL_QUEUE^1 __SUBSCRIPTION_CLASS^1 _SYS_MSG_PRIORITY_^1 TTL^1 "      \
    "REPLY_TO_CLIENT^client1 SKYLARK_RULE_HOPS^1 SKYLARK_RULE_FANOUT^1 SKYLARK_MIRROR^1 "          \
    "DLQ_ORIGIN_TOPIC^Orders BORN_TIMESTAMP^1 filler^$repeat(32600,x)"
#define TOPIC_ATTRIBUTES                                                                           \
    "+queue.type=BatchCQ +cleanup.policy=COMPACTION +dedup.window=10 +lite.topic.expiration=1 "    \
    "+message.type=LITE +message.type=FIFO +message.type=PRIORITY +order.when.absent=wait "        \
    "+reserve.bytes=1 +reserve.time=1 +reserve.until.consumed=true -dedup.window -message.type"

/* A word of one of these lists is usually replaced by another of the same list. */
static const char *const related_words[] = {
    ("Orders Orders Orders Copies Copies Chats Static %RETRY%billing %RETRY%billing_Orders "
     "%RETRY%billing+Orders %DLQ%billing %LMQ%light %LMQ%\\24Chats\\24room %RETRY% %DLQ% %LMQ% "
     "TBW102 "
     "SCHEDULE_TOPIC_XXXX RMQ_SYS_TRANS_HALF_TOPIC RMQ_SYS_TRANS_OP_HALF_TOPIC rmq_sys_wheel_timer "
     "TRANS_CHECK_MAX_TIME_TOPIC rmq_sys_REVIVE_LOG_DefaultCluster DefaultCluster_REPLY_TOPIC "
     "MQTT_DEFAULT"),
    ("billing billing shipping shipping chatters producers TOOLS_CONSUMER CID_RMQ_SYS_TRANS "
     "CID_RMQ_SYS_REVIVE_GROUP %LMQ%group %LMQ%a\\00b %LMQ%a@\\ff skylark-rule-bridge"),
    "true false",
    "client1 client2 client3",
    "key1 key2 key3",
    "room hall",
    "alice bob root",
    "broker-a broker-b broker-c",
    "DefaultCluster OtherCluster",
    "10.0.0.1 10.0.0.2 10.0.0.3 10.0.1.1 [fd00::1] host.invalid",
    "TagA TagB TagA||TagB * a>1",
    "TAG SQL92",
    "PULL POP",
    "CLUSTERING BROADCASTING",
    "CONSUME_ACTIVELY CONSUME_PASSIVELY CONSUME_POP",
    "CONSUME_FROM_LAST_OFFSET CONSUME_FROM_FIRST_OFFSET CONSUME_FROM_TIMESTAMP",
    "AVG AVG_BY_CIRCLE CONSISTENT_HASH",
    "NORMAL MIXED TRANSACTION PRIORITY FIFO DELAY LITE",
    "PARTIAL_ADD PARTIAL_REMOVE COMPLETE_ADD COMPLETE_REMOVE",
    "POLICY OFFSET TAIL_N TIMESTAMP",
    "EXPONENTIAL CUSTOMIZED",
    "Shared Exclusive",
    "warn reject isolate",
    "create update pause resume",
    "rule mirror webhook",
    "replay replayEdited dismiss markResent",
    "transfer add remove elect",
    "status sessions session retained",
    "broker namesrv proxy",
    "up down stopped starting",
    "Allow Deny",
    "All Pub Sub Get List Create Update Delete",
    "messagesIn bytesIn messagesOut bytesOut connections waiting topics groups retainedBytes",
    "ASYNC_MASTER SYNC_MASTER SLAVE",
};

#endif
