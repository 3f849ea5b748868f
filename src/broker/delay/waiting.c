/* waiting.c: answers GET_WAITING_MESSAGES (docs/internals/protocol/message-inspection.md).
 *
 * The timer wheel's units, and then each delay level's queue entries, name candidates in batches.
 * Their records are read over several loop iterations, and from the disk by workers. Each source is
 * searched until it has given enough rows, so that other topics' messages hide none.
 */
#include "auth/guard.h"
#include "broker/breaks/breaks.h"
#include "broker/delay/levels.h"
#include "broker/delay/timed_move.h"
#include "broker/delay/wheel.h"
#include "broker/disk/disk.h"
#include "broker/disk/tier_reads.h"
#include "broker/handlers.h"

#include "base/utf8.h"
#include "codec/body/body_waiting.h"
#include "codec/bytes/java_hash.h"
#include "codec/handle/message_id.h"
#include "codec/stored/copy_place.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "codec/stored/timer_order.h"
#include "meta/delay_offsets.h"
#include "rpc/reply.h"
#include "store/try_read.h"

#include <stdlib.h>

enum {
    LISTINGS_MAX = 8, /* At a time, because each can occupy a worker. */
    SEARCH_MS = 2000, /* For the wheel, and again for the levels. */
    ENTRIES_AT_ONCE = 64,
    TURN_RECORDS = 128,
    TURN_BYTES = 4 << 20,
    TEXT_BYTES = 256,
};

enum candidate_kind { CANDIDATE_RECALL, CANDIDATE_TIMER, CANDIDATE_LEVEL };

struct candidate {
    enum candidate_kind kind;
    int64_t due_ms; /* Of a delay level's entry. */
    int64_t log_offset;
    bool rolls; /* It is due later than its slot of the wheel. */
};

struct listing {
    struct broker *broker;
    struct call *call;
    struct waiting_messages_header *header;
    struct timers_peek peek;
    struct buf candidates; /* struct candidate */
    size_t next;
    int32_t level;        /* The source that is being searched; 0 is the wheel. */
    int64_t level_offset; /* The level's next entry; 0 before its first batch. */
    int32_t source_rows;  /* The rows of this source, except those that roll. */
    int64_t deadline_ms;
    struct map recalled; /* "TOPIC+KEY" -> int64_t, the highest timer_order() of its recalls */
    struct disk_wait disk;
    struct mail next_turn;
    struct arena arena;
    struct waiting_list list;
};

/* Of the brokers on this loop. A listing can outlive its broker. */
static _Thread_local int listings;

static void free_listing(struct listing *l)
{
    listings--;
    free(l->header);
    buf_done(&l->peek.units);
    buf_done(&l->candidates);
    map_done_with(&l->recalled, free);
    arena_done(&l->arena);
    free(l);
}

/* --- candidates --- */

static size_t count_candidates(const struct listing *l)
{
    return l->candidates.n / sizeof(struct candidate);
}

static bool is_late(const struct listing *l)
{
    return tasks_mono_ms(l->broker->tasks) >= l->deadline_ms;
}

static void enter_next_level(struct listing *l)
{
    if (!l->level) l->deadline_ms = tasks_mono_ms(l->broker->tasks) + SEARCH_MS;
    l->level++;
    l->level_offset = 0;
    l->source_rows = 0;
}

/* Adds the level's next entries, or moves on to the next level. Returns false after a cold read. */
static MUST_CHECK bool search_level(struct listing *l)
{
    struct broker *b = l->broker;
    struct store_entry entries[ENTRIES_AT_ONCE];
    int64_t at = delay_offsets_get(feature_delay_offsets(b), l->level);
    int64_t min;
    size_t n;
    if (!store_try_min_offset(b->store, SLICE(DELAY_LEVELS_TOPIC), l->level - 1, &min))
        return false;
    if (at < min) at = min;
    if (at < l->level_offset) at = l->level_offset;
    if (!store_try_entries(b->store, SLICE(DELAY_LEVELS_TOPIC), l->level - 1, at, ENTRIES_AT_ONCE,
                           entries, &n))
        return false;
    if (!n || l->source_rows > l->header->max_num || (l->level_offset && is_late(l))) {
        l->list.has_more |= n > 0;
        enter_next_level(l);
        return true;
    }
    for (size_t i = 0; i < n; i++) {
        struct candidate c = {CANDIDATE_LEVEL, entries[i].tag_hash, entries[i].log_offset};
        buf_put(&l->candidates, &c, sizeof c);
    }
    l->level_offset = entries[n - 1].queue_offset + 1;
    return true;
}

/* Starts to read the wheel's next units and returns true, or moves on to the levels. */
static bool search_wheel(struct listing *l)
{
    struct broker *b = l->broker;
    const struct timers *timers = feature_wheel(b)->timers;
    bool has_enough =
        l->source_rows > l->header->max_num || l->list.messages.count >= TIMERS_PEEK_UNITS_MAX;
    if (!l->peek.has_more || has_enough || is_late(l) || !timers || !timers_are_ready(timers)) {
        l->list.has_more |= l->peek.has_more || l->peek.has_gaps;
        enter_next_level(l);
        return false;
    }
    timers_peek(timers, b->cfg->store.timer_tick_ms, b->tasks, &l->peek);
    return true;
}

/* A recall must be known before the message that it recalls. Across batches it is, because a slot's
 * newest units come first. */
static int by_kind_and_offset(const void *a, const void *b)
{
    const struct candidate *x = a, *y = b;
    if (x->kind != y->kind) return x->kind < y->kind ? -1 : 1;
    return (x->log_offset > y->log_offset) - (x->log_offset < y->log_offset);
}

static void add_units(struct listing *l)
{
    const struct timer_unit *units = (const void *)l->peek.units.p;
    for (size_t i = 0; i < l->peek.units.n / sizeof *units; i++) {
        struct candidate c = {.kind = CANDIDATE_TIMER, .log_offset = units[i].log_offset};
        if (units[i].flags & TIMER_DELETES) c.kind = CANDIDATE_RECALL;
        c.rolls = units[i].flags & TIMER_ROLLS;
        buf_put(&l->candidates, &c, sizeof c);
    }
}

/* --- records --- */

/* Returns "TOPIC+KEY". With appendTopicForTimerDeleteKey, a recall's key has that form already. */
static struct slice recall_key(struct slice topic, struct slice key, struct buf *text)
{
    buf_clear(text);
    buf_put_slice(text, topic);
    buf_put_u8(text, '+');
    if (slice_starts(key, buf_slice(text))) return key;
    buf_put_slice(text, key);
    return buf_slice(text);
}

static bool may_see(const struct listing *l, struct slice topic)
{
    if (l->header->topic.n) return slice_eq(topic, l->header->topic);
    struct need need = {.type = RESOURCE_TOPIC, .name = topic, .actions = ACTION_GET};
    return !l->broker->guard || guard_allows(l->broker->guard, &l->call->principal, &need);
}

static struct slice copy_property(struct listing *l, const struct message *m, const char *name)
{
    struct slice value = properties_get(m->properties, slice_text(name));
    return arena_copy(&l->arena, utf8_cut(value, TEXT_BYTES));
}

static void add_row(struct listing *l, const struct candidate *c, const struct message *m)
{
    char id[MESSAGE_ID_TEXT];
    int64_t precision_ms = l->broker->cfg->store.timer_tick_ms;
    struct waiting_message *row = arena_list_add(&l->arena, (void **)&l->list.messages.items,
                                                 &l->list.messages.count, sizeof *row);
    if (!row) return;
    *row = (struct waiting_message){
        .topic = copy_property(l, m, "REAL_TOPIC"),
        .unique_key = copy_property(l, m, "UNIQ_KEY"),
        .offset_id = arena_copy(&l->arena,
                                slice_of(id, offset_id_format(&m->store_host, m->log_offset, id))),
        .tags = copy_property(l, m, "TAGS"),
        .keys = copy_property(l, m, "KEYS"),
        .due_ms = c->kind == CANDIDATE_LEVEL ? c->due_ms : copy_timer_due_ms(m, precision_ms),
        .store_ms = m->store_ms,
        .is_on_level = c->kind == CANDIDATE_LEVEL,
    };
    l->source_rows += !c->rolls;
}

static void take_message(struct listing *l, const struct candidate *c, const struct message *m)
{
    enum copy_place place = c->kind == CANDIDATE_LEVEL ? COPY_LEVEL : COPY_WHEEL;
    struct slice topic = copy_destination(m);
    if (!slice_eq(m->topic, copy_place_topic(place)) || !may_see(l, topic)) return;
    if (breaks_is_leftover(l->broker, m, topic)) return;
    struct slice name =
        c->kind == CANDIDATE_RECALL ? SLICE("TIMER_DEL_UNIQKEY") : SLICE("UNIQ_KEY");
    struct slice key = recall_key(topic, properties_get(m->properties, name), &l->broker->scratch);
    int64_t *recall = map_get(&l->recalled, key), order = timer_order(m);
    if (c->kind == CANDIDATE_RECALL) {
        if (!recall) {
            recall = must_zero(sizeof *recall);
            map_put(&l->recalled, key, recall);
        }
        if (order > *recall) *recall = order;
    } else if (c->kind == CANDIDATE_LEVEL || !recall || *recall <= order) {
        add_row(l, c, m);
    }
}

/* Reads the next candidate, and adds its size to *bytes. Returns false after a cold read. */
static MUST_CHECK bool read_candidate(struct listing *l, size_t *bytes)
{
    const struct candidate *candidates = (const void *)l->candidates.p;
    const struct candidate *c = &candidates[l->next];
    struct pinned record;
    struct message m;
    if (!store_try_record_at(l->broker->store, c->log_offset, &record)) return false;
    /* A record that is gone is not delivered either. */
    bool is_read = record.bytes.n && record_read(record.bytes, &m) == RECORD_WHOLE;
    if (is_read && !timed_has_moved(l->broker, record.bytes)) take_message(l, c, &m);
    *bytes += record.bytes.n;
    pin_release(&record);
    l->next++;
    return true;
}

static void reply_list(struct listing *l)
{
    waiting_list_sort(&l->list);
    if (l->list.messages.count > (size_t)l->header->max_num) {
        l->list.messages.count = (size_t)l->header->max_num;
        l->list.has_more = true;
    }
    reply_bean(l->call, NULL, NULL, &waiting_list_bean, &l->list);
    free_listing(l);
}

static void wait_for_disk(struct listing *l)
{
    if (tier_read_gives_up(l->broker)) {
        call_fail(l->call, tier_read_error(l->broker));
        free_listing(l);
        return;
    }
    l->disk.tier_timeout_ms = TIER_WAIT_REQUEST_MS;
    disk_wait(l->broker, &l->disk);
}

/* Replaces the candidates, which have all been read. Returns false if the listing waits or has
 * ended. */
static bool find_candidates(struct listing *l)
{
    buf_clear(&l->candidates);
    l->next = 0;
    if (!l->level && search_wheel(l)) return false;
    if (l->level > levels_count(l->broker)) {
        reply_list(l);
        return false;
    }
    if (search_level(l)) return true;
    wait_for_disk(l);
    return false;
}

static void read_records(struct listing *l, bool is_stopping)
{
    if (is_stopping || call_is_abandoned(l->call)) { /* The broker may have been freed. */
        call_drop(l->call);
        free_listing(l);
        return;
    }
    /* An earlier reader's miss says nothing about these reads. */
    store_forget_cold(l->broker->store);
    for (size_t steps = 0, bytes = 0; steps < TURN_RECORDS && bytes < TURN_BYTES; steps++) {
        if (l->next == count_candidates(l)) {
            if (!find_candidates(l)) return;
        } else if (!read_candidate(l, &bytes)) {
            wait_for_disk(l);
            return;
        }
    }
    tasks_post(l->broker->tasks, &l->next_turn);
}

static void resume_after_disk(struct disk_wait *w, bool is_stopping)
{
    read_records(LIST_OWNER(w, struct listing, disk), is_stopping);
}

static void resume_in_turn(struct mail *m)
{
    read_records(LIST_OWNER(m, struct listing, next_turn), false);
}

static void take_peeked(struct timers_peek *peek)
{
    struct listing *l = LIST_OWNER(peek, struct listing, peek);
    add_units(l);
    if (l->candidates.n)
        qsort(l->candidates.p, count_candidates(l), sizeof(struct candidate), by_kind_and_offset);
    if (peek->wanted < TIMERS_PEEK_UNITS_MAX) peek->wanted *= 2;
    read_records(l, false);
}

/* --- the request --- */

static err_t check_request(const struct broker *b, const struct waiting_messages_header *h)
{
    const struct timers *timers = feature_wheel(b)->timers;
    if (h->max_num < 1 || h->max_num > WAITING_LIST_MAX)
        return err_new(ERR_INVALID, "maxNum must be from 1 to %d", WAITING_LIST_MAX);
    if (timers && !timers_are_ready(timers))
        return err_new(ERR_NOT_AVAILABLE, "the timer wheel is still being loaded; retry later");
    if (listings < LISTINGS_MAX) return NULL;
    return err_new(ERR_BUSY, "too many listings of delayed messages are in progress; retry later");
}

/* The checkpoints of pops wait in the wheel too, and would crowd out the users' messages. */
static int32_t revive_hash(struct broker *b)
{
    buf_clear(&b->scratch);
    buf_printf(&b->scratch, REVIVE_TOPIC_PREFIX "%.*s", SLICE_ARG(b->cluster));
    return java_hash(buf_slice(&b->scratch));
}

static struct listing *new_listing(struct broker *b, struct call *call,
                                   const struct waiting_messages_header *h)
{
    struct listing *l = must_zero(sizeof *l);
    listings++;
    l->broker = b;
    l->call = call;
    l->header = header_copy(&waiting_messages_kind, h);
    l->peek = (struct timers_peek){.done = take_peeked,
                                   .wanted = h->max_num + 1,
                                   .has_more = feature_wheel(b)->timers != NULL,
                                   .has_topic = h->topic.n > 0,
                                   .topic_hash = h->topic.n ? java_hash(h->topic) : revive_hash(b)};
    l->deadline_ms = tasks_mono_ms(b->tasks) + SEARCH_MS;
    l->disk.go_on = resume_after_disk;
    l->next_turn.deliver = resume_in_turn;
    l->arena = ARENA_EMPTY;
    l->list.allows_recall = b->cfg->broker.recall;
    return l;
}

void handle_waiting_messages(struct broker *b, struct call *call)
{
    struct waiting_messages_header h;
    err_t e = header_decode(&waiting_messages_kind, call->frame, &h);
    if (!e) e = check_request(b, &h);
    if (e) {
        call_fail(call, e);
        return;
    }
    read_records(new_listing(b, call, &h), false);
}
