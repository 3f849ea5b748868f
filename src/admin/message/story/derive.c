/* derive.c: gets the facts of a story from brokers without GET_MESSAGE_STORY: the copies from the
 * index, and each group's filter and offsets from the requests that mqadmin uses. */
#include "admin/message/story/story.h"

#include "codec/body/body_connection.h"
#include "codec/stored/copy_place.h"

enum { QUERY_COPIES_MAX = 32 };

/* The tag of a request. */
struct inquiry {
    enum { ASKS_COPIES, ASKS_GROUPS, ASKS_FILTER } kind;
    struct story_reader *reader; /* NULL unless it is about one group. */
};

static struct inquiry *new_inquiry(struct job *j, struct inquiry inquiry)
{
    struct inquiry *kept = job_take(j, sizeof *kept);
    *kept = inquiry;
    return kept;
}

/* Something that cannot be asked makes the story partial, and only silence is a failure. */
static bool is_usable(struct job *j, struct story *s, const struct reply *r)
{
    if (!r->code) return true;
    if (r->heard.code == RESPONSE_QUERY_NOT_FOUND || r->code == ERR_NOT_ONLINE) return false;
    if (r->silent && !j->failures.list.count) job_good(j, r);
    s->is_partial = true;
    return false;
}

static void take_copies(struct job *j, struct story *s, const struct reply *r)
{
    const struct inquiry *inquiry = r->tag;
    struct founds all = {0};
    messages_append(j, &r->broker, r->body, &all);
    s->is_partial |= all.list.count >= QUERY_COPIES_MAX;
    for (size_t i = 0; i < all.list.count; i++) {
        const struct message *m = &all.list.items[i].message;
        struct copy copy = {.found = all.list.items[i]};
        if (!slice_eq(message_property(m, "UNIQ_KEY"), s->key) || !copy_is_of_topic(m, s->topic))
            continue;
        if (!slice_eq(copy_destination(m), s->topic))
            copy.group =
                inquiry->reader ? inquiry->reader->group : message_retry_group(copy_destination(m));
        if (!copy.group.p || !s->group.p || slice_eq(copy.group, s->group))
            story_add_copy(j, s, copy);
    }
}

/* --- third round: the offsets in the queue of each group's newest copy --- */

static void take_offsets(struct job *j)
{
    struct story *s = j->state;
    for (size_t i = 0; i < j->replies.list.count; i++) {
        const struct reply *r = j->replies.list.items[i];
        struct story_reader reader = *(const struct story_reader *)r->tag;
        struct consume_stats stats;
        if (!is_usable(j, s, r) || !job_read(j, r, &consume_stats_bean, &stats)) continue;
        for (size_t k = 0; k < stats.queues.count; k++) {
            const struct consume_offsets *q = &stats.queues.items[k];
            if (q->queue.queue_id != reader.queue_id || !slice_eq(q->queue.topic, reader.topic))
                continue;
            reader.committed_offset = q->consumer_offset;
            reader.pulled_offset = q->pull_offset;
        }
        struct story_reader *slot = STORY_ADD(j, s->readers);
        if (slot) *slot = reader;
    }
    story_report(j);
}

static const struct message *newest_copy(const struct story *s, const struct reply *r,
                                         struct slice group)
{
    const struct message *newest = NULL;
    for (size_t i = 0; i < s->copies.count; i++) {
        const struct copy *copy = &s->copies.items[i];
        const struct message *m = &copy->found.message;
        bool is_meant = copy->group.p ? slice_eq(copy->group, group) : slice_eq(m->topic, s->topic);
        if (is_meant && slice_eq(copy->found.broker.address, r->broker.address) &&
            (!newest || m->log_offset > newest->log_offset))
            newest = m;
    }
    return newest;
}

static void take_filter(struct job *j, const struct story *s, const struct reply *r,
                        struct story_reader *reader)
{
    struct consumer_connections c;
    if (r->code || !job_read(j, r, &consumer_connections_bean, &c)) return;
    reader->is_broadcasting = c.model == MODEL_BROADCASTING;
    for (size_t i = 0; i < c.subscriptions.count; i++) {
        const struct subscription *subscription = &c.subscriptions.items[i];
        if (!slice_eq(subscription->topic, s->topic)) continue;
        reader->filter_type = subscription->type;
        reader->filter = subscription->expression.n ? subscription->expression : SLICE("*");
    }
}

static void ask_offsets(struct job *j, struct story *s, const struct reply *r)
{
    struct story_reader *reader = ((const struct inquiry *)r->tag)->reader;
    const struct message *m = newest_copy(s, r, reader->group);
    if (!m) return;
    take_filter(j, s, r, reader);
    reader->topic = m->topic;
    reader->queue_id = m->queue_id;
    reader->queue_offset = m->queue_offset;
    enum copy_place place = copy_place_of(m->topic, s->topic);
    if (place != COPY_TOPIC && place != COPY_RETRY) {
        struct story_reader *slot = STORY_ADD(j, s->readers);
        if (slot) *slot = *reader;
        return;
    }
    struct consume_stats_header *h = job_take(j, sizeof *h);
    *h = (struct consume_stats_header){.consumer_group = reader->group, .topic = m->topic};
    struct request request = {
        .code = REQUEST_GET_CONSUME_STATS, .kind = &consume_stats_kind, .header = h};
    job_ask(j, &r->broker, &request, reader);
}

/* --- second round: each group's retries, dead letters and filter --- */

static void take_group_replies(struct job *j)
{
    struct story *s = j->state;
    job_keep(j); /* The records may have filled the arena. */
    for (size_t i = 0; i < j->replies.list.count; i++) {
        const struct reply *r = j->replies.list.items[i];
        if (is_usable(j, s, r) && ((const struct inquiry *)r->tag)->kind == ASKS_COPIES)
            take_copies(j, s, r);
    }
    for (size_t i = 0; i < j->replies.list.count; i++)
        if (((const struct inquiry *)j->replies.list.items[i]->tag)->kind == ASKS_FILTER)
            ask_offsets(j, s, j->replies.list.items[i]);
    job_wait(j, take_offsets);
}

static void ask_group(struct job *j, const struct story *s, const struct admin_broker *broker,
                      struct slice group)
{
    struct story_reader *reader = job_take(j, sizeof *reader);
    struct consumer_connections_header *h = job_take(j, sizeof *h);
    struct slice topics[] = {
        job_text(j, "%%RETRY%%%.*s", SLICE_ARG(group)),
        job_text(j, "%%RETRY%%%.*s_%.*s", SLICE_ARG(group), SLICE_ARG(s->topic)),
        job_text(j, "%%RETRY%%%.*s+%.*s", SLICE_ARG(group), SLICE_ARG(s->topic)),
        job_text(j, "%%DLQ%%%.*s", SLICE_ARG(group)),
    };
    *reader = (struct story_reader){
        .group = group, .committed_offset = -1, .pulled_offset = -1, .hides_pops = true};
    for (size_t i = 0; i < sizeof topics / sizeof *topics; i++)
        message_ask_copies(j, broker, topics[i], s->key,
                           new_inquiry(j, (struct inquiry){ASKS_COPIES, reader}));
    h->consumer_group = group;
    struct request r = {.code = REQUEST_GET_CONSUMER_CONNECTION_LIST,
                        .kind = &consumer_connections_kind,
                        .header = h};
    job_ask(j, broker, &r, new_inquiry(j, (struct inquiry){ASKS_FILTER, reader}));
}

/* --- first round: the copies of no group, and the groups --- */

/* Only groups that the broker has named are asked about: some requests create a missing group. */
static void take_groups(struct job *j, struct story *s, const struct reply *r)
{
    struct group_list list;
    size_t asked = 0;
    if (!job_read(j, r, &group_list_bean, &list)) return;
    for (size_t i = 0; i < list.groups.count; i++) {
        if (s->group.p && !slice_eq(list.groups.items[i], s->group)) continue;
        if (asked++ < STORY_GROUPS_MAX) ask_group(j, s, &r->broker, list.groups.items[i]);
    }
    s->is_partial |= asked > STORY_GROUPS_MAX;
}

static void take_topic_replies(struct job *j)
{
    struct story *s = j->state;
    job_keep(j); /* The records may have filled the arena. */
    for (size_t i = 0; i < j->replies.list.count; i++) {
        const struct reply *r = j->replies.list.items[i];
        if (!is_usable(j, s, r)) continue;
        if (((const struct inquiry *)r->tag)->kind == ASKS_GROUPS) {
            take_groups(j, s, r);
        } else {
            take_copies(j, s, r);
        }
    }
    job_wait(j, take_group_replies);
}

void story_derive(struct job *j)
{
    const struct story *s = j->state;
    struct inquiry *copies = new_inquiry(j, (struct inquiry){ASKS_COPIES});
    struct inquiry *groups = new_inquiry(j, (struct inquiry){ASKS_GROUPS});
    struct topic_consume_by_who_header *h = job_take(j, sizeof *h);
    struct request r = {.code = REQUEST_QUERY_TOPIC_CONSUME_BY_WHO,
                        VISIBLE_ROWS_ONLY,
                        .kind = &topic_consume_by_who_kind,
                        .header = h};
    h->topic = s->topic;
    for (size_t i = 0; i < s->plain_brokers.list.count; i++) {
        const struct admin_broker *broker = &s->plain_brokers.list.items[i].broker;
        for (enum copy_place place = COPY_HALF; place < COPY_TOPIC; place++)
            message_ask_copies(j, broker, copy_place_topic(place), s->key, copies);
        message_ask_copies(j, broker, s->topic, s->key, copies);
        job_ask(j, broker, &r, groups);
    }
    job_wait(j, take_topic_replies);
}
