#include "broker/accounts/access.h"
#include "broker/admission/admission.h"
#include "broker/breaks/breaks.h"
#include "broker/classes/classes.h"
#include "broker/disk/disk.h"
#include "broker/handlers.h"
#include "broker/intake/dead_letter.h"
#include "broker/intake/intake.h"
#include "broker/quota/creation.h"
#include "broker/retry/replay.h"
#include "broker/intake/late.h"
#include "broker/intake/put.h"
#include "broker/quota/queue_shares.h"
#include "broker/replicated/replicated.h"
#include "broker/stats/group_outcomes.h"

#include "codec/handle/message_id.h"
#include "codec/remoting/send_back.h"
#include "codec/stored/attempts.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "codec/subscription_set.h"
#include "meta/names.h"

#include <stdlib.h>

enum { FIRST_LEVEL = 3 };
enum { RETRY_PROPERTIES_BYTES = 4096 }; /* More than a retry or a dead letter adds. */

/* A message that waits to be stored again. */
struct sent_back {
    struct call *call;
    struct appended appended;
};

static void send_back_done(void *ctx, err_t e)
{
    struct sent_back *s = ctx;
    if (e) call_fail(s->call, e);
    else call_reply_ok(s->call);
    free(s);
}

/* Sets a->topic to the group's retry topic, if it has one. */
static err_t admit_retry(struct admission *a, const struct send_back_header *h, const struct group *group)
{
    err_t e = admission_check_broker(a);
    if (e) return e;
    if (group->config.retry_queues <= 0) return NULL; /* It becomes a dead letter. */
    struct buf name = BUF_EMPTY;
    retry_topic_name(h->group, &name);
    a->topic = topics_ensure(a->broker->topics, buf_slice(&name), group->config.retry_queues, PERM_READ | PERM_WRITE, false,
                             h->unit_mode ? TOPIC_SYS_UNIT_SUB : 0);
    if (!a->topic) e = err_new(ERR_REFUSED, "topic[%.*s] not exist", (int)name.n, (const char *)name.p);
    if (!e) e = admission_check_topic(a);
    if (!e) e = admission_check_message(a);
    buf_done(&name);
    return e;
}

/* Finds the group's dead-letter topic. *out is NULL if the call waits for it. */
static err_t admit_dead_letter(struct broker *b, struct call *call, struct slice group, const struct topic **out)
{
    struct admission a = {b, FROM_DEAD_LETTER, .call = call, .topic = intake_dead_letter_topic(b, group)};
    if (!a.topic) return err_new(ERR_REFUSED, "topic[%%DLQ%%%.*s] not exist", SLICE_ARG(group));
    err_t e = admission_check(&a);
    *out = e ? NULL : a.topic;
    return admission_defer_call(&a, e) ? NULL : e;
}

static enum dead_letter_reason why_dead(const struct call *call, const struct send_back_header *h, const struct group *group,
                                        const struct message *m)
{
    bool is_used_up = h->pop_time > 0 && h->max_reconsume_times == SEND_BACK_ATTEMPTS_USED_UP;
    if (h->delay_level < 0) return is_used_up ? DEAD_TRIED_OFTEN : DEAD_AS_ASKED;
    if (group->config.retry_queues <= 0) return DEAD_NO_RETRY_QUEUE;
    int32_t max = intake_max_retries(call, group, header_has(h, send_back, max_reconsume_times) ? &h->max_reconsume_times : NULL);
    return m->reconsume_times >= max ? DEAD_TRIED_OFTEN : DEAD_NOT;
}

/* The topic on which the group has received it. Only in %RETRY%group does the property say so: a
 * dead letter has that of the group that failed it first. */
static struct slice consumed_topic(const struct message *m, struct slice group, struct slice named)
{
    struct slice topic = attempts_consumed_topic(m->topic, group);
    return topic_name_is_retry(topic) && named.n ? named : topic;
}

/* The value of RETRY_TOPIC. As in Apache RocketMQ, it may name a pop retry topic. */
static struct slice first_topic(const struct message *m, struct slice group)
{
    struct slice named = properties_get(m->properties, SLICE("RETRY_TOPIC"));
    struct slice topic = consumed_topic(m, group, named);
    return named.n || topic_name_is_dead_letter(topic) ? topic : m->topic;
}

/* Later and later; the highest level is the one that repeats. */
static int32_t usual_level(const struct broker *b, const struct message *m)
{
    if (b->cfg->broker.retry_delay_level) return b->cfg->broker.retry_delay_level;
    return m->reconsume_times > INT32_MAX - FIRST_LEVEL ? INT32_MAX : FIRST_LEVEL + m->reconsume_times;
}

/* Keeps the first topic of a dead letter whose RETRY_TOPIC is about to name its dead-letter topic. */
static void put_origin_topic(const struct message *m, struct slice source, struct buf *out)
{
    if (!topic_name_is_dead_letter(source)) return;
    struct slice named = properties_get(m->properties, SLICE("RETRY_TOPIC"));
    if (slice_eq(named, source)) return;
    if (!properties_get(m->properties, SLICE("DLQ_ORIGIN_TOPIC")).n)
        properties_put(out, SLICE("DLQ_ORIGIN_TOPIC"), attempts_consumed_topic(named, topic_name_group(source)));
}

/* Records which class has failed the message, and whether it pops, for a later replay. */
static void mark_letter(struct broker *b, const struct call *call, const struct send_back_header *h,
                        const struct message *m, enum dead_letter_reason why, struct buf *out)
{
    struct slice class = class_name_in_retry_topic(m->topic);
    if (!slice_eq(attempts_consumed_topic(m->topic, h->group), m->topic)) {
        classes_mark_owner(b, class.n ? class : h->group, out);
    } else if (h->pop_time > 0) {
        classes_mark_owner(b, classes_resolve_handle(b, h->group, h->pop_time), out);
    } else {
        classes_mark_retry(b, call->conn, h->group, out);
        /* Other reasons imply a pull. A Java proxy asks for a letter too, and names no pop. */
        if (why == DEAD_AS_ASKED && (members_find(&b->members, call->conn, h->group) ||
                                     replay_is_pulled(b, h->group, m->topic)))
            properties_put(out, DEAD_LETTER_POPPED, SLICE("false"));
        return;
    }
    properties_put(out, DEAD_LETTER_POPPED, SLICE("true"));
}

/* What the message was at first stays known: its topic, and the id of the record that was sent back first. */
static void put_properties(const struct message *m, struct slice topic, int32_t level, enum dead_letter_reason why, struct buf *out)
{
    char id[MESSAGE_ID_TEXT];
    struct slice rest = m->properties, name, value;
    while (properties_next(&rest, &name, &value)) {
        if (intake_is_of_one_try(name) || slice_eq(name, SLICE("WAIT"))) continue;
        if (why && slice_eq(name, DEAD_LETTER_GROUPS)) continue;
        properties_put(out, name, slice_eq(name, SLICE("RETRY_TOPIC")) ? topic : value);
    }
    if (!properties_get(m->properties, SLICE("RETRY_TOPIC")).n) properties_put(out, SLICE("RETRY_TOPIC"), topic);
    put_origin_topic(m, topic, out);
    if (!slice_trim(properties_get(m->properties, SLICE("ORIGIN_MESSAGE_ID"))).n)
        properties_put(out, SLICE("ORIGIN_MESSAGE_ID"), slice_of(id, offset_id_format(&m->store_host, m->log_offset, id)));
    properties_put_number(out, SLICE("DELAY"), level);
    properties_put(out, SLICE("WAIT"), SLICE("false"));
    properties_put(out, SLICE("DLQ_REASON"), dead_letter_reason_text(why));
}

/* --- a message out of a batch that is one record --- */

static struct slice unique_key(const struct message *m) { return properties_get(m->properties, SLICE("UNIQ_KEY")); }

/* What the record says of the batch alone, and what it says of each message in it, which says so itself. */
static bool is_of_the_batch(struct slice name, const struct message *one)
{
    return slice_eq(name, SLICE("INNER_BASE")) || slice_eq(name, SLICE("INNER_NUM")) || slice_eq(name, SLICE("UNIQ_KEY")) ||
           properties_get(one->properties, name).p;
}

/* As if the message with this id had been sent alone. The original refuses these; its clients then send the message themselves. */
static err_t unwrap(struct slice id, struct message *m, struct buf *text)
{
    struct slice rest = m->body, batch = m->properties, name, value;
    struct message one;
    bool broken;
    while (batch_next(&rest, &one, &broken)) {
        if (!id.n || !slice_eq(unique_key(&one), id)) continue;
        buf_put_slice(text, one.properties);
        if (one.properties.n && one.properties.p[one.properties.n - 1] != PROPERTY_END) buf_put_u8(text, PROPERTY_END);
        while (properties_next(&batch, &name, &value))
            if (!is_of_the_batch(name, &one)) properties_put(text, name, value);
        m->sys_flag &= ~(SYS_FLAG_INNER_BATCH | SYS_FLAG_NEED_UNWRAP);
        m->flag = one.flag;
        m->body = one.body;
        m->properties = buf_slice(text);
        return NULL;
    }
    return err_new(ERR_REFUSED,
                   "cannot send the message back for retry: the record at commit log offset %lld "
                   "is a batch, and none of its messages has the id [%.*s]",
                   (long long)m->log_offset, SLICE_ARG(id));
}

/* A proxy sends back only dead letters, whose failures the pops have counted. */
static void count_sent_back(struct broker *b, const struct send_back_header *h, const struct message *m, struct slice first)
{
    struct failed_delivery failure = {DELIVERY_FAILED, {h->group, m->topic, m->queue_id}, m->queue_offset, first};
    stats_add_for_group(&b->stats, SNDBCK_PUT_NUMS, first, h->group, 1);
    if (h->pop_time <= 0) group_outcomes_fail(b, &failure);
    group_outcomes_discount(b, h->group, m->topic, 1);
}

/* Stores the message again: in the group's retry topic when the time has come, or as a dead letter. */
static err_t try_again(struct broker *b, struct call *call, const struct send_back_header *h, const struct group *group, const struct topic *topic,
                       const struct message *m)
{
    enum dead_letter_reason why = why_dead(call, h, group, m);
    if (!why && breaks_drop_leftover(b, m, topic->config.name, "retry")) {
        call_reply_ok(call);
        return NULL;
    }
    err_t e = why ? admit_dead_letter(b, call, h->group, &topic) : NULL;
    if (e || !topic) return e;
    int32_t level = why ? 0 : h->delay_level ? h->delay_level : usual_level(b, m);
    struct message again = *m;
    again.topic = topic->config.name;
    again.queue_id = why ? 0 : (int32_t)random_below(&b->random, (uint32_t)group->config.retry_queues);
    again.queue_id = queue_shares_place_retry(b, call, again.topic, again.queue_id);
    again.reconsume_times = m->reconsume_times < INT32_MAX ? m->reconsume_times + 1 : INT32_MAX;
    again.prepared_offset = 0;
    again.batch_topic = false;
    struct buf text = BUF_EMPTY;
    struct slice first = first_topic(m, h->group);
    put_properties(m, first, level, why, &text);
    if (why && !intake_admit_dead_letter(h->group, first, m->properties, &text)) {
        buf_done(&text);
        call_reply_ok(call);
        return NULL;
    }
    if (why) mark_letter(b, call, h, m, why, &text);
    else classes_mark_retry(b, call->conn, h->group, &text);
    again.properties = buf_slice(&text);
    struct sent_back *s = must_zero(sizeof *s);
    s->call = call;
    e = intake_put(b, &again, send_back_done, s, &s->appended);
    buf_done(&text);
    if (e) free(s);
    else count_sent_back(b, h, m, first);
    if (!e && why) intake_tell_dead_letter(b, h->group, first, properties_get(m->properties, SLICE("UNIQ_KEY")), why);
    return e;
}

/* A message without room for the properties of a retry becomes a dead letter with just its own.
 * Refused, it would stay in its consumer and hold back the offset of its queue. */
static err_t bury_unchanged(struct broker *b, struct call *call, struct slice group, const struct message *m)
{
    if (topic_name_is_dead_letter(m->topic)) { /* It is kept there. */
        call_reply_ok(call);
        return NULL;
    }
    const struct topic *topic = NULL;
    err_t e = admit_dead_letter(b, call, group, &topic);
    if (e || !topic) return e;
    struct known_properties known;
    struct message letter = *m;
    letter.topic = topic->config.name;
    letter.queue_id = 0;
    letter.prepared_offset = 0;
    letter.batch_topic = false;
    known_properties_read(letter.properties, &known);
    intake_keys(&known, &letter);
    letter.further_queues = (struct slice){NULL, 0};
    struct sent_back *s = must_zero(sizeof *s);
    s->call = call;
    e = intake_append_late(b, &letter, send_back_done, s, &s->appended);
    if (e) free(s);
    else intake_tell_dead_letter(b, group, m->topic, unique_key(m), DEAD_TOO_LARGE);
    return e;
}

static err_t no_record(int64_t log_offset)
{
    return err_new(ERR_REFUSED, "look message by offset failed, %lld", (long long)log_offset);
}

/* Runs before the group and its retry topic are created, so that a refusal changes nothing. */
static err_t check_caller(struct broker *b, const struct call *call,
                          const struct send_back_header *h)
{
    struct pinned record;
    if (!b->cfg->security.authentication) return NULL;
    err_t e = replicated_client_record_at(b, h->offset, &record);
    if (e) {
        err_drop(e, "the client gets Apache RocketMQ's remark instead");
        return no_record(h->offset);
    }
    e = access_check_bytes(b, call, record.bytes, h->group, ACTION_SUB);
    pin_release(&record);
    return e;
}

/* A consumer could not consume a message and wants to see it again later. Facts: docs/internals/protocol/remoting.md A6, semantics.md 4 */
void handle_send_back(struct broker *b, struct call *call)
{
    struct send_back_header h;
    const struct group *group = NULL;
    struct admission admission = {b, FROM_SEND_BACK, .call = call};
    struct pinned record = {.release = NULL};
    struct message m;
    struct buf text = BUF_EMPTY;

    err_t e = header_decode(&send_back_kind, call->frame, &h);
    if (!e && (e = check_caller(b, call, &h)) && disk_again(b, call)) {
        err_free(e);
        return;
    }
    if (!e) e = creation_find_group(b, call, h.group, &group);
    if (!e && !group) e = err_new(ERR_GROUP_NOT_FOUND, "subscription group not exist, %.*s " SEE_FAQ, SLICE_ARG(h.group));
    if (!e) e = admit_retry(&admission, &h, group);
    if (admission_defer_call(&admission, e)) return;
    if (e) goto fail;

    e = replicated_client_record_at(b, h.offset, &record);
    if (e && disk_again(b, call)) {
        err_free(e);
        return;
    }
    if (e || record_read(record.bytes, &m) != RECORD_WHOLE) {
        err_free(e);
        e = no_record(h.offset);
        goto fail;
    }
    m.reconsume_times = attempts_of(&m);
    dead_letter_unwrap_lite(&m);
    if (m.sys_flag & SYS_FLAG_INNER_BATCH) e = unwrap(h.origin_msg_id, &m, &text);
    if (!e) e = try_again(b, call, &h, group, admission.topic, &m);
    if (err_code(e) == ERR_MESSAGE_ILLEGAL && m.properties.n > RECORD_PROPERTIES_MAX - RETRY_PROPERTIES_BYTES) {
        err_drop(e, "the message becomes a dead letter instead");
        e = bury_unchanged(b, call, h.group, &m);
    }
    if (e) goto fail;
    buf_done(&text);
    pin_release(&record);
    return;

fail:
    buf_done(&text);
    pin_release(&record);
    call_fail(call, e);
}
