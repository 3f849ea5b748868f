/* The routes that publish and consume, which console/messaging serves. */
#include "console/api/route.h"

enum { INVISIBLE_MAX_MS = 12 * 60 * 60 * 1000, HANDLE_MAX_CHARS = 2048 };

const struct api_route api_messaging_routes[] = {
    {
        "POST",
        "/topics/{topic}/messages",
        "sendMessage",
        API_PARAMS(
            API_TOPIC,
            {"body", API_BYTES, .is_required = true, .may_be_empty = true,
             .conceal = admin_conceal_body,
             .help = "The message's body: any bytes, with any Content-Type. With ce-* "
                     "headers, or with the type application/cloudevents+json or "
                     "application/cloudevents-batch+json, the request must be valid "
                     "CloudEvents 1.0, and each event becomes a message."},
            {"tag", .option = "tags"}, {"keys", .option = "key"}, {"messageGroup"},
            {"delayMs", API_RANGE(1, 31622400000)},
            {"property", API_TEXT, .pattern = API_PROPERTY_PATTERN, .max = 8192, .max_items = 128},
            {"brokerName", .option = "broker", .max = 255},
            {"queue", API_QUEUE_RULE, .option = "qid"}),
        .command = "message send",
        .response = "sent:[brokerName queueId:int queueOffset:int sendResult! msgId! eventId "
                    "idempotency]! failures:[brokerName brokerAddr error!] command",
        .summary = "Publish a message, or CloudEvents. The answer comes when all are stored.",
        .kind = API_PUBLISH,
    },
    {
        "POST",
        "/topics/{topic}/webhook",
        "callWebhook",
        .params =
            API_PARAMS(API_TOPIC,
                       {"token", .pattern = API_TOKEN_PATTERN, .max = 128, .is_required = true,
                        .help = "The webhook's token. It may also come as access_token, or as "
                                "Authorization: Bearer."},
                       {"body", API_BYTES, .help = "Any bytes, with any Content-Type."}),
        .response = "msgId! idempotency",
        .summary = "Publish a message with a webhook's token instead of a login.",
        .kind = API_WEBHOOK,
    },
    {
        "POST",
        "/groups/{group}/receive",
        "receiveMessages",
        .params = API_PARAMS(
            API_GROUP, API_TOPIC,
            {"tags", .max = 4096, .help = "Only messages with one of these tags: \"a || b\"."},
            {"sql", API_TEXT, .max = 4096, .help = "Only messages that match this SQL92 filter."},
            {"maxMessages", API_RANGE(1, 32), .unless_given = "1",
             .help = "Maximum number of messages (default 1)."},
            {"waitMs", API_RANGE(0, 30000), .help = "How long to wait for a message (default 0)."},
            {"invisibleMs", API_RANGE(1000, INVISIBLE_MAX_MS), .unless_given = "30000",
             .help = "A message that is not acknowledged comes again after this time (default "
                     "30000)."},
            {"from", .choices = "earliest|latest",
             .help = "Where a group begins that has not consumed the topic (default earliest)."}),
        .response = "messages:[handle! msgId! topic! tag keys messageGroup deliveryAttempt:int! "
                    "bornTimestamp:time! invisibleUntil:time! properties:map! body bodyBase64 "
                    "bodyError]! failures:[brokerName brokerAddr error!]",
        .summary = "Receive messages, which the group's other consumers then do not see.",
        .kind = API_RECEIVE,
    },
    {
        "POST",
        "/groups/{group}/acknowledge",
        "acknowledgeMessages",
        .params = API_PARAMS(API_GROUP,
                             {"handles", .max = HANDLE_MAX_CHARS, .max_items = 32,
                              .is_required = true, .help = "The handles of received messages."}),
        .response = "acknowledged:int!",
        .summary = "Acknowledge received messages, so that they do not come again.",
        .kind = API_ACKNOWLEDGE,
    },
    {
        "POST",
        "/groups/{group}/change-invisible-time",
        "changeInvisibleTime",
        .params = API_PARAMS(API_GROUP,
                             {"handle", .max = HANDLE_MAX_CHARS, .is_required = true,
                              .help = "The handle of a received message."},
                             {"invisibleMs", API_RANGE(0, INVISIBLE_MAX_MS), .is_required = true,
                              .help = "The message comes again after this time, from now."}),
        .response = "handle! invisibleUntil:time!",
        .summary = "Change when a received message comes again. The new handle replaces the old.",
        .kind = API_CHANGE_INVISIBLE,
    },
    {NULL},
};
