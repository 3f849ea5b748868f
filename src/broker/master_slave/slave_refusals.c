/* The requests that a slave does not serve. Where Apache RocketMQ refuses a request too, the code
 * and text are the same. */
#include "broker/classes/classes.h"
#include "broker/master_slave/master_slave.h"
#include "codec/remoting/request_facts.h"
#include "codec/remoting/requests.h"

#define REJECTED "[REJECTREQUEST]system busy, start flow control for a while"

static bool refuse(struct call *call, int32_t code, const char *remark)
{
    call_reply(call, code, remark, NULL, NULL, (struct slice){NULL, 0});
    return true;
}

/* A slave has no subscription classes. It would answer every class with the first one's offsets. */
static bool refuse_isolated_group(struct broker *b, struct call *call)
{
    if (!classes_is_isolated(b, frame_get(call->frame, SLICE("consumerGroup")))) return false;
    return refuse(call, RESPONSE_SERVICE_NOT_AVAILABLE,
                  "a slave does not serve a group whose subscriptionConsistency is isolate, "
                  "or whose consumers subscribe differently");
}

static bool refuse_as_slave(struct call *call)
{
    switch (call->code) {
    case REQUEST_SEND_MESSAGE:
    case REQUEST_SEND_MESSAGE_V2:
    case REQUEST_SEND_BATCH_MESSAGE:
    case REQUEST_CONSUMER_SEND_MSG_BACK: return refuse(call, RESPONSE_SYSTEM_BUSY, REJECTED);
    case REQUEST_END_TRANSACTION: return refuse(call, RESPONSE_SLAVE_NOT_AVAILABLE, NULL);
    case REQUEST_RECALL_MESSAGE:
        return refuse(call, RESPONSE_SLAVE_NOT_AVAILABLE,
                      "recall failed, broker service not available");
    case REQUEST_INVOKE_BROKER_TO_RESET_OFFSET:
        return refuse(call, RESPONSE_SYSTEM_ERROR, "Can not reset offset in slave broker");
    default:
        return refuse(call, RESPONSE_SERVICE_NOT_AVAILABLE,
                      "this broker is a slave; send the request to its master");
    }
}

bool pair_slave_refuses(struct broker *b, struct call *call)
{
    switch (request_facts(call->code)->role) {
    case SERVED_BY_MASTER: return refuse_as_slave(call);
    case SERVED_BY_SLAVE_READ:
        if (!b->cfg->broker.slave_read) return refuse(call, RESPONSE_SYSTEM_BUSY, REJECTED);
        return refuse_isolated_group(b, call);
    case SERVED_BY_NOT_ISOLATED: return refuse_isolated_group(b, call);
    case SERVED_BY_ANY:
    case SERVED_BY_EACH: break;
    }
    return false;
}
