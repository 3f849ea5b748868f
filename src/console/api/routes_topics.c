/* The routes of topics. */
#include "console/api/route.h"

#define QUEUE_COUNT API_RANGE(1, 65536)
#define SETTINGS                                                                                   \
    API_TOPIC, {"queues", QUEUE_COUNT}, {"readQueueNums", QUEUE_COUNT},                            \
        {"writeQueueNums", QUEUE_COUNT}, {"perm", .choices = "R|W|RW"}, {"order", API_BOOLEAN},    \
        {"attributes", .max = 4096}, API_CLUSTER
#define SAVED API_CHANGED " topic! readQueueNums:int writeQueueNums:int perm order:bool attributes"

const struct api_route api_topic_routes[] = {
    {
        "GET",
        "/topics",
        "listTopics",
        "topic list",
        API_PARAMS({"all", API_BOOLEAN}, API_CLUSTER),
        "topics:[topic! type brokers:int readQueueNums:int writeQueueNums:int perm order:bool "
        "inTps:number messages:int]!",
        .list = "topics",
    },
    {
        "POST",
        "/topics",
        "createTopic",
        "topic create",
        API_PARAMS(SETTINGS, {"type", .choices = "NORMAL|FIFO|DELAY|TRANSACTION"}),
        SAVED,
        .creates = true,
    },
    {
        "GET",
        "/topics/{topic}",
        "getTopic",
        "topic describe",
        API_PARAMS(API_TOPIC),
        "topic! type perm order:bool topicPutTps:number consumerGroups:texts "
        "route:[brokerName brokerAddrs clusterName perm readQueueNums:int writeQueueNums:int "
        "topicSysFlag:int] "
        "queues:[brokerName queueId:int! minOffset:int maxOffset:int lastUpdateTimestamp:time]",
    },
    {"PATCH", "/topics/{topic}", "updateTopic", "topic update", API_PARAMS(SETTINGS), SAVED},
    {
        "DELETE",
        "/topics/{topic}",
        "deleteTopic",
        "topic delete",
        API_PARAMS(API_TOPIC, API_CLUSTER),
        API_CHANGED,
    },
    {NULL},
};
