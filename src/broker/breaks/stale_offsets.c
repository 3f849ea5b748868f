#include "broker/breaks/stale_offsets.h"

#include "base/log.h"
#include "broker/breaks/breaks.h"
#include "broker/breaks/broadcasters.h"
#include "broker/breaks/offset_rules.h"
#include "broker/breaks/state.h"
#include "codec/lmq.h"
#include "codec/remoting/requests.h"

#include <assert.h>
#include <inttypes.h>

enum { LOOKUPS_MAX = 100000 };

/* One use of an offset, held against one break. */
struct check {
    struct broker *broker;
    const struct offset_use *use;
    struct topic_break *point;
    struct break_reader *reader; /* NULL until something is known of it */
    const char *client_id;       /* NULL unless the sender broadcasts */
    struct offset_facts facts;
};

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
    const struct topic_break *oldest = map_get(&feature_breaks(b)->table.topics, queue->topic);
    struct slice key = lookup_key(b, oldest, queue->queue_id, offset);
    return map_get(&sets[0], key) || map_get(&sets[1], key);
}

/* --- the facts --- */

static struct break_reader *find_reader(const struct check *c, const char *client_id)
{
    return map_get(&c->point->readers, breaks_reader_key(c->broker, &c->use->queue, client_id));
}

static void describe_sender(struct check *c)
{
    struct broker *b = c->broker;
    const struct offset_use *use = c->use;
    struct offset_facts *f = &c->facts;
    const struct member *member = members_find(&b->members, use->call->conn, use->consumer_group);
    f->is_member = member;
    f->is_push = member ? member->type == CONSUME_PASSIVELY : use->is_committing_pull;
    f->broadcasts = member && member->model == MODEL_BROADCASTING;
    f->may_be_closing = use->call->code == REQUEST_UPDATE_CONSUMER_OFFSET && !use->is_from_tool &&
                        breaks_is_former_group(b, use->queue.topic, use->consumer_group);
    if (!f->broadcasts) return;
    c->client_id = member->client->id;
    f->committed = -1;
    f->is_old_client =
        broadcasters_since(b, broadcasters_key(b, member, use->queue.topic)) <= c->point->at_ms;
}

static void describe_group(struct check *c)
{
    const struct group_queue *queue = &c->use->queue;
    const struct break_reader *group = find_reader(c, NULL);
    c->facts.group_stale_offset = group ? group->stale_offset : 0;
    c->facts.has_one_offset =
        c->broker->cfg->store.lmq && name_is_lmq(queue->group) && !name_is_lmq(queue->topic);
    c->facts.has_other_source = mappings_find(&c->broker->mappings, queue->topic) ||
                                !slice_eq(queue->group, c->use->consumer_group);
}

static void describe_reader(struct check *c)
{
    c->reader = find_reader(c, c->client_id);
    if (!c->reader) return;
    c->facts.has_reader = true;
    c->facts.reader = *c->reader;
    c->facts.is_same_connection = c->reader->conn_id == rpc_conn_id(c->use->call->conn);
}

/* Returns false, without facts, if the break cannot concern the sender. */
static bool begin_check(struct check *c, struct broker *b, const struct offset_use *use,
                        struct topic_break *point)
{
    int64_t end = break_end(point, use->queue.queue_id);
    int64_t committed = use->known ? use->known->committed : -1;
    if (usually(!offset_rules_may_concern(point, end, committed))) return false;
    *c = (struct check){b, use, point};
    c->facts = (struct offset_facts){
        .kind = point->kind,
        .end = end,
        .is_recent = tasks_wall_ms(b->tasks) - point->resumed_ms < BREAK_RETURN_MS,
        .offset = use->offset,
        .is_lite_pull = use->call->code == REQUEST_LITE_PULL_MESSAGE,
        .is_oneway = use->call->oneway,
        .was_looked_up = was_looked_up(c, use->offset),
        .has_sought = was_looked_up(c, seek_of(use->call)),
        .committed = committed,
    };
    describe_sender(c);
    describe_group(c);
    describe_reader(c);
    return true;
}

/* --- pulls --- */

static void set_reader(struct check *c, int64_t stale_offset, bool is_verified)
{
    if (!c->reader) {
        struct slice key = breaks_reader_key(c->broker, &c->use->queue, c->client_id);
        c->reader = break_ensure_reader(c->point, key);
    }
    breaks_set_reader(c->broker, c->point, c->reader, stale_offset, is_verified);
    c->reader->was_sent_back = !is_verified;
    c->reader->conn_id = rpc_conn_id(c->use->call->conn);
}

static struct pull_redirect send_back(struct check *c, enum pull_verdict verdict)
{
    const struct offset_use *use = c->use;
    bool is_again = verdict == PULL_SEND_BACK_AGAIN;
    struct pull_redirect redirect = {
        is_again ? RESPONSE_PULL_RETRY_IMMEDIATELY : RESPONSE_PULL_OFFSET_MOVED,
        offset_rules_resume_at(&c->facts),
    };
    assert(redirect.offset < use->offset); /* TB1: a redirect skips nothing. */
    int64_t known = c->facts.reader.stale_offset;
    set_reader(c, is_again || use->offset > known ? use->offset : known, false);
    log_often("offset.stale group=\"%.*s\" topic=\"%.*s\" queue=%d from=%" PRId64 " to=%" PRId64
              " text=\"the consumer is sent back, because its offset is from before %s\"",
              SLICE_ARG(use->queue.group), SLICE_ARG(use->queue.topic), use->queue.queue_id,
              use->offset, redirect.offset,
              c->point->kind == BREAK_DELETION ? "the topic was deleted"
                                               : "a restart or a change of master");
    return redirect;
}

static void accept_pull(struct check *c)
{
    const struct offset_use *use = c->use;
    const struct offset_facts *f = &c->facts;
    set_reader(c, use->offset < f->reader.stale_offset ? f->reader.stale_offset : 0, true);
    c->reader->last_offset = use->offset;
    /* Its first heartbeat may yet show that it broadcasts, and so make it another reader. */
    bool is_unknown_lite_pull = f->is_lite_pull && !f->is_member;
    if (is_unknown_lite_pull && !c->point->newer && use->offset <= f->end)
        stale_offsets_note_seek(c->broker, use->call, use->queue.topic, use->queue.queue_id);
}

bool stale_offsets_redirect(struct broker *b, const struct offset_use *pull,
                            struct pull_redirect *out)
{
    struct check c;
    struct topic_break *point = breaks_of_topic(b, pull->queue.topic);
    for (; point; point = point->newer) {
        if (!point->resumed_ms) point->resumed_ms = tasks_wall_ms(b->tasks);
        if (!begin_check(&c, b, pull, point)) continue;
        enum pull_verdict verdict = offset_rules_judge_pull(&c.facts);
        if (verdict == PULL_UNCONCERNED) continue;
        if (verdict != PULL_VERIFIED) {
            *out = send_back(&c, verdict);
            return true;
        }
        accept_pull(&c);
    }
    return false;
}

bool stale_offsets_await_check(struct broker *b, const struct offset_use *pull)
{
    struct check c;
    struct topic_break *point = map_get(&feature_breaks(b)->table.topics, pull->queue.topic);
    for (; point; point = point->newer) {
        if (!begin_check(&c, b, pull, point) || c.facts.reader.is_verified) continue;
        if (offset_rules_judge_pull(&c.facts) != PULL_UNCONCERNED) return true;
    }
    return false;
}

/* --- commits and queries --- */

bool stale_offsets_ignore_commit(struct broker *b, const struct offset_use *commit)
{
    struct check c;
    const struct queue_offsets *known = commit->known;
    struct topic_break *point = breaks_of_topic(b, commit->queue.topic);
    for (; point; point = point->newer) {
        if (!begin_check(&c, b, commit, point)) continue;
        c.facts.was_served = known && known->last.at_ms && commit->offset <= known->pulled;
        c.facts.queue_end = store_max_offset(b->store, commit->queue.topic, commit->queue.queue_id);
        if (!offset_rules_is_stale_commit(&c.facts)) continue;
        assert(commit->offset > c.facts.committed); /* A group can always move back. */
        return true;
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
