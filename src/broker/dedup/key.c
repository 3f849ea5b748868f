#include "broker/dedup/key.h"

#include "base/keyed_hash.h"
#include "broker/dedup/table.h"
#include "broker/intake/dedup_mark.h"
#include "broker/intake/half.h"
#include "codec/bytes/compress.h"
#include "codec/dedup.h"
#include "codec/stored/property_marks.h"
#include "codec/stored/record.h"
#include "timer/timer.h"

#include <stdlib.h>
#include <strings.h>

/* What a property means for the key. */
enum role {
    CONTENT,
    IGNORED, /* The broker or proxy sets it, or it changes from one attempt to the next. */
    UNIQUE_KEY,
    OWN_ID,
    ID_MARK,
    COPY_MARK,
    RECEIVED, /* A remoting client adds it to the messages that it receives. */
    REGION,   /* The broker adds it to a record. */
    REAL_TOPIC,
    LEVEL,
    DELAY_TIME,
    SLOT,
    RECALLED_KEY,
    CHECK_MARK,
    TRANSACTION,
    ORDER_KEY,
    PRIORITY,
    LITE_TOPIC,
    LIGHT_QUEUES,
    ROLES,
};

struct property {
    struct slice name, value;
    enum role role;
};

struct reading {
    struct slice values[ROLES];
    struct buf *content; /* of struct property */
};

#define ROLE(text, role)                                                                           \
    {                                                                                              \
        text, sizeof(text) - 1, role                                                               \
    }

/* The most frequent names come first. */
static const struct {
    const char *name;
    size_t bytes;
    enum role role;
} roles[] = {
    ROLE("UNIQ_KEY", UNIQUE_KEY),
    ROLE("WAIT", IGNORED),
    ROLE("TAGS", CONTENT),
    ROLE("KEYS", CONTENT),
    ROLE("MSG_REGION", REGION),
    ROLE("TRACE_ON", IGNORED),
    ROLE("CLUSTER", IGNORED),
    ROLE(PROPERTY_DEDUP_ID, OWN_ID),
    ROLE(PROPERTY_DEDUP_MARK, ID_MARK),
    ROLE("PGROUP", IGNORED),
    ROLE("__BORNHOST", IGNORED),
    ROLE("BORN_TIMESTAMP", IGNORED),
    ROLE("TRACE_CONTEXT", IGNORED),
    ROLE("traceparent", IGNORED),
    ROLE("tracestate", IGNORED),
    ROLE("REAL_QID", IGNORED),
    ROLE("POP_CK", IGNORED),
    ROLE("INNER_BASE", IGNORED),
    ROLE("INNER_MULTI_QUEUE_OFFSET", IGNORED),
    ROLE("__CRC32#", IGNORED),
    ROLE("__LOGICAL_QUEUE", IGNORED),
    ROLE("__transactionId__", IGNORED),
    ROLE("TRAN_OWNER", IGNORED),
    ROLE("TRAN_FIRST_STORE_MS", IGNORED),
    ROLE("TRANSACTION_CHECK_TIMES", CHECK_MARK),
    ROLE("TRAN_PREPARED_QUEUE_OFFSET", CHECK_MARK),
    ROLE("TRAN_MSG", TRANSACTION),
    ROLE("REAL_TOPIC", REAL_TOPIC),
    ROLE("DELAY", LEVEL),
    ROLE("TIMER_DELAY_SEC", DELAY_TIME),
    ROLE("TIMER_DELAY_MS", DELAY_TIME),
    ROLE("TIMER_DELIVER_MS", DELAY_TIME),
    ROLE("TIMER_OUT_MS", SLOT),
    ROLE("TIMER_DEL_UNIQKEY", RECALLED_KEY),
    ROLE("__SHARDINGKEY", ORDER_KEY),
    ROLE("_SYS_MSG_PRIORITY_", PRIORITY),
    ROLE("__LITE_TOPIC", LITE_TOPIC),
    ROLE("INNER_MULTI_DISPATCH", LIGHT_QUEUES),
    ROLE("MIN_OFFSET", RECEIVED),
    ROLE("MAX_OFFSET", RECEIVED),
    ROLE("CONSUME_START_TIME", RECEIVED),
    ROLE("1ST_POP_TIME", RECEIVED),
    ROLE("TIMER_DEQUEUE_MS", COPY_MARK),
    ROLE("RETRY_TOPIC", COPY_MARK),
    ROLE("SKYLARK_DLQ_RECEIVER", COPY_MARK),
    ROLE("SKYLARK_MIRROR", COPY_MARK),
    ROLE("SKYLARK_RULE_HOPS", COPY_MARK),
    ROLE("SKYLARK_MQTT_FORWARDED", COPY_MARK),
};

static enum role role_of(struct slice name)
{
    /* Unrolled, each comparison has a constant length and needs no call. */
#pragma GCC unroll 64
    for (size_t i = 0; i < sizeof roles / sizeof *roles; i++) {
        if (name.n == roles[i].bytes && !memcmp(name.p, roles[i].name, roles[i].bytes))
            return roles[i].role;
    }
    return CONTENT;
}

static inline void take_property(void *ctx, struct slice name, struct slice value)
{
    struct reading *reading = ctx;
    enum role role = role_of(name);
    reading->values[role] = value;
    if (role != CONTENT && role != DELAY_TIME) return;
    struct property *kept = (void *)buf_take(reading->content, sizeof *kept);
    *kept = (struct property){name, value, role};
}

static void read_properties(struct dedup_hasher *hasher, const struct dedup_content *m,
                            struct reading *out)
{
#pragma GCC unroll 16 /* A block clear of this size is slow to start. */
    for (size_t i = 0; i < ROLES; i++)
        out->values[i] = SLICE("");
    out->content = &hasher->properties;
    buf_clear(out->content);
    properties_each(m->properties, take_property, out);
    struct slice *values = out->values;
    if (values[ID_MARK].n && dedup_mark_is_copied(values[ID_MARK], values[OWN_ID], m->is_request))
        values[OWN_ID] = SLICE("");
    /* A query's result is the stored record, which may have no mark. */
    if (m->is_request && values[REGION].n && !values[RECEIVED].n && !values[ID_MARK].n)
        values[OWN_ID] = SLICE("");
    /* All consumers of a message have its message id, so that does not identify their sends. */
    if (values[RECEIVED].n || (m->is_request && values[REGION].n)) values[UNIQUE_KEY] = SLICE("");
}

/* Hashes the hasher's text, and clears it. */
static struct dedup_key finish_key(struct dedup_hasher *hasher, enum dedup_kind kind)
{
    struct dedup_key key = {keyed_hash(buf_slice(&hasher->text)), kind};
    buf_clear(&hasher->text);
    return key;
}

void dedup_hasher_done(struct dedup_hasher *hasher)
{
    buf_done(&hasher->properties);
    buf_done(&hasher->text);
}

/* --- the text of a key --- */

static void put_value(struct buf *text, enum role role, struct slice value)
{
    if (!value.n) return;
    buf_put_u8(text, (uint8_t)role);
    buf_put_counted(text, value);
}

static int compare_properties(const void *a, const void *b)
{
    const struct property *x = a, *y = b;
    int order = slice_compare(x->name, y->name);
    return order ? order : (x->name.p > y->name.p) - (x->name.p < y->name.p);
}

/* Clients write their properties from a hash map, in an order that may change with each attempt. */
static void put_sorted_properties(struct dedup_hasher *hasher, bool has_level)
{
    struct property *all = (void *)hasher->properties.p;
    size_t count = hasher->properties.n / sizeof *all;
    if (count > 1) qsort(all, count, sizeof *all, compare_properties);
    for (size_t i = 0; i < count; i++) {
        if (has_level && all[i].role == DELAY_TIME) continue;
        put_value(&hasher->text, CONTENT, all[i].name);
        buf_put_counted(&hasher->text, all[i].value);
    }
}

/* This leaves out what intake/ removes from a message because another property overrules it. */
static void put_content(struct dedup_hasher *hasher, const struct dedup_content *m,
                        const struct slice values[ROLES])
{
    struct buf *text = &hasher->text;
    struct slice marked = values[TRANSACTION];
    bool is_half = marked.n == 4 && !strncasecmp((const char *)marked.p, "true", 4);
    int32_t level = 0;
    if (!values[LEVEL].n || !slice_to_i32(values[LEVEL], &level) || level < 0) level = 0;
    buf_put_be32(text, (uint32_t)m->flag);
    buf_put_be16(text, m->sys_flag & (SYS_FLAG_COMPRESSED | SYS_FLAG_COMPRESSION_MASK));
    buf_put_be16(text, (uint16_t)(level < hasher->delay_levels ? level : hasher->delay_levels));
    buf_put_u8(text, is_half);
    put_value(text, ORDER_KEY, values[ORDER_KEY]);
    if (!values[LITE_TOPIC].n) put_value(text, LIGHT_QUEUES, values[LIGHT_QUEUES]);
    if (!is_half && !values[LEVEL].n && !values[DELAY_TIME].n && !values[ORDER_KEY].n)
        put_value(text, PRIORITY, values[PRIORITY]);
    put_sorted_properties(hasher, level > 0);
}

/* Returns whether the content counts too. It does for the DEDUP_ID of a consumed message, which may
 * come from a broker that adds no mark. */
static bool put_id(struct buf *text, const struct slice values[ROLES])
{
    put_value(text, LITE_TOPIC, values[LITE_TOPIC]);
    put_value(text, values[RECEIVED].n ? RECEIVED : OWN_ID, values[OWN_ID]);
    if (!values[OWN_ID].n) put_value(text, UNIQUE_KEY, values[UNIQUE_KEY]);
    return !values[OWN_ID].n || values[RECEIVED].n;
}

/* Appends all that identifies a message but its body. Returns whether the body counts too. */
static bool put_identity(struct dedup_hasher *hasher, const struct dedup_content *m)
{
    struct reading reading;
    read_properties(hasher, m, &reading);
    bool has_content = put_id(&hasher->text, reading.values);
    if (has_content) put_content(hasher, m, reading.values);
    return has_content;
}

/* A recall names a unique key, perhaps after its topic and a plus sign, in one timer slot. */
static struct dedup_key recall_key(struct dedup_hasher *hasher, struct slice name,
                                   struct slice slot)
{
    const uint8_t *plus = name.n ? memrchr(name.p, '+', name.n) : NULL;
    if (plus) name = slice_skip(name, (size_t)(plus + 1 - name.p));
    put_value(&hasher->text, SLOT, slot);
    put_value(&hasher->text, RECALLED_KEY, name);
    return finish_key(hasher, DEDUP_RECALL);
}

struct dedup_key dedup_key_of_recall(struct dedup_hasher *hasher, const struct message *timer)
{
    return recall_key(hasher, properties_get(timer->properties, SLICE("UNIQ_KEY")),
                      properties_get(timer->properties, SLICE("TIMER_OUT_MS")));
}

static enum dedup_kind kind_of(const struct message *m, const struct slice values[ROLES])
{
    if (values[RECALLED_KEY].n)
        return slice_eq(m->topic, SLICE(TIMER_TOPIC)) ? DEDUP_RECALL : DEDUP_EXEMPT;
    bool is_sealed = m->prepared_offset < 0; /* by a mirror or the MQTT host */
    bool has_come_due = slice_eq(values[REAL_TOPIC], m->topic);
    if (values[COPY_MARK].n || is_sealed || has_come_due) return DEDUP_EXEMPT;
    if (!values[OWN_ID].n && !values[UNIQUE_KEY].n) return DEDUP_EXEMPT;
    if (slice_eq(m->topic, HALF_TOPIC)) return values[CHECK_MARK].n ? DEDUP_EXEMPT : DEDUP_HALF;
    return slice_eq(m->topic, GIVEN_UP_TOPIC) ? DEDUP_EXEMPT : DEDUP_MESSAGE;
}

HOT_PATH static struct dedup_key key_of(struct dedup_hasher *hasher, const struct message *m,
                                        bool is_request)
{
    struct reading reading;
    const struct slice *values = reading.values;
    struct dedup_content content = dedup_content_of(m);
    content.is_request = is_request;
    read_properties(hasher, &content, &reading);
    enum dedup_kind kind = kind_of(m, values);
    if (kind == DEDUP_EXEMPT) return (struct dedup_key){.kind = kind};
    if (kind == DEDUP_RECALL) return recall_key(hasher, values[RECALLED_KEY], values[SLOT]);
    bool has_content = put_id(&hasher->text, values);
    struct dedup_key key = finish_key(hasher, kind);
    key.has_own_id = values[OWN_ID].n;
    if (!has_content) return key;
    put_content(hasher, &content, values);
    buf_put_be64(&hasher->text, m->record_bytes ? m->body_crc : record_crc(m->body));
    key.hash ^= finish_key(hasher, kind).hash & DEDUP_CONTENT_BITS;
    return key;
}

struct dedup_key dedup_key_of(struct dedup_hasher *hasher, const struct message *m)
{
    return key_of(hasher, m, false);
}

struct dedup_key dedup_key_of_request(struct dedup_hasher *hasher, const struct message *m)
{
    return key_of(hasher, m, true);
}

bool dedup_is_same(struct dedup_hasher *hasher, struct dedup_content a, struct dedup_content b)
{
    struct buf *text = &hasher->text;
    bool has_body = put_identity(hasher, &a);
    size_t a_bytes = text->n;
    put_identity(hasher, &b);
    bool is_same = slice_eq(slice_of(text->p, a_bytes), slice_skip(buf_slice(text), a_bytes));
    buf_clear(text);
    return is_same && (!has_body || slice_eq(a.body, b.body));
}

bool dedup_next_message(const struct message *record, struct slice *rest, struct message *m)
{
    bool is_broken;
    if (!rest->n) return false;
    if (rest->n == record->body.n) {
        *m = *record;
    } else {
        m->queue_offset++;
    }
    if (!(record->sys_flag & SYS_FLAG_INNER_BATCH)) {
        rest->n = 0;
        return true;
    }
    m->record_bytes = 0;
    return batch_next(rest, m, &is_broken);
}
