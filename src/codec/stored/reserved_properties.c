#include "codec/stored/reserved_properties.h"

#include "codec/stored/properties.h"

#include <stdlib.h>

/* The names are sorted. */
/* clang-format off */
#define NAME(text) {(const uint8_t *)(text), sizeof(text) - 1}
static const struct slice reserved[] = {
    NAME("1ST_POP_TIME"), NAME("ARRIVE_TIME"), NAME("BORN_TIMESTAMP"), NAME("BUYER_ID"),
    NAME("CLUSTER"), NAME("CONSUME_START_TIME"), NAME("CORRECTION_FLAG"), NAME("CORRELATION_ID"),
    NAME("DELAY"), NAME("DLQ_ORIGIN_MESSAGE_ID"), NAME("DLQ_ORIGIN_TOPIC"), NAME("DUP_INFO"),
    NAME("EXTEND_UNIQ_INFO"), NAME("INNER_MULTI_QUEUE_OFFSET"), NAME("INSTANCE_ID"), NAME("KEYS"),
    NAME("MAX_OFFSET"), NAME("MAX_RECONSUME_TIMES"), NAME("MIN_OFFSET"), NAME("MQ2_FLAG"),
    NAME("MSG_REGION"), NAME("MSG_TYPE"), NAME("ORIGIN_GROUP"), NAME("ORIGIN_MESSAGE_ID"),
    NAME("PGROUP"), NAME("POP_CK"), NAME("POP_CK_OFFSET"), NAME("PUSH_REPLY_TIME"),
    NAME("REAL_QID"), NAME("REAL_TOPIC"), NAME("RECONSUME_TIME"), NAME("REPLY_TO_CLIENT"),
    NAME("RETRY_TOPIC"), NAME("TAGS"), NAME("TIMER_DELAY_LEVEL"), NAME("TIMER_DELAY_MS"),
    NAME("TIMER_DELAY_SEC"), NAME("TIMER_DELIVER_MS"), NAME("TIMER_DEL_UNIQKEY"),
    NAME("TIMER_DEQUEUE_MS"), NAME("TIMER_ENQUEUE_MS"), NAME("TIMER_OUT_MS"),
    NAME("TIMER_ROLL_TIMES"), NAME("TRACE_ON"), NAME("TRANSFER_FLAG"), NAME("TRAN_MSG"),
    NAME("TRAN_PREPARED_QUEUE_OFFSET"), NAME("TTL"), NAME("UNIQ_KEY"), NAME("WAIT"),
    NAME("_SYS_MSG_PRIORITY_"), NAME("__BORNHOST"), NAME("__CRC32#"), NAME("__LITE_TOPIC"),
};
#undef NAME
/* clang-format on */

static int compare_names(const void *key, const void *row)
{
    return slice_compare(*(const struct slice *)key, *(const struct slice *)row);
}

bool property_is_reserved(struct slice name)
{
    return bsearch(&name, reserved, sizeof reserved / sizeof *reserved, sizeof *reserved,
                   compare_names);
}

struct slice body_without_stand_in(struct slice body, struct slice properties)
{
    bool is_stand_in = slice_eq(body, EMPTY_BODY_STAND_IN) &&
                       slice_eq(properties_get(properties, PROPERTY_EMPTY_BODY), SLICE("true"));
    return is_stand_in ? SLICE("") : body;
}
