#include "broker/breaks/stale_offsets.h"

#include "base/log.h"
#include "broker/breaks/breaks.h"
#include "broker/breaks/broadcasters.h"
#include "broker/breaks/state.h"
#include "codec/lmq.h"
#include "codec/remoting/requests.h"

#include <inttypes.h>

enum { LOOKUPS_MAX = 100000 };

/* One use of an offset, held against one break. */
struct check {
    struct broker *broker;
    const struct offset_use *use;
    struct topic_break *point;
    struct break_reader *reader; /* NULL until something is known of it */
    const struct member *member; /* NULL without a heartbeat on this connection */
    const char *client_id;       /* NULL unless the member broadcasts */
    bool is_push;                /* The application cannot choose its offsets. */
    int64_t committed;
    int64_t end; /* of the queue, at the break */
};

static int64_t larger(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* --- offsets that clients have looked up since the break --- */

/* A seek is kept as a negative offset, which stands for its connection. */
static int64_t seek_of(const struct call *call)
{
    return -1 - (int64_t)(rpc_conn_id(call->conn) & INT64_MAX);
}

static struct slice lookup_key(struct broker *b, const struct topic_break *oldest, int32_t queue_id,
                               int64_t offset)
{
    struct buf *key = &feature_breaks(b)->key;
    const int64_t numbers[] = {oldest->at_ms, oldest->kind, queue_id, offset};
    buf_clear(key);
    buf_put(key, numbers, sizeof numbers);
    buf_put_slice(key, slice_text(oldest->topic));
    return buf_slice(key);
}

void stale_offsets_note_lookup(struct broker *b, struct slice topic, int32_t queue_id,
                               int64_t offset)
{
    const struct topic_break *oldest = breaks_of_topic(b, topic);
    struct map *recent = &feature_breaks(b)->lookups[0];
    if (!oldest) return;
    if (recent->count >= LOOKUPS_MAX) breaks_rotate_lookups(b);
    map_put(recent, lookup_key(b, oldest, queue_id, offset), b);
}

void stale_offsets_note_seek(struct broker *b, const struct call *call, struct slice topic,
                             int32_t queue_id)
{
    stale_offsets_note_lookup(b, topic, queue_id, seek_of(call));
}

static bool was_looked_up(const struct check *c, int64_t offset)
{
    struct broker *b = c->broker;
    const struct group_queue *queue = &c->use->queue;
    const struct map *sets = feature_breaks(b)->lookups;
    struct slice key = lookup_key(b, breaks_of_topic(b, queue->topic), queue->queue_id, offset);
    return map_get(&sets[0], key) || map_get(&sets[1], key);
}

/* --- readers --- */

static struct break_reader *find_reader(const struct check *c, const char *client_id)
{
    return map_get(&c->point->readers, breaks_reader_key(c->broker, &c->use->queue, client_id));
}

static int64_t stale_offset_of(const struct break_reader *reader)
{
    return reader ? reader->stale_offset : 0;
}

static bool is_groups_stale_offset(const struct check *c)
{
    return c->use->offset > 0 && c->use->offset == stale_offset_of(find_reader(c, NULL));
}

/* A libskylark consumer that ends commits on a new connection without a heartbeat. */
static bool may_be_last_commit(const struct check *c)
{
    const struct offset_use *use = c->use;
    return use->call->code == REQUEST_UPDATE_CONSUMER_OFFSET && !c->member &&
           c->point->kind == BREAK_DELETION && !use->is_from_tool &&
           breaks_is_former_group(c->broker, use->queue.topic, use->consumer_group);
}

/* Returns whether a sender of which nothing is known may have an offset from before the break. */
static bool is_suspect(const struct check *c)
{
    const struct offset_use *use = c->use;
    struct broker *b = c->broker;
    bool keeps_offsets = c->is_push || use->call->code == REQUEST_LITE_PULL_MESSAGE;
    /* An LMQ group keeps one offset for all queues of an ordinary topic. */
    if (b->cfg->store.lmq && name_is_lmq(use->queue.group) && !name_is_lmq(use->queue.topic))
        return false;
    /* Pops or a tool have moved the group since the break. */
    if (c->committed > c->end) return false;
    if (c->point->kind == BREAK_CLEAN_START && !c->client_id)
        return c->committed >= 0 && (keeps_offsets || use->call->oneway);
    if (c->committed >= 0) return true;
    /* A static topic's other broker, or another class, may have given it the offset. */
    if (mappings_find(&b->mappings, use->queue.topic) ||
        !slice_eq(use->queue.group, use->consumer_group))
        return false;
    if (!c->client_id) return keeps_offsets || use->call->oneway || may_be_last_commit(c);
    if (broadcasters_since(b, broadcasters_key(b, c->member, use->queue.topic)) <= c->point->at_ms)
        return true;
    /* Later, an unknown client id is more likely a restarted client that has kept valid offsets. */
    bool is_recent = tasks_wall_ms(b->tasks) - c->point->resumed_ms < BREAK_RETURN_MS;
    return is_recent || is_groups_stale_offset(c);
}

/* Returns false if the break does not concern the sender. */
static bool begin_check(struct check *c)
{
    const struct offset_use *use = c->use;
    c->end = break_end(c->point, use->queue.queue_id);
    c->committed = use->known ? use->known->committed : -1;
    if (usually(c->committed > c->end) && !break_is_certain(c->point)) return false;
    c->member = members_find(&c->broker->members, use->call->conn, use->consumer_group);
    c->is_push = c->member ? c->member->type == CONSUME_PASSIVELY : use->is_committing_pull;
    if (c->member && c->member->model == MODEL_BROADCASTING) {
        c->client_id = c->member->client->id;
        c->committed = -1;
    }
    c->reader = find_reader(c, c->client_id);
    return c->reader || is_suspect(c);
}

static void set_reader(struct check *c, int64_t stale_offset, bool is_verified)
{
    if (!c->reader) {
        struct slice key = breaks_reader_key(c->broker, &c->use->queue, c->client_id);
        c->reader = break_ensure_reader(c->point, key);
    }
    breaks_set_reader(c->broker, c->point, c->reader, stale_offset, is_verified);
}

/* --- pulls --- */

static bool repeats_after_redirect(const struct check *c)
{
    return c->reader && c->reader->was_sent_back &&
           c->reader->conn_id == rpc_conn_id(c->use->call->conn);
}

static bool is_chosen(const struct check *c)
{
    if (!c->is_push && repeats_after_redirect(c)) return true;
    /* A lookup may have been a monitor's, so it counts only if nothing speaks against it. */
    if (is_groups_stale_offset(c) || (c->is_push && !c->client_id)) return false;
    if (!c->is_push && was_looked_up(c, seek_of(c->use->call))) return true;
    return !stale_offset_of(c->reader) && was_looked_up(c, c->use->offset);
}

static bool is_stale_pull(const struct check *c)
{
    int64_t offset = c->use->offset;
    if (offset <= larger(c->end, c->committed)) return false;
    if (c->reader && offset <= c->reader->last_offset) return false;
    if (!c->reader || !c->reader->is_verified) return !is_chosen(c);
    /* A broadcasting Java client never lowers the offset in its file, and restarts from it. */
    return c->client_id && offset == c->reader->stale_offset &&
           c->reader->conn_id != rpc_conn_id(c->use->call->conn);
}

/* A push consumer drops its buffer, so it must get again all that it has not committed. */
static int64_t resume_offset(const struct check *c)
{
    if (c->committed >= 0) return c->committed;
    if (c->client_id) return larger(c->end, c->reader->last_offset);
    return c->is_push ? 0 : c->end;
}

static struct pull_redirect send_back(struct check *c)
{
    const struct offset_use *use = c->use;
    /* After PULL_OFFSET_MOVED, a broadcasting Java client reads the old offset from its file. */
    bool ignores_move = c->client_id && repeats_after_redirect(c);
    set_reader(c, ignores_move ? use->offset : larger(stale_offset_of(c->reader), use->offset),
               false);
    struct pull_redirect redirect = {
        ignores_move ? RESPONSE_PULL_RETRY_IMMEDIATELY : RESPONSE_PULL_OFFSET_MOVED,
        resume_offset(c),
    };
    log_often("offset.stale group=\"%.*s\" topic=\"%.*s\" queue=%d from=%" PRId64 " to=%" PRId64
              " text=\"the consumer is sent back, because its offset is from before %s\"",
              SLICE_ARG(use->queue.group), SLICE_ARG(use->queue.topic), use->queue.queue_id,
              use->offset, redirect.offset,
              c->point->kind == BREAK_DELETION ? "the topic was deleted"
                                               : "a restart or a change of master");
    c->reader->was_sent_back = true;
    c->reader->conn_id = rpc_conn_id(use->call->conn);
    return redirect;
}

static void accept_pull(struct check *c)
{
    const struct offset_use *use = c->use;
    int64_t stale_offset = stale_offset_of(c->reader);
    set_reader(c, use->offset < stale_offset ? stale_offset : 0, true);
    c->reader->was_sent_back = false;
    c->reader->conn_id = rpc_conn_id(use->call->conn);
    c->reader->last_offset = use->offset;
    /* Its first heartbeat may yet show that it broadcasts, and so make it another reader. */
    if (!c->member && use->call->code == REQUEST_LITE_PULL_MESSAGE && !c->point->newer &&
        use->offset <= c->end)
        stale_offsets_note_seek(c->broker, use->call, use->queue.topic, use->queue.queue_id);
}

/* A tool may read under a group's name. That says nothing about the group's consumers. */
static bool is_bystander(const struct check *c)
{
    const struct offset_use *use = c->use;
    if (c->member || c->is_push || use->call->code == REQUEST_LITE_PULL_MESSAGE) return false;
    bool resumes = use->offset >= c->committed && use->offset <= c->end;
    return !resumes && !stale_offset_of(c->reader);
}

bool stale_offsets_redirect(struct broker *b, const struct offset_use *pull,
                            struct pull_redirect *out)
{
    struct topic_break *point = breaks_of_topic(b, pull->queue.topic);
    for (; point; point = point->newer) {
        struct check c = {b, pull, point};
        if (!point->resumed_ms) point->resumed_ms = tasks_wall_ms(b->tasks);
        if (!begin_check(&c) || is_bystander(&c)) continue;
        if (is_stale_pull(&c)) {
            *out = send_back(&c);
            return true;
        }
        accept_pull(&c);
    }
    return false;
}

bool stale_offsets_await_check(struct broker *b, const struct offset_use *pull)
{
    struct topic_break *point = map_get(&feature_breaks(b)->table.topics, pull->queue.topic);
    for (; point; point = point->newer) {
        struct check c = {b, pull, point};
        if (begin_check(&c) && !is_bystander(&c) && !(c.reader && c.reader->is_verified))
            return true;
    }
    return false;
}

/* --- commits and queries --- */

static bool is_stale_commit(const struct check *c)
{
    const struct offset_use *use = c->use;
    if (use->offset <= larger(c->end, c->committed)) return false;
    bool is_verified = c->reader && c->reader->is_verified;
    bool may_be_old = use->offset <= stale_offset_of(c->reader);
    bool was_served = use->known && use->known->last.at_ms && use->offset <= use->known->pulled;
    if (was_served && (is_verified || !c->member)) return false;
    if (c->member || c->is_push || use->call->oneway || may_be_last_commit(c)) {
        if (may_be_old || is_verified) return may_be_old;
        return c->is_push || !was_looked_up(c, seek_of(use->call));
    }
    /* A tool may set any offset that the queue has. */
    return may_be_old &&
           use->offset > store_max_offset(c->broker->store, use->queue.topic, use->queue.queue_id);
}

bool stale_offsets_ignore_commit(struct broker *b, const struct offset_use *commit)
{
    struct topic_break *point = breaks_of_topic(b, commit->queue.topic);
    for (; point; point = point->newer) {
        struct check c = {b, commit, point};
        if (begin_check(&c) && is_stale_commit(&c)) return true;
    }
    return false;
}

void stale_offsets_note_query(struct broker *b, const struct group_queue *queue)
{
    struct topic_break *point = breaks_of_topic(b, queue->topic);
    const struct topic *topic = point ? topics_find(b->topics, queue->topic) : NULL;
    if (!topic || queue->queue_id < 0 || queue->queue_id >= topic->config.read_queues) return;
    int64_t committed = offsets_query(b->offsets, queue->topic, queue->group, queue->queue_id);
    if (committed < 0 && !groups_find(b->groups, queue->group)) return;
    for (; point; point = point->newer) {
        if (committed > break_end(point, queue->queue_id)) continue;
        struct break_reader *reader = break_ensure_reader(point, breaks_reader_key(b, queue, NULL));
        /* Another member may still hold a known stale offset; this one will pull at a valid one. */
        bool gets_offset = committed >= 0 || map_get(&point->former_groups, queue->group);
        if (!reader->stale_offset || !gets_offset) breaks_set_reader(b, point, reader, 0, true);
    }
}
