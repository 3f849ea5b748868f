#include "broker/transaction/transaction.h"

#include "broker/breaks/breaks.h"
#include "broker/resize/drain_state/blockers.h"
#include "broker/feature.h"
#include "broker/handlers.h"
#include "broker/intake/intake.h"
#include "broker/replicated/replicated.h"
#include "broker/write_gate.h"

#include "base/clamped.h"
#include "base/log.h"
#include "broker/disk/tier_reads.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "codec/transaction_owner.h"
#include "store/hold.h"
#include "store/replica.h"
#include "store/tier.h"
#include "store/try_read.h"

#include <stdlib.h>

/* Of what arrives in a turn all is read in it, as a rule: ends come as fast as half messages do. */
enum { READS_AT_ONCE = 64, READ_MESSAGES = 64, READ_BYTES = 1 << 20, LATE_MAX = 65536 };

static const struct slice group = {(const uint8_t *)"CID_RMQ_SYS_TRANS", 17};

/* --- reading the two queues --- */

static MUST_CHECK bool read_queue(struct transactions *t, struct slice topic, int64_t offset, struct read_result *out)
{
    struct read_request r = {
        .topic = topic, .queue_id = 0, .offset = offset, .max_messages = READ_MESSAGES, .max_bytes = READ_BYTES, .max_scan = READ_MESSAGES,
    };
    return store_try_read(t->broker->store, &r, out);
}

static void each_record(struct read_result *r, void (*take)(struct transactions *t, const struct message *m), struct transactions *t)
{
    for (size_t i = 0; i < r->slices; i++) {
        struct slice rest = r->slice[i].bytes;
        struct message m;
        while (rest.n && record_read(rest, &m) == RECORD_WHOLE) {
            take(t, &m);
            rest = slice_skip(rest, record_read_size(&m));
        }
    }
    read_result_release(r);
}

static void add_ended(void *ctx, int64_t offset) { halves_add_ended(ctx, offset); }

static void take_op(struct transactions *t, const struct message *m)
{
    if (!slice_eq(properties_get(m->properties, SLICE("TAGS")), SLICE("d"))) return;
    int64_t largest = ops_read(m->body, add_ended, &t->halves);
    if (largest >= 0) halves_note_op(&t->halves, m->queue_offset, largest);
}

static void show_count(struct transactions *t) { metric_set(&t->broker->metrics, METRIC_HALF_MESSAGES, (int64_t)t->halves.count); }

static void take_half(struct transactions *t, const struct message *m)
{
    struct half_facts facts;
    if (!half_facts_read(m, &facts)) {
        log_warn("transaction.not_understood queue_offset=%lld log_offset=%lld text=\"skipped an "
                 "invalid half message; it is not checked or delivered\"",
                 (long long)m->queue_offset,
                 (long long)m->log_offset);
        return;
    }
    struct half copy = {
        .first_offset = facts.first_offset, .queue_offset = m->queue_offset, .log_offset = m->log_offset, .born_ms = m->born_ms,
        .immunity_ms = half_immunity_ms(&facts), .checks = facts.checks,
        .first_store_ms = facts.first_store_ms, .is_java_copy = facts.checks && facts.first_offset == m->queue_offset,
        .topic = facts.topic, .group_hash = map_hash(facts.group),
        .sure = m->queue_offset >= t->inherited_end || !facts.unique_key.n || !t->broker->cfg->store.index,
    };
    if (halves_see(&t->halves, &copy)) checks_arm(t);
    show_count(t);
}

/* Where to read on after this result, or -1: that was all. */
static int64_t find_next(const struct read_result *r, int64_t offset)
{
    bool more = r->status == READ_FOUND || r->status == READ_NO_MATCH || r->status == READ_MESSAGE_GONE || r->status == READ_OFFSET_TOO_SMALL;
    return more && r->next_offset > offset ? r->next_offset : -1;
}

enum reading { READING_MORE, READING_COLD, READING_DONE };

static MUST_CHECK enum reading read_more(struct transactions *t)
{
    struct read_result r;
    bool ops = !t->ops_read;
    int64_t *at = ops ? &t->op_end : &t->halves.next;
    if (!read_queue(t, ops ? OP_TOPIC : HALF_TOPIC, *at, &r)) return READING_COLD;
    int64_t next = find_next(&r, *at);
    each_record(&r, ops ? take_op : take_half, t);
    if (next > *at) *at = next;   /* also over what is damaged or gone */
    if (next >= 0) return READING_MORE;
    if (!ops) return READING_DONE;
    halves_sort_ended(&t->halves);
    t->ops_read = true;
    return READING_MORE;
}

static void begin_again(struct transactions *t, struct list *late);

static void is_read(struct transactions *t)
{
    if (!t->ready) {
        t->ready = true;
        halves_forget_ended(&t->halves);
        if (t->halves.count && !t->broker->cfg->store.index) commit_search_start(t);
        if (t->halves.count)
            log_info("transaction.open count=%zu text=\"restored unresolved transactions from the "
                     "previous run\"", t->halves.count);
    }
    begin_again(t, &t->late);
}

static void on_fetched(struct disk_wait *w, bool stopping);

static void read_on(struct transactions *t)
{
    struct broker *b = t->broker;
    t->reading = true;
    for (int i = 0; i < READS_AT_ONCE; i++) {
        enum reading result = read_more(t);
        if (result == READING_DONE) {
            t->reading = false;
            is_read(t);
            return;
        }
        if (result == READING_MORE) continue;
        t->disk.go_on = on_fetched;
        disk_wait(b, &t->disk);
        return;
    }
    timer_start(b->tasks, &t->more, 0);
}

static void on_fetched(struct disk_wait *w, bool stopping)
{
    if (!stopping) read_on(LIST_OWNER(w, struct transactions, disk));
}

static void on_more(void *ctx) { read_on(ctx); }

bool transactions_is_open(const struct broker *b, const struct message *half)
{
    struct half_facts facts;
    struct transactions *t = feature_transactions(b);
    return t && half_facts_read(half, &facts) && halves_find(&t->halves, facts.first_offset);
}

bool transactions_are_known(const struct broker *b)
{
    return feature_transactions(b) && feature_transactions(b)->ready;
}

void transactions_arrived(struct transactions *t)
{
    if (t && !t->reading && !t->broker->stopping) read_on(t);
}

/* --- requests that came too early --- */

struct late_call {
    struct list_node node;
    struct disk_wait disk;
    struct transactions *t;
    struct call *call;
    struct frame *frame;
};

static struct late_call *late_new(struct transactions *t, struct call *call)
{
    struct late_call *late = must_zero(sizeof *late);
    late->t = t;
    late->call = call;
    late->frame = frame_copy(call->frame);
    call->frame = late->frame;
    call->body = late->frame->body;
    return late;
}

/* Also when the connection is gone meanwhile: a producer that ends a transaction waits for no answer. */
static void go_on(struct late_call *late, bool stopping)
{
    if (stopping) call_drop(late->call);
    else broker_dispatch(late->t->broker, late->call);
    free(late->frame);
    free(late);
}

void transactions_later(struct transactions *t, struct half *half, struct call *call)
{
    if (t->late_count == LATE_MAX) {
        call_fail(call, err_new(ERR_BUSY,
                                "%d requests are already waiting for transaction state to be "
                                "loaded; retry later", LATE_MAX));
        return;
    }
    list_add(half ? &half->late : &t->late, &late_new(t, call)->node);
    t->late_count++;
}

static void let_go_on(struct transactions *t, struct list *calls)
{
    while (!list_empty(calls)) {
        struct late_call *late = LIST_OWNER(list_first(calls), struct late_call, node);
        list_remove(&late->node);
        t->late_count--;
        go_on(late, t->broker->stopping);
    }
}

static void on_due(void *ctx)
{
    struct transactions *t = ctx;
    struct list due;
    list_move(&t->due, &due);   /* what waits again does so behind these */
    let_go_on(t, &due);
}

/* In a turn of their own: whoever tells may be in the middle of something. */
static void begin_again(struct transactions *t, struct list *late)
{
    while (!list_empty(late)) {
        struct list_node *node = list_first(late);
        list_remove(node);
        list_add(&t->due, node);
    }
    if (!list_empty(&t->due) && !t->wake.armed) timer_start(t->broker->tasks, &t->wake, 0);
}

void transactions_release(struct transactions *t, struct half *half)
{
    half->busy = false;
    begin_again(t, &half->late);
}

static void late_fetched(struct disk_wait *w, bool stopping) { go_on(LIST_OWNER(w, struct late_call, disk), stopping); }

void transactions_fetch(struct transactions *t, struct call *call)
{
    struct late_call *late = late_new(t, call);
    late->disk.go_on = late_fetched;
    disk_wait(t->broker, &late->disk);
}

/* --- answers to repeated ends --- */

struct repeated_end {
    struct broker *broker;
    struct call *call;
    bool commits;
};

static void on_rollback_stored(void *ctx, err_t e)
{
    struct repeated_end *end = ctx;
    e = replicated_append_outcome(end->broker, e);
    if (e) {
        call_fail(end->call, e);
    } else {
        outcome_answer(OUTCOME_ROLLED_BACK, end->commits, end->call);
    }
    free(end);
}

/* A one-way rollback exists only in memory until its op record is written. It is reported once a
 * record that follows all pending ones is stored, so that a crash cannot undo the answer. */
static void answer_when_stored(struct transactions *t, struct call *call, int64_t first_offset,
                               enum outcome outcome, bool commits)
{
    if (outcome != OUTCOME_ROLLED_BACK || call->oneway || (!t->ops.n && !t->ops_writing)) {
        outcome_answer(outcome, commits, call);
        return;
    }
    struct half ended = {.first_offset = first_offset, .queue_offset = first_offset};
    struct repeated_end *end = must_alloc(sizeof *end);
    *end = (struct repeated_end){t->broker, call, commits};
    ops_flush(t);
    err_t e = ops_write(t, &ended, on_rollback_stored, end);
    if (e) on_rollback_stored(end, e);
}

/* --- looking for what an earlier run ended --- */

/* Where it may be: a message that is due later waits in one of two topics; what was asked after often enough may be given up. */
enum { IN_ITS_TOPIC, IN_SCHEDULE, IN_WHEEL, GIVEN_UP, PLACES };

struct lookup {
    int64_t end_ms;     /* The later messages of `place` have been searched. */
    struct list_node node;
    struct transactions *t;     /* NULL: the broker is going */
    int64_t name;
    int64_t born_ms;
    int64_t log_offset, store_ms;   /* of the half message */
    struct buf texts;           /* topic, key and owner */
    struct slice topic, key, owner;
    int place;
    unsigned places;            /* still to be looked at: a bit for each */
    bool ask;
    struct call *call;          /* a repeated end that waits for the outcome; NULL: it is open */
    bool commits;               /* what that call asks for */
};

static void look(struct lookup *l);

static bool has_ended(const struct lookup *l, const struct store_found *found)
{
    for (size_t i = 0; i < found->count; i++) {
        struct message m;
        if (record_read(found->record[i].bytes, &m) != RECORD_WHOLE || m.born_ms != l->born_ms) continue;
        /* This is an earlier send of the message, which went with its topic. */
        if (m.log_offset < l->log_offset && breaks_precedes_deletion(l->t->broker, l->topic, m.log_offset)) continue;
        /* Another user can commit a message of its own with the same key and time. */
        if (l->owner.n && !slice_eq(properties_get(m.properties, PROPERTY_TRANSACTION_OWNER), l->owner)) continue;
        if (l->place == GIVEN_UP || (m.sys_flag & SYS_FLAG_TRANSACTION_MASK) == SYS_FLAG_TRANSACTION_COMMIT) return true;
    }
    return false;
}

static void lookup_free(struct lookup *l)
{
    if (l->t) list_remove(&l->node);
    if (l->t) l->t->lookup_count--;
    buf_done(&l->texts);
    free(l);
}

/* Java's copy of a half message does not name the earlier one, which then only seems to have ended. */
static bool may_be_open_as_copy(const struct lookup *l)
{
    if (l->name >= l->t->inherited_end) return false;
    LIST_EACH(&l->t->halves.open, node) {
        const struct half *half = LIST_OWNER(node, struct half, node);
        if (half->is_java_copy && half->first_offset > l->name && half->born_ms == l->born_ms && slice_eq(half->topic, l->topic)) return true;
    }
    return false;
}

static void looked_up(struct lookup *l, bool ended)
{
    struct transactions *t = l->t;
    enum outcome found = l->place == GIVEN_UP ? OUTCOME_GIVEN_UP : OUTCOME_COMMITTED;
    if (l->call && !ended && may_be_open_as_copy(l)) {
        call_fail(l->call, err_new(ERR_REFUSED, "the transaction may still be open as a copy that a Java broker stored; "
                                                "a transaction check will then ask the producer for the outcome"));
        return;
    }
    if (l->call) {
        answer_when_stored(t, l->call, l->name, ended ? found : OUTCOME_ROLLED_BACK, l->commits);
        return;
    }
    struct half *half = halves_find(&t->halves, l->name);
    half->sure = true;
    transactions_release(t, half);
    if (ended) {
        log_often("transaction.ended_before queue_offset=%lld key=\"%.*s\"", (long long)half->queue_offset, SLICE_ARG(l->key));
        transactions_ended(t, half, found);
    } else if (l->ask) {
        checks_ask(t, half);
    }
}

static void refuse_unknown(struct call *call)
{
    call_fail(call, err_new(ERR_NOT_AVAILABLE, "the transaction's outcome is unknown while the key "
                                               "index cannot be written or is catching up; retry later"));
}

/* The transaction may have been committed already. The next check or end looks it up again. */
static void leave_unknown(struct lookup *l)
{
    struct transactions *t = l->t;
    if (l->call) {
        refuse_unknown(l->call);
        return;
    }
    struct half *half = halves_find(&t->halves, l->name);
    LIST_EACH(&half->late, node) {
        struct late_call *late = LIST_OWNER(node, struct late_call, node);
        list_remove(node);
        t->late_count--;
        refuse_unknown(late->call);
        free(late->frame);
        free(late);
    }
    transactions_release(t, half);
}

static void on_found(void *ctx, struct store_found *found)
{
    struct lookup *l = ctx;
    bool ended = l->t && has_ended(l, found);
    for (size_t i = 0; i < found->count; i++) pin_release(&found->record[i]);
    int64_t resume_ms = found->error ? tier_search_resume_ms(slice_text(found->error)) : INT64_MAX;
    bool resumes = resume_ms < l->end_ms && !l->call;   /* A retry would search the same newest files again. */
    if (l->t && !ended && (resumes || (!found->incomplete && l->places))) {
        if (resumes) l->places |= 1 << l->place;
        l->end_ms = resume_ms;
        look(l);
        return;
    }
    struct transactions *t = l->t;
    if (t && !ended && found->incomplete) leave_unknown(l);
    else if (t) looked_up(l, ended);
    lookup_free(l);
    if (t) checks_resume(t);
}

static void look(struct lookup *l)
{
    enum { CLOCK_MARGIN_MS = 3600000 };
    const struct slice topic[PLACES] = {
        [IN_ITS_TOPIC] = l->topic, [IN_SCHEDULE] = SLICE("SCHEDULE_TOPIC_XXXX"), [IN_WHEEL] = SLICE("rmq_sys_wheel_timer"),
        [GIVEN_UP] = GIVEN_UP_TOPIC,
    };
    l->place = __builtin_ctz(l->places);
    l->places &= l->places - 1;
    struct store_find f = {
        .topic = topic[l->place], .key = l->key, .begin_ms = 0, .end_ms = l->end_ms, .max = FIND_MAX,
        .is_local = l->log_offset >= store_log_min(l->t->broker->store),   /* The copy comes after the half message. */
    };
    if (!f.is_local) f.begin_ms = clamped_minus(l->store_ms, CLOCK_MARGIN_MS);   /* A search of the whole tier would miss its deadline. */
    store_find(l->t->broker->store, &f, on_found, l);
}

static struct lookup *lookup_new(struct transactions *t, const struct message *m,
                                 const struct half_facts *facts)
{
    struct known_properties known;
    struct lookup *l = must_zero(sizeof *l);
    known_properties_read(m->properties, &known);
    l->t = t;
    l->name = facts->first_offset;
    l->born_ms = m->born_ms;
    l->log_offset = m->log_offset;
    l->store_ms = m->store_ms;
    l->end_ms = INT64_MAX;
    buf_put_slice(&l->texts, facts->topic);
    buf_put_slice(&l->texts, facts->unique_key);
    buf_put_slice(&l->texts, facts->owner);
    l->owner = slice_of(l->texts.p + l->texts.n - facts->owner.n, facts->owner.n);
    l->topic = slice_of(l->texts.p, facts->topic.n);
    l->key = slice_of(l->texts.p + facts->topic.n, facts->unique_key.n);
    l->places = 1 << IN_ITS_TOPIC;
    if (known.delay_level.n || known_has_timer(&known)) l->places |= 1 << IN_SCHEDULE | 1 << IN_WHEEL;
    list_add(&t->lookups, &l->node);
    t->lookup_count++;
    return l;
}

void transactions_look_up(struct transactions *t, struct half *half, const struct message *m, const struct half_facts *facts, bool ask)
{
    struct lookup *l = lookup_new(t, m, facts);
    if (half->checks >= t->broker->cfg->broker.transaction_check_max) l->places |= 1 << GIVEN_UP;
    l->ask = ask;
    half->busy = true;
    look(l);
}

/* The index knows committed and given-up messages; a transaction that is neither was rolled back.
 * One that was given up may have been resumed and committed since, so it is looked up as well. */
void transactions_answer_ended(struct transactions *t, struct call *call, const struct message *m,
                               const struct half_facts *facts, bool commits)
{
    enum { LOOKUPS_MAX = 1024 };
    enum outcome known = outcomes_find(&t->outcomes, facts->first_offset);
    bool is_final = known == OUTCOME_COMMITTED || known == OUTCOME_ROLLED_BACK;
    if (store_log_visible(t->broker->store) < t->unconfirmed_end) {
        call_fail(call, err_new(ERR_NOT_AVAILABLE, "the in-sync replicas have not confirmed the "
                                                   "latest transaction outcomes yet; retry"));
    } else if (is_final || call->oneway || !facts->unique_key.n || !t->broker->cfg->store.index) {
        answer_when_stored(t, call, facts->first_offset, known, commits);
    } else if (t->lookup_count >= LOOKUPS_MAX) {
        call_fail(call, err_new(ERR_BUSY,
                                "%d transaction outcomes are already being looked up; retry later",
                                LOOKUPS_MAX));
    } else {
        struct lookup *l = lookup_new(t, m, facts);
        l->places |= 1 << GIVEN_UP;
        l->call = call;
        l->commits = commits;
        look(l);
    }
}

/* --- what ends --- */

void transactions_ended(struct transactions *t, struct half *half, enum outcome outcome)
{
    ops_add(t, half);
    transactions_forget(t, half, outcome);
}

void transactions_forget(struct transactions *t, struct half *half, enum outcome outcome)
{
    outcomes_record(&t->outcomes, half->first_offset, outcome);
    halves_remove(&t->halves, half);
    show_count(t);
    checks_arm(t);   /* also the progress has to be noted */
}

err_t transactions_put(struct transactions *t, struct message *m, append_done *done, void *ctx, struct appended *out)
{
    struct known_properties known;
    known_properties_read(m->properties, &known);
    intake_keys(&known, m);
    return write_gate_append_followup(t->broker, m, done, ctx, out);
}

/* --- life --- */

/* Where an earlier run came to, at the most where the queue ends: the file of offsets may know more than a log that lost its end. */
static int64_t begin_of(struct broker *b, struct slice topic)
{
    int64_t committed = offsets_query(b->offsets, topic, group, 0), max = store_max_offset(b->store, topic, 0);
    return committed < 0 ? 0 : committed < max ? committed : max;
}

/* --- transaction.c --- */
static err_t transactions_start(struct broker *b)
{
    struct transactions *t = must_zero(sizeof *t);
    t->broker = b;
    halves_init(&t->halves);
    list_init(&t->late);
    list_init(&t->due);
    list_init(&t->lookups);
    timer_init(&t->more, on_more, t);
    timer_init(&t->wake, on_due, t);
    ops_init(t);
    checks_init(t);
    t->halves.next = begin_of(b, HALF_TOPIC);
    t->op_end = begin_of(b, OP_TOPIC);
    t->committed = (struct transaction_progress){.half_offset = t->halves.next, .op_offset = t->op_end};
    t->inherited_end = store_max_offset(b->store, HALF_TOPIC, 0);
    read_on(t);
    feature_set_transactions(b, t);
    return NULL;
}

/* Before the store is closed: writes down what is known, and lets go who waits. */
static void transactions_end(struct broker *b)
{
    struct transactions *t = feature_transactions(b);
    timer_stop(t->broker->tasks, &t->more);
    timer_stop(t->broker->tasks, &t->wake);
    checks_end(t);
    commit_search_cancel(t);
    let_go_on(t, &t->late);
    let_go_on(t, &t->due);
    LIST_EACH(&t->halves.open, node) let_go_on(t, &LIST_OWNER(node, struct half, node)->late);
    ops_flush(t);
    timer_stop(t->broker->tasks, &t->ops_timer);
    LIST_EACH(&t->lookups, node) {
        struct lookup *l = LIST_OWNER(node, struct lookup, node);
        list_remove(node);
        l->t = NULL;
        if (l->call) call_drop(l->call);
    }
}

static void commit_one(struct broker *b, struct slice topic, int64_t offset)
{
    if (offsets_query(b->offsets, topic, group, 0) != offset) offsets_commit(b->offsets, SLICE("broker"), topic, group, 0, offset);
}

void transactions_note_resumed(struct transactions *t, int64_t queue_offset)
{
    struct broker *b = t->broker;
    int64_t next = offsets_query(b->offsets, GIVEN_UP_TOPIC, group, 0);
    int64_t oldest = 0;
    store_forget_cold(b->store);   /* An earlier reader's miss says nothing about this read. */
    /* Without the queue's start, the offset only moves on from its own place. */
    if (!store_try_min_offset(b->store, GIVEN_UP_TOPIC, 0, &oldest)) store_forget_cold(b->store);
    if (queue_offset == (next > oldest ? next : oldest)) commit_one(b, GIVEN_UP_TOPIC, queue_offset + 1);
}

void transactions_commit_progress(struct transactions *t, const struct transaction_progress *p)
{
    commit_one(t->broker, HALF_TOPIC, p->half_offset);
    commit_one(t->broker, OP_TOPIC, p->op_offset);
    t->committed = *p;
}

struct transaction_progress transactions_progress(struct transactions *t)
{
    int64_t begin = halves_begin(&t->halves);
    return (struct transaction_progress){begin, halves_op_begin(&t->halves, begin, t->op_end), 0};
}

/* After it. `clean`: everything is on disk. */
static err_t transactions_free(struct broker *b, bool clean)
{
    struct transactions *t = feature_transactions(b);
    if (clean && t->ready) {
        struct transaction_progress p = transactions_progress(t);
        transactions_commit_progress(t, &p);
    }
    buf_done(&t->ops);
    halves_done(&t->halves);
    outcomes_done(&t->outcomes);
    free(t);
    return NULL;
}

static void on_arrived(struct broker *b, struct slice topic, int32_t queue_id, int64_t end)
{
    (void)queue_id;
    (void)end;
    if (slice_eq(topic, HALF_TOPIC)) transactions_arrived(feature_transactions(b));
}

/* An op record stays as long as a half message that it names, which a start would take for open. */
static void hold_ops(struct transactions *t)
{
    struct store *s = t->broker->store;
    int64_t half_min = 0;
    if (store_tier_status(s).state == TIER_OFF) return;
    if (!store_try_min_offset(s, HALF_TOPIC, 0, &half_min)) store_forget_cold(s);
    if (half_min >= t->tier_pending.half_offset) {
        t->tier_op_offset = t->tier_pending.op_offset;
        t->tier_pending = t->committed;
    }
    store_hold_waiting(s, NULL, &(struct waiting_queue){OP_TOPIC, 0, t->tier_op_offset, INT64_MAX});
}

/* The producer's commit names the first copy of a half message, not the one of the last check. */
static void hold_waiting(struct broker *b)
{
    struct transactions *t = feature_transactions(b);
    int64_t first = t->ready ? t->halves.next : 0;
    int64_t commits_from = !t->ready || t->ops.n ? 0 : INT64_MAX;
    LIST_EACH(&t->halves.open, node) {
        const struct half *half = LIST_OWNER(node, struct half, node);
        if (half->first_offset < first) first = half->first_offset;
        if (half->busy && half->log_offset < commits_from) commits_from = half->log_offset;
    }
    /* Without the key index, a start searches the local log for commits that have no op record. */
    if (!b->cfg->store.index) store_hold_replay(b->store, "the unsaved end of a transaction", commits_from);
    store_hold_waiting(b->store, "an open transaction", &(struct waiting_queue){HALF_TOPIC, 0, first, INT64_MAX});
    hold_ops(t);
}

static void count_blockers(struct broker *b, struct drain_blockers *tally)
{
    const struct halves *halves = &feature_transactions(b)->halves;
    int64_t unread = store_max_offset(b->store, HALF_TOPIC, 0) - halves->next;
    struct drain_blocker open = {SLICE("transactions"), .is_messages = true};
    open.count = (int64_t)halves->count + (unread > 0 ? unread : 0);
    drain_tally_add(tally, open,
                    "keep their producers running until they commit or roll back; "
                    "'skylark admin transaction list' names them");
}

const struct feature transactions_feature = {
    .leader_only = true,
    .count_blockers = count_blockers,
    .hold_waiting = hold_waiting,
    .start = transactions_start,
    .stop = transactions_end,
    .store_closed = transactions_free,
    .arrived = on_arrived,
};
