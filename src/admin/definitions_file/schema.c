/* schema.c: the fields of each kind of declaration (docs/operate/definitions-file.md). */
#include "admin/definitions_file/decl.h"

#include "codec/body/body_assignment.h"
#include "codec/body/body_classes.h"
#include "codec/body/body_quota.h"
#include "meta/topics.h"

#define ANY_I32 .min = INT32_MIN, .max = INT32_MAX

static const struct decl_field setting_fields[] = {{"value", VALUE_TEXT}};

static const struct decl_field topic_fields[] = {
    {"type", VALUE_CHOICE, .attribute = "message.type",
     .choices = "NORMAL, FIFO, DELAY, TRANSACTION, PRIORITY, LITE, MIXED, UNSPECIFIED"},
    {"readQueueNums", VALUE_NUMBER, "8", .max = TOPIC_QUEUES_MAX, .is_placement = true},
    {"writeQueueNums", VALUE_NUMBER, "8", .max = TOPIC_QUEUES_MAX, .is_placement = true},
    {"perm", VALUE_PERM, "6", .max = 15, .is_placement = true},
    {"order", VALUE_FLAG, "false"},
    {"attributes", VALUE_ATTRIBUTES},
};

static const struct decl_field group_fields[] = {
    {"consistency", VALUE_CHOICE, .attribute = CONSISTENCY_ATTRIBUTE,
     .choices = "warn, reject, isolate, share"},
    {"allocation", VALUE_CHOICE, .attribute = ALLOCATION_ATTRIBUTE, .choices = "sticky, client"},
    {"consumeEnable", VALUE_FLAG, "true"},
    {"consumeFromMinEnable", VALUE_FLAG, "true"},
    {"consumeBroadcastEnable", VALUE_FLAG, "true"},
    {"consumeMessageOrderly", VALUE_FLAG, "false"},
    {"consumeTimeoutMinute", VALUE_NUMBER, "15", ANY_I32, .unit = UNIT_MINUTES},
    {"retryQueueNums", VALUE_NUMBER, "1", .max = TOPIC_QUEUES_MAX},
    {"retryMaxTimes", VALUE_NUMBER, "16", ANY_I32},
    {"groupRetryPolicy", VALUE_RETRY_POLICY, "{\"type\":\"CUSTOMIZED\"}"},
    {"brokerId", VALUE_NUMBER, "0", ANY_I32},
    {"whichBrokerWhenConsumeSlowly", VALUE_NUMBER, "1", ANY_I32},
    {"notifyConsumerIdsChanged", VALUE_FLAG, "true", .wire = "notifyConsumerIdsChangedEnable"},
    {"attributes", VALUE_ATTRIBUTES},
};

static const struct decl_field mode_fields[] = {
    {"group", VALUE_TEXT, .wire = "consumerGroup", .is_required = true},
    {"topic", VALUE_TEXT, .is_required = true},
    {"mode", VALUE_CHOICE, .choices = "POP, PULL", .is_required = true},
    {"popShareQueueNum", VALUE_NUMBER, "0", ANY_I32},
};

static const struct decl_field user_fields[] = {
    {"password", VALUE_SECRET, .is_required = true},
    {"userType", VALUE_CHOICE, "\"Normal\"", .choices = "Normal, Super"},
    {"userStatus", VALUE_CHOICE, "\"enable\"", .choices = "enable, disable"},
    {"acl", VALUE_ACL},
};

static const struct decl_field quota_fields[QUOTA_LIMITS] = {
    [QUOTA_MESSAGES_IN] = {"messagesIn", VALUE_LIMIT},
    [QUOTA_BYTES_IN] = {"bytesIn", VALUE_LIMIT},
    [QUOTA_MESSAGES_OUT] = {"messagesOut", VALUE_LIMIT},
    [QUOTA_BYTES_OUT] = {"bytesOut", VALUE_LIMIT},
    [QUOTA_CONNECTIONS] = {"connections", VALUE_LIMIT},
    [QUOTA_WAITING] = {"waiting", VALUE_LIMIT},
    [QUOTA_TOPICS] = {"topics", VALUE_LIMIT},
    [QUOTA_GROUPS] = {"groups", VALUE_LIMIT},
    [QUOTA_RETAINED_BYTES] = {"retainedBytes", VALUE_LIMIT},
};

/* The brokers check the values of the last three kinds, in a dry run. */
static const struct decl_field mirror_fields[] = {
    {"sourceNamesrv", VALUE_TEXT, .wire = "namesrv", .is_required = true},
    {"topics", VALUE_LIST},
    {"excludeTopics", VALUE_LIST},
    {"groups", VALUE_LIST},
    {"from", VALUE_TEXT},
    {"sourceTls", VALUE_FLAG, .wire = "tls"},
    {"sourceTlsCa", VALUE_TEXT, .wire = "tlsCa"},
    {"sourceAccessKey", VALUE_TEXT, .wire = "accessKey"},
    {"sourceSecretKey", VALUE_SECRET, .wire = "secretKey"},
    {"targetBrokers", VALUE_LIST, DECL_KEPT},
    {"maxRate", VALUE_NUMBER, .max = INT64_MAX},
    {"paused", VALUE_FLAG, DECL_KEPT},
};

static const struct decl_field rule_fields[] = {
    {"topic", VALUE_TEXT, .is_required = true},
    {"tags", VALUE_TEXT},
    {"sql", VALUE_TEXT},
    {"pattern", VALUE_PATTERN},
    {"path", VALUE_TEXT},
    {"template", VALUE_TEXT},
    {"templateType", VALUE_TEXT},
    {"values", VALUE_OBJECT},
    {"targetTopic", VALUE_TEXT},
    {"url", VALUE_TEXT},
    {"method", VALUE_TEXT},
    {"headers", VALUE_TEXT_MAP},
    {"secretHeaders", VALUE_SECRET_OBJECT},
    {"format", VALUE_TEXT},
    {"secret", VALUE_SECRET},
    {"timeoutMs", VALUE_NUMBER, .max = INT32_MAX, .unit = UNIT_MS},
    {"concurrency", VALUE_NUMBER, .max = INT32_MAX},
    {"ordered", VALUE_FLAG},
    {"maxAttempts", VALUE_NUMBER, .max = INT32_MAX},
    {"from", VALUE_TEXT},
    {"paused", VALUE_FLAG, DECL_KEPT},
};

static const struct decl_field webhook_fields[] = {
    {"topic", VALUE_TEXT, .is_required = true},
    {"token", VALUE_TOKEN, .wire = "tokenHash", .is_required = true},
    {"tag", VALUE_TEXT},
    {"format", VALUE_TEXT},
    {"paused", VALUE_FLAG, DECL_KEPT},
};

#define FIELDS(array) array, sizeof(array) / sizeof *(array)

const struct decl_schema decl_schemas[DECL_KINDS] = {
    [DECL_SETTING] = {"setting", "settings", FIELDS(setting_fields)},
    [DECL_TOPIC] = {"topic", "topics", FIELDS(topic_fields)},
    [DECL_GROUP] = {"group", "groups", FIELDS(group_fields)},
    [DECL_MODE] = {"consume mode", "consumeModes", FIELDS(mode_fields)},
    [DECL_USER] = {"user", "users", FIELDS(user_fields)},
    [DECL_QUOTA] = {"quota", "quotas", FIELDS(quota_fields)},
    [DECL_MIRROR] = {"mirror", "mirrors", FIELDS(mirror_fields)},
    [DECL_RULE] = {"rule", "rules", FIELDS(rule_fields)},
    [DECL_WEBHOOK] = {"webhook", "webhooks", FIELDS(webhook_fields)},
};
