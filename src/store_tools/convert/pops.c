/* Turns each unacknowledged pop into a checkpoint in the commit log, which both brokers read.
 *
 * With RocksDB, Java commits the offset at which a pop begins. The store cannot tell that offset
 * from one that was reset, or committed by a pull. So only named groups move past their last pop.
 */
#include "store_tools/convert/conversion.h"

#include "codec/bytes/java_hash.h"
#include "codec/stored/copy_place.h"
#include "codec/stored/properties.h"
#include "timer/timer.h"

enum { APPENDS_AT_ONCE = 1024, NOTED_GROUPS_MAX = 100, CHECKPOINT_LEAD_MS = 1000 };

struct pop_pass {
    struct conversion *c;
    err_t (*visit)(struct pop_pass *pass, const struct pop_record *pop);
    struct store *store;
    struct inline_tasks *tasks;
    int64_t appended_count;
};

static err_t take_pop(void *ctx, struct slice key, struct slice value)
{
    struct pop_pass *pass = ctx;
    struct arena arena = ARENA_EMPTY;
    struct pop_record pop;
    (void)key; /* The value repeats it. */
    bool is_valid = java_pop_decode(value, &arena, &pop);
    pop.broker = slice_text(pass->c->options->config->broker.name);
    err_t e = is_valid ? pass->visit(pass, &pop) : conversion_unknown_entry();
    arena_done(&arena);
    return e;
}

static err_t run_pass(struct pop_pass *pass)
{
    return conversion_read(pass->c, "kvStore", "popState", take_pop, pass);
}

static struct slice checkpoint_key(struct conversion *c, const struct pop_record *pop)
{
    buf_clear(&c->key);
    pop_record_put_key(pop, &c->key);
    return buf_slice(&c->key);
}

/* A message further away may be in flight from before a reset of the offset. */
static bool is_within_one_pop(int64_t start, int64_t end)
{
    return start >= 0 && end > start && end - start <= POINT_MESSAGES_MAX;
}

static err_t note_in_flight(struct pop_pass *pass, const struct pop_record *pop)
{
    struct consumer_offset *o = convert_offset_of(pass->c, pop->topic, pop->group, pop->queue_id);
    int64_t end = pop->start_offset + 1;
    if (o->first_in_flight < 0 || pop->start_offset < o->first_in_flight)
        o->first_in_flight = pop->start_offset;
    if (is_within_one_pop(o->committed, end) && end > o->last_pop_end) o->last_pop_end = end;
    return NULL;
}

static bool is_pop_group(const struct conversion *c, struct slice group)
{
    struct slice rest = c->options->pop_groups, name;
    while (rest.n && slice_split(&rest, ',', &name)) {
        if (slice_eq(name, group)) return true;
    }
    return false;
}

static void pass_last_pop(struct consumer_offset *o)
{
    if (o->committed >= 0 && o->pulled > o->committed)
        o->committed = o->pulled;
    else if (o->last_pop_end && o->pulled < 0)
        o->committed = o->last_pop_end;
}

static void settle_offsets(struct conversion *c)
{
    /* With the buffer, a message that the database lacks may be unacknowledged. */
    bool is_complete = java_layout_has_setting(c, "popConsumerKVServiceEnable", "true") &&
                       !java_layout_has_setting(c, "enablePopBufferMerge", "true");
    const struct map_entry *entry;
    size_t noted_count = 0;
    bool has_pulled = false;
    for (size_t at = 0; (entry = map_next(&c->offsets.rows, &at));) {
        struct consumer_row *row = entry->value;
        struct slice group = entry->key, topic;
        bool repeats = false;
        slice_split(&group, '@', &topic);
        for (struct consumer_offset *o = row->queues; o < row->queues + row->count; o++) {
            if (is_complete && is_pop_group(c, group)) pass_last_pop(o);
            has_pulled |= o->pulled >= 0;
            repeats |= is_complete && o->committed >= 0 &&
                       (o->pulled < 0 ? o->last_pop_end : o->pulled) > o->committed;
            if (o->committed < 0) o->committed = o->first_in_flight;
        }
        if (repeats && noted_count++ < NOTED_GROUPS_MAX)
            buf_printf(&c->notes,
                       "Group %.*s gets its last messages of %.*s again. If it only pops, and was "
                       "not reset since, --pop-group prevents that.\n",
                       SLICE_ARG(group), SLICE_ARG(topic));
    }
    if (!has_pulled)
        buf_put_text(&c->notes,
                     "This layout does not store where a queue's last pop ended. Unless that pop "
                     "was empty, its messages can come again, as after a restart of Java.\n");
}

/* A message at or after the group's offset is popped from its queue again. */
static err_t plan_checkpoint(struct pop_pass *pass, const struct pop_record *pop)
{
    struct conversion *c = pass->c;
    if (pop->start_offset >= convert_offset_of(c, pop->topic, pop->group, pop->queue_id)->committed)
        return NULL;
    conversion_entry(c, &c->pops.unlogged, checkpoint_key(c, pop), 1);
    c->pops.count++;
    return NULL;
}

static err_t check_may_append(const struct conversion *c)
{
    const struct config *config = c->options->config;
    if (config->store.role == SLAVE || config->broker.controller_mode)
        return err_new(
            ERR_REFUSED,
            "kvStore has %zu unacknowledged messages, and only a fixed master can add them to its "
            "commit log: run 'mqadmin exportPopRecord' while this Java broker is the master",
            c->pops.count);
    if (!config->broker.name)
        return err_new(ERR_REFUSED, "the checkpoints of unacknowledged messages name their broker: "
                                    "add --set brokerName=NAME");
    if (!config->store.timer_wheel)
        return err_new(ERR_REFUSED, "unacknowledged messages need timerWheelEnable=true");
    return NULL;
}

err_t convert_pops_read(struct conversion *c)
{
    if (!c->layout.has_pop_database) return NULL;
    err_t e = run_pass(&(struct pop_pass){.c = c, .visit = note_in_flight});
    if (e) return e;
    settle_offsets(c);
    e = run_pass(&(struct pop_pass){.c = c, .visit = plan_checkpoint});
    return e || !c->pops.count ? e : check_may_append(c);
}

/* An interrupted conversion has appended some checkpoints already. */
void convert_pops_note(struct conversion *c, const struct message *m)
{
    if (!c->pops.unlogged.count || !slice_eq(m->topic, SLICE(TIMER_TOPIC))) return;
    struct slice topic = copy_destination(m), prefix = SLICE(REVIVE_TOPIC_PREFIX);
    if (slice_starts(topic, prefix) &&
        slice_eq(slice_skip(topic, prefix.n), slice_text(c->options->config->broker.cluster)))
        conversion_forget(c, &c->pops.unlogged, properties_get(m->properties, SLICE("UNIQ_KEY")),
                          1);
}

/* The receipt handles of Java's RocksDB pops name revive queue 0. */
static void put_properties(struct conversion *c, const struct pop_record *pop, struct buf *out)
{
    const struct config *config = c->options->config;
    struct buf topic = BUF_EMPTY;
    int64_t due_ms = pop->pop_ms + pop->invisible_ms - CHECKPOINT_LEAD_MS;
    if (due_ms < c->v.options->now_ms) due_ms = c->v.options->now_ms;
    buf_printf(&topic, REVIVE_TOPIC_PREFIX "%s", config->broker.cluster);
    properties_put(out, SLICE("TAGS"), pop_record_tag(POP_POINT));
    properties_put(out, SLICE("UNIQ_KEY"), checkpoint_key(c, pop));
    properties_put_number(out, SLICE("TIMER_DELIVER_MS"), due_ms);
    properties_put_number(out, SLICE("TIMER_OUT_MS"),
                          due_ms - due_ms % config->store.timer_tick_ms);
    properties_put(out, SLICE("REAL_TOPIC"), buf_slice(&topic));
    properties_put_number(out, SLICE("REAL_QID"), 0);
    buf_done(&topic);
}

static err_t append_checkpoint(struct pop_pass *pass, const struct pop_record *pop)
{
    struct conversion *c = pass->c;
    struct buf body = BUF_EMPTY, properties = BUF_EMPTY;
    struct appended appended;
    if (!map_get(&c->pops.unlogged, checkpoint_key(c, pop))) return NULL;
    pop_record_write(pop, &body);
    put_properties(c, pop, &properties);
    struct message m = {.topic = SLICE(TIMER_TOPIC),
                        .born_ms = c->v.options->now_ms,
                        .born_host = c->store_host,
                        .body = buf_slice(&body),
                        .properties = buf_slice(&properties),
                        .tag_hash = java_hash(pop_record_tag(POP_POINT))};
    err_t e = store_append(pass->store, &m, 1, STORE_WAIT_WRITE, NULL, NULL, &appended);
    if (++pass->appended_count % APPENDS_AT_ONCE == 0) inline_tasks_work(pass->tasks);
    buf_done(&body);
    buf_done(&properties);
    return e;
}

err_t convert_pops_write(struct conversion *c, struct store *store, struct inline_tasks *tasks)
{
    struct pop_pass pass = {c, append_checkpoint, store, tasks, 0};
    if (!c->pops.unlogged.count) return NULL;
    int64_t start = store_max_offset(store, SLICE(TIMER_TOPIC), 0);
    store_set_host(store, &c->store_host);
    err_t e = run_pass(&pass);
    inline_tasks_work(tasks);
    if (e || store_max_offset(store, SLICE(TIMER_TOPIC), 0) == start + pass.appended_count)
        return e;
    return err_new(ERR_IO, "cannot append to the commit log; see the preceding log lines");
}
