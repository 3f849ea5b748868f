/* dedup.c: the shared topics deduplicate. No broker group may store a retry, or drop a new message.
 *
 * Three applications send as Apache RocketMQ's remoting clients do: one resends with a DEDUP_ID,
 * one reuses its message object, and one sends consumed messages on with their properties.
 */
#include "codec/dedup.h"
#include "broker/dedup/state.h"
#include "broker/intake/dedup_mark.h"
#include "codec/stored/properties.h"
#include "sim/model/raw_client.h"

#include <stdio.h>

enum { FIRST_GROUPS = 2, RESENT_MAX = 4, SENDS_PER_OWN_ID = 3 };

/* A jump of the clocks passes the shorter window, so that log files can leave for the tier. */
enum { LONG_WINDOW_S = 3600, SHORT_WINDOW_S = 500 };

struct resender {
    struct raw_client client;
    struct send *recent[RESENT_MAX]; /* The index decides the group. */
    int tries;
};

enum door { OPEN, CLOSED, OPEN_AGAIN, DOOR_STATES };

struct reuser {
    struct raw_client client;
    enum door next;
    int group;
    struct send *opened;
    int64_t opened_offset;
};

struct deduplication {
    struct resender resender;
    struct reuser reuser;
    struct raw_client forwarder;
    struct buf consumed_properties; /* Empty: nothing waits to be sent on. */
    int consumed_group;
    int64_t window_ms;
    bool is_sent_twice[SENDS_MAX];
    struct position stored_at[SENDS_MAX][GROUPS];
};

static int64_t offset_in(const struct frame *reply)
{
    struct send_reply_header header = {0};
    err_drop(header_decode(&send_reply_kind, reply, &header), "a wrong offset breaks a rule");
    return header.queue_offset;
}

static void check_single_copy(struct model *m, struct send *s, int group, struct position at,
                              int64_t stored_ms)
{
    struct deduplication *d = model_state(m, "dedup");
    struct position *first = &d->stored_at[s - m->history.sends][group];
    if (stored_ms + m->history.clock_error_ms >= s->sent_wall_ms + d->window_ms) return;
    if (!first->queue) *first = at;
    if (first->queue != at.queue || first->offset != at.offset)
        ledger_fail(m->ledger, "repeated: group %d has stored message %s twice despite its window",
                    group, s->id);
}

/* --- resends --- */

static void on_resent(struct raw_client *c, const struct frame *reply)
{
    struct resender *r = LIST_OWNER(c, struct resender, client);
    if (!reply) return;
    int slot = 0;
    while (r->recent[slot] != c->sent)
        slot++;
    check_single_copy(c->model, c->sent, slot % FIRST_GROUPS,
                      (struct position){1, offset_in(reply)},
                      tasks_wall_ms(c->model->history.clock) + c->model->history.clock_error_ms);
    model_use(c->model, "dedup", c->sent);
}

static void resend(struct model *m, struct resender *r, struct buf *properties)
{
    int slot = model_draw(m, RESENT_MAX);
    const char *address = raw_client_target(&r->client, slot % FIRST_GROUPS);
    struct send **s = &r->recent[slot];
    if (!address) return;
    if (!*s || ((*s)->is_acknowledged && model_draw(m, 2)))
        *s = history_add(&m->history, TOPIC_PLAIN, 0);
    if (!*s) return;
    model_count(m, "stored messages resent", (*s)->is_acknowledged);
    properties_put_number(properties, SLICE("UNIQ_KEY"), SENDS_MAX + r->tries++);
    properties_put(properties, SLICE(PROPERTY_DEDUP_ID), slice_text((*s)->id));
    raw_client_send(&r->client, address, *s, buf_slice(properties), on_resent);
}

/* --- one object that says "open", "closed" and "open" --- */

static void on_reused(struct raw_client *c, const struct frame *reply)
{
    struct reuser *r = LIST_OWNER(c, struct reuser, client);
    enum door sent = r->next;
    r->next = reply ? (sent + 1) % DOOR_STATES : OPEN;
    if (reply && sent == OPEN) r->opened_offset = offset_in(reply);
    if (!reply || sent != OPEN_AGAIN) return;
    model_count(c->model, "objects reused", 1);
    if (offset_in(reply) <= r->opened_offset)
        ledger_fail(c->model->ledger, "lost: a reused object's third send was taken for message %s",
                    r->opened->id);
}

static void reuse(struct model *m, struct deduplication *d, struct buf *properties)
{
    struct reuser *r = &d->reuser;
    if (r->next == OPEN && !r->client.is_busy) r->group = model_draw(m, FIRST_GROUPS);
    const char *address = raw_client_target(&r->client, r->group);
    if (!address) return;
    struct send *s = r->next == OPEN_AGAIN ? r->opened : history_add(&m->history, TOPIC_PLAIN, 0);
    if (!s) return;
    if (r->next == OPEN) {
        r->opened = s;
        s->may_repeat = ~0U;
        d->is_sent_twice[s - m->history.sends] = true;
    }
    properties_put(properties, SLICE("UNIQ_KEY"), slice_text(r->opened->id));
    raw_client_send(&r->client, address, s, buf_slice(properties), on_reused);
}

/* --- consumed messages --- */

static void keep_properties(struct deduplication *d, const struct sky_message *message, int group)
{
    buf_clear(&d->consumed_properties);
    d->consumed_group = group;
    for (const char *const *name = NAMES(PROPERTY_DEDUP_ID, PROPERTY_DEDUP_MARK); *name; name++) {
        const char *value = sky_message_property(message, *name);
        if (value) properties_put(&d->consumed_properties, slice_text(*name), slice_text(value));
    }
}

static void send_on(struct model *m, struct deduplication *d)
{
    const char *address = raw_client_target(&d->forwarder, d->consumed_group);
    struct send *s = address ? history_add(&m->history, TOPIC_PLAIN, 0) : NULL;
    if (!s) return;
    model_count(m, "consumed messages sent on", 1);
    properties_put(&d->consumed_properties, SLICE("UNIQ_KEY"), slice_text(s->id));
    raw_client_send(&d->forwarder, address, s, buf_slice(&d->consumed_properties), NULL);
    buf_clear(&d->consumed_properties);
}

/* Retries and dead letters are deliberate copies, and a crash may repeat a timer's delivery. */
static void on_receive(struct model *m, void *state, struct send *s, int reader,
                       const struct sky_message *message)
{
    struct deduplication *d = state;
    if (reader != PLAIN_PULL && reader != ORDERED_PULL) return;
    int group = sky_message_broker(message)[strlen("broker-")] - 'a';
    struct position at = {1 + sky_message_queue_id(message), sky_message_queue_offset(message)};
    if (sky_message_property(message, PROPERTY_DEDUP_ID)) {
        model_use(m, "dedup", s);
        if (s->topic == TOPIC_PLAIN && group < FIRST_GROUPS) keep_properties(d, message, group);
    }
    if (s->treatment == ACCEPT && !s->due_wall_ms && !d->is_sent_twice[s - m->history.sends])
        check_single_copy(m, s, group, at, sky_message_stored_ms(message));
}

/* --- the workload --- */

static void on_send(struct model *m, void *state, struct send *s, struct sky_message *message)
{
    (void)state;
    if (!model_draw(m, SENDS_PER_OWN_ID))
        library_check(m, sky_message_set_property(message, PROPERTY_DEDUP_ID, s->id));
}

static void configure(struct model *m, void *state)
{
    int window_s = model_state(m, "tier") ? SHORT_WINDOW_S : LONG_WINDOW_S;
    char attribute[ATTRIBUTES_BYTES];
    snprintf(attribute, sizeof attribute, "+dedup.window=%d", window_s);
    ((struct deduplication *)state)->window_ms = window_s * INT64_C(1000);
    for (int topic = TOPIC_FIFO; topic <= TOPIC_LOCAL; topic++)
        history_add_attribute(&m->history, topic, attribute);
}

static void start(struct model *m, void *state)
{
    struct deduplication *d = state;
    raw_client_open(&d->resender.client, m);
    raw_client_open(&d->reuser.client, m);
    raw_client_open(&d->forwarder, m);
}

static void step(struct model *m, void *state)
{
    struct deduplication *d = state;
    if (!model_wants_send(m)) return;
    struct buf properties = BUF_EMPTY;
    int application = model_draw(m, 4);
    if (application == 0 && d->consumed_properties.n)
        send_on(m, d);
    else if (application == 1)
        reuse(m, d, &properties);
    else
        resend(m, &d->resender, &properties);
    buf_done(&properties);
}

static void stop(struct model *m, void *state)
{
    struct deduplication *d = state;
    (void)m;
    raw_client_close(&d->resender.client);
    raw_client_close(&d->reuser.client);
    raw_client_close(&d->forwarder);
}

static void free_state(struct model *m, void *state)
{
    (void)m;
    buf_done(&((struct deduplication *)state)->consumed_properties);
}

/* --- planted bugs --- */

__typeof__(dedup_table_add) __real_dedup_table_add, __wrap_dedup_table_add;
__typeof__(dedup_table_find) __real_dedup_table_find, __wrap_dedup_table_find;
__typeof__(dedup_is_retry) __real_dedup_is_retry, __wrap_dedup_is_retry;
__typeof__(dedup_mark_is_copied) __real_dedup_mark_is_copied, __wrap_dedup_mark_is_copied;

/* Release 0.3.0 remembered every content of a message id, and took each match for a retry. */
static uint64_t table_hash(uint64_t hash)
{
    return bug_is_planted("reused-object-dropped") ? hash ^ (hash & DEDUP_CONTENT_BITS) << 32
                                                   : hash;
}

void __wrap_dedup_table_add(struct dedup_table *table, uint64_t hash, int64_t log_offset,
                            uint32_t time_s)
{
    __real_dedup_table_add(table, table_hash(hash), log_offset, time_s);
}

int64_t __wrap_dedup_table_find(const struct dedup_table *table, uint64_t hash)
{
    if (bug_is_planted("retry-stored")) return DEDUP_NO_OFFSET;
    return __real_dedup_table_find(table, table_hash(hash));
}

bool __wrap_dedup_is_retry(const struct broker *b, const struct dedup_send *send,
                           struct dedup_item *item, const struct dedup_attempt *stored,
                           int64_t log_offset)
{
    return bug_is_planted("reused-object-dropped") ||
           __real_dedup_is_retry(b, send, item, stored, log_offset);
}

/* Release 0.3.0 took a DEDUP_ID that a consumer had copied for the producer's own. */
bool __wrap_dedup_mark_is_copied(struct slice mark, struct slice id, bool is_request)
{
    return !bug_is_planted("sent-on-dropped") && __real_dedup_mark_is_copied(mark, id, is_request);
}

static const struct planted_bug bugs[] = {
    {"reused-object-dropped", "mixed", "lost: a reused object"},
    {"sent-on-dropped", "mixed", "lost:"},
    {"retry-stored", "mixed", "repeated: group"},
    {0},
};

const struct workload dedup_workload = {
    .name = "dedup",
    .percent = 35,
    .state_bytes = sizeof(struct deduplication),
    .configure = configure,
    .start = start,
    .step = step,
    .stop = stop,
    .free = free_state,
    .on_send = on_send,
    .on_receive = on_receive,
    .bugs = bugs,
    .events = NAMES("stored messages resent", "objects reused", "consumed messages sent on"),
    .features = NAMES("dedup"),
};
