#include "flow/operations/operator_kit.h"

#include <stdio.h>

enum { TEXT_BYTES = 256 };

const struct frame *operator_do(struct flow *f, const char *user, int32_t code, const char *fields,
                                const char *body)
{
    const struct frame *reply = access_ask(f, user, code, body, "%s", fields);
    if (reply->code != RESPONSE_SUCCESS)
        fail_msg("request %d: code %d: %.*s", code, reply->code, SLICE_ARG(reply->remark));
    return reply;
}

void operator_read(struct flow *f, const char *user, int32_t code, const char *fields,
                   const struct bean *bean, void *out)
{
    struct slice body = operator_do(f, user, code, fields, NULL)->body;
    EXPECT_OK(bean_decode(bean, body, &f->arena, "reply", out));
}

struct slice operator_set_quota(struct flow *f, const char *subject, const char *limit, int value)
{
    char body[TEXT_BYTES];
    snprintf(body, sizeof body, "{\"subject\":\"%s\",\"limits\":{\"%s\":%d}}", subject, limit,
             value);
    return operator_do(f, "root", REQUEST_PUT_QUOTA, "", body)->body;
}

struct usage_report operator_usage(struct flow *f, const char *user, const char *subject)
{
    struct usage_report report;
    struct slice body = operator_do(f, user, REQUEST_GET_QUOTA_USAGE, "", subject)->body;
    EXPECT_OK(bean_decode(&usage_report_bean, body, &f->arena, "usage", &report));
    return report;
}

void operator_commit(struct flow *f, const char *group, const char *topic, int queue_id, int offset)
{
    char fields[TEXT_BYTES];
    snprintf(fields, sizeof fields, "consumerGroup=%s&topic=%s&queueId=%d&commitOffset=%d", group,
             topic, queue_id, offset);
    operator_do(f, NULL, REQUEST_UPDATE_CONSUMER_OFFSET, fields, NULL);
}

void operator_set_queues(struct flow *f, const char *topic, int read_queues, int write_queues)
{
    char fields[TEXT_BYTES];
    snprintf(fields, sizeof fields, TOPIC_FIELDS "topic=%s&readQueueNums=%d&writeQueueNums=%d",
             topic, read_queues, write_queues);
    operator_do(f, NULL, REQUEST_UPDATE_AND_CREATE_TOPIC, fields, NULL);
}
