/* Turns the records of one pull into copies in this broker's log.
 *
 * Bodies go from the connection's buffer straight into the store's. A position moves only when all
 * copies of the pull are stored, and its stream pulls again only then (invariant MR5).
 */
#include "broker/mirrors/mirrors.h"

#include "base/log.h"
#include "broker/admission/admission.h"
#include "broker/intake/intake.h"
#include "broker/intake/traffic.h"
#include "broker/write_gate.h"
#include "codec/handle/message_id.h"
#include "codec/lmq.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "meta/names.h"
#include "store/try_read.h"

#include <stdlib.h>

enum {
    RECORDS_MAX = 1024,
    /* What the store may add to the properties of a record. */
    STORE_PROPERTY_BYTES = 64,
    RECOVERY_PAUSE_MS = 500,
};

struct append {
    struct list_node node;
    struct mirror *mirror; /* NULL after appends_abandon(). */
    struct stream *stream; /* NULL after append_forget_stream(). */
    struct position *position;
    struct buf passages; /* of struct passage */
    int64_t cursor;      /* Where the stream goes on. */
    err_t obstacle;      /* Why it goes no further. */
    int64_t log_start;
    int64_t bytes;
    size_t unanswered;
    bool has_failed;
    bool is_topic_deleted;
};

/* The copies of an append, until the store has taken them. */
struct draft {
    struct stream *stream;
    const struct topic *topic;
    struct buf messages;   /* of struct message; their properties have only a length yet */
    struct buf properties; /* of all messages, one after the other */
    struct mark mark;
    int64_t seal;
    int64_t next; /* The position's, after the records so far. */
    int64_t allowance;
    int64_t cold_original; /* The offset here of the last echo, if it is not in memory; or -1. */
    bool has_light_queues;
    bool must_wait; /* The next record is pulled again after a pause. */
};

static struct passage *passages_of(const struct append *append, size_t *out_count)
{
    *out_count = append->passages.n / sizeof(struct passage);
    return (struct passage *)(void *)append->passages.p;
}

void mirror_report_gap(struct mirror *mirror, const struct position *position, int64_t offset,
                       int64_t count, const char *why)
{
    log_error("mirror.gap mirror=%s broker=\"%s\" topic=\"%s\" queue=%d offset=%lld messages=%lld "
              "text=\"these messages are missing here: %s\"",
              mirror->name, position->broker, position->queue->topic, position->queue->id,
              (long long)offset, (long long)count, why);
    metric_count(&mirror->broker->metrics, METRIC_MIRROR_GAPS, count,
                 LABELS(slice_text(mirror->name)));
}

void mirror_lose_end(struct mirror *mirror, struct position *position, int64_t end)
{
    int64_t from = end > position->next ? end : position->next;
    if (position->seen_end <= from || position->is_appending) return;
    mirror_report_gap(mirror, position, from, position->seen_end - from,
                      "the source removed the queue or its end before they were copied");
    position->gaps += position->seen_end - from;
    position->seen_end = from;
    mirror->has_changed = true;
}

/* --- one record --- */

/* These describe the record in the source's store, and this store writes its own. */
static bool is_of_source_store(struct slice name)
{
    return slice_eq(name, SLICE(MARK_PROPERTY)) || slice_eq(name, SLICE("__CRC32#")) ||
           slice_eq(name, SLICE("INNER_BASE")) || slice_eq(name, LMQ_OFFSETS);
}

static void put_properties(struct draft *draft, const struct message *record)
{
    struct slice rest = record->properties, name, value;
    bool has_id = false;
    while (properties_next(&rest, &name, &value)) {
        if (is_of_source_store(name)) continue;
        has_id |= slice_eq(name, SLICE("UNIQ_KEY"));
        draft->has_light_queues |= slice_eq(name, LMQ_NAMES);
        buf_put(&draft->properties, name.p, name.n + 1 + value.n);
        buf_put_u8(&draft->properties, PROPERTY_END);
    }
    if (has_id) return;
    char id[MESSAGE_ID_TEXT];
    size_t n = offset_id_format(&record->store_host, record->log_offset, id);
    properties_put(&draft->properties, SLICE("UNIQ_KEY"), slice_of(id, n));
}

/* Returns false if the properties leave no room for the mark. */
static bool add_copy(struct draft *draft, const struct message *record,
                     const struct passage *passage, struct slice path)
{
    size_t start = draft->properties.n;
    draft->mark.offset = passage->source;
    draft->mark.store_ms = passage->store_ms;
    draft->mark.crc = passage->crc;
    draft->mark.path = path;
    put_properties(draft, record);
    mark_put(&draft->mark, slice_text(draft->stream->topic->source->store_id), &draft->properties);
    if (draft->properties.n - start > RECORD_PROPERTIES_MAX - STORE_PROPERTY_BYTES) {
        draft->properties.n = start;
        return false;
    }
    int32_t sys_flag = record->sys_flag;
    /* A half message or a rollback would get no queue entry. */
    if (sys_flag & SYS_FLAG_TRANSACTION_PREPARED) sys_flag &= ~SYS_FLAG_TRANSACTION_MASK;
    struct message *copy = (struct message *)(void *)buf_take(&draft->messages, sizeof *copy);
    *copy = (struct message){
        .topic = draft->topic->config.name,
        .queue_id = draft->stream->position->queue->id,
        .flag = record->flag,
        .sys_flag = sys_flag & ~(SYS_FLAG_BORN_HOST_V6 | SYS_FLAG_STORE_HOST_V6),
        .born_ms = record->born_ms,
        .born_host = record->born_host,
        .reconsume_times = record->reconsume_times,
        .prepared_offset = draft->seal,
        .body = record->body,
        .properties = {NULL, draft->properties.n - start},
        .batch_topic = draft->topic->batches,
        .inner_count = sys_flag & SYS_FLAG_INNER_BATCH ? (int32_t)passage->count : 0,
    };
    return true;
}

/* A power cut or a deletion may have given the offset to another message. */
static bool has_original(struct draft *draft, const struct mark *mark)
{
    struct broker *b = draft->stream->topic->source->mirror->broker;
    int64_t store_ms;
    draft->cold_original = -1;
    if (store_try_time_of(b->store, draft->topic->config.name, draft->stream->position->queue->id,
                          mark->offset, &store_ms))
        return store_ms == mark->store_ms;
    if (!store_miss_is_in_tier(b->store)) draft->cold_original = mark->offset;
    store_forget_cold(b->store);
    return false;
}

/* Returns the longest wait among the ids of a path, as home_await_listing() does. */
static int64_t await_listing(struct mirrors *mirrors, struct slice path)
{
    int64_t longest_ms = -1;
    for (struct slice id; path.n && slice_split(&path, '.', &id);) {
        int64_t waited_ms = home_await_listing(mirrors, id);
        if (waited_ms > longest_ms) longest_ms = waited_ms;
    }
    return longest_ms;
}

/* Decides by the path of a record that a mirror has copied before (invariant MR7). */
static err_t judge_path(struct draft *draft, const struct mark *mark, struct passage *passage)
{
    struct mirrors *mirrors = draft->stream->topic->source->mirror->owner;
    struct slice rest = mark->path, id = SLICE("");
    size_t hops = 0;
    for (; rest.n && slice_split(&rest, '.', &id); hops++) {
        if (home_has_id(mirrors, id)) passage->kind = PASSAGE_LOOP;
    }
    if (passage->kind == PASSAGE_LOOP && slice_eq(id, slice_text(mirrors->store_id)) &&
        has_original(draft, mark)) {
        passage->kind = PASSAGE_ECHO;
        passage->target = mark->offset;
        passage->echo_key = mark->created_ms + mark->gaps;
        passage->echo_from = mark->gaps ? mark->offset : mark->first;
    }
    if (passage->kind != PASSAGE_COPY) return NULL;
    if (hops >= MARK_HOPS_MAX) passage->kind = PASSAGE_LOST;
    int64_t waited_ms = hops > MARK_HOPS_MAX ? -1 : await_listing(mirrors, mark->path);
    draft->must_wait = waited_ms >= 0;
    if (waited_ms < SOURCE_TIMEOUT_MS && !home_lacks_id(mirrors, SLICE(""))) return NULL;
    return err_new(ERR_NOT_AVAILABLE, "a message may have come from a broker of this cluster that "
                                      "has not answered yet; check that all brokers are up");
}

/* Sets draft->must_wait, and returns no error, while the topic is not saved. */
static err_t check_storable(struct draft *draft, const struct message *record)
{
    struct known_properties known;
    bool needs_key = draft->topic->compacted && !draft->stream->topic->is_compacted;
    if (needs_key) known_properties_read(record->properties, &known);
    struct admission a = {
        .broker = draft->stream->topic->source->mirror->broker,
        .origin = FROM_MIRROR,
        .topic = draft->topic,
        .record = record,
        .known = needs_key ? &known : NULL,
        .body_bytes = record->body.n,
    };
    err_t e = admission_check(&a);
    if (!e) return NULL;
    if (a.failed != CHECK_saved && a.failed != CHECK_key && a.failed != CHECK_size)
        return err_in(e, "this broker cannot store it");
    err_drop(e, "the mirror waits, or names the message");
    if (a.failed == CHECK_saved) {
        draft->must_wait = true;
        return NULL;
    }
    if (a.failed == CHECK_key) {
        return err_new(ERR_MESSAGE_ILLEGAL,
                       "the message at offset %lld has no key, so the compacted topic here would "
                       "drop it; add the topic to this mirror's --exclude-topics, delete it here "
                       "with its messages, and copy it again with a new mirror",
                       (long long)record->queue_offset);
    }
    return err_new(ERR_MESSAGE_ILLEGAL,
                   "the message at offset %lld has %zu bytes; raise maxMessageSize on this broker "
                   "with 'skylark admin broker config set maxMessageSize BYTES'",
                   (long long)record->queue_offset, record->body.n);
}

/* If two clusters mirror each other and both run a group, each would retry the other's retries, and
 * their number would double with every attempt. So the retry of a copy waits (invariant MR11). */
static err_t check_retry(const struct draft *draft, const struct message *record)
{
    const struct source *source = draft->stream->topic->source;
    struct slice topic = draft->topic->config.name;
    if (!topic_name_is_retry(topic) || !properties_get(record->properties, SLICE(MARK_PROPERTY)).n)
        return NULL;
    struct slice name = topic_name_group(topic);
    if (!map_get(&source->groups, name))
        name = properties_get(record->properties, SLICE("ORIGIN_GROUP"));
    const struct source_group *group = name.n ? map_get(&source->groups, name) : NULL;
    if (!group || !group->consumers || !local_group_is_online(source->mirror->broker, name))
        return NULL;
    return err_new(ERR_NOT_AVAILABLE,
                   "retries are not copied while the group %.*s has consumers in both clusters; "
                   "stop one side, or leave the group out with 'skylark admin mirror update %s "
                   "--groups OTHERS'",
                   SLICE_ARG(name), source->mirror->name);
}

static err_t add_record(struct draft *draft, struct append *append, const struct message *record)
{
    struct stream *stream = draft->stream;
    struct mark earlier = {.path = {NULL, 0}};
    struct passage passage = {
        .kind = PASSAGE_COPY,
        .source = record->queue_offset,
        .count = record_offset_count(record),
        .store_ms = record->store_ms,
        .crc = record->body_crc,
    };
    err_t e = mark_read(record, &earlier) ? judge_path(draft, &earlier, &passage)
                                          : check_retry(draft, record);
    if (!e && passage.kind == PASSAGE_COPY) e = check_storable(draft, record);
    if (e || draft->must_wait) return e;
    if (passage.source > draft->next && !stream->topic->is_compacted) {
        draft->mark.gaps += passage.source - draft->next;
    }
    if (passage.source < draft->next) {
        draft->mark.gaps += source_number(stream->position->seen_end - draft->next);
    }
    if (passage.kind == PASSAGE_COPY && !add_copy(draft, record, &passage, earlier.path)) {
        passage.kind = PASSAGE_LOST;
    }
    if (passage.kind == PASSAGE_COPY && !record_body_intact(record)) {
        log_warn("mirror.damaged topic=\"%s\" queue=%d offset=%lld text=\"the body does not match "
                 "its checksum at the source; it is copied as it is\"",
                 stream->topic->name, record->queue_id, (long long)passage.source);
    }
    if (passage.kind == PASSAGE_LOST) draft->mark.gaps += passage.count;
    if (passage.kind == PASSAGE_COPY) draft->allowance -= passage.count;
    passage.gaps = draft->mark.gaps;
    draft->next = passage.source + passage.count;
    buf_put(&append->passages, &passage, sizeof passage);
    return NULL;
}

static err_t add_records(struct draft *draft, struct append *append, struct slice records)
{
    const struct stream *stream = draft->stream;
    for (size_t n = 0; records.n && n < RECORDS_MAX && draft->allowance > 0; n++) {
        struct message record;
        err_t e = pulled_record_next(&records, &record);
        if (e) return e;
        int64_t end = record.queue_offset + record_offset_count(&record);
        /* A compacted queue may answer with an earlier record. */
        if (end <= append->cursor) continue;
        bool is_known = record.queue_offset < draft->next && !stream->copies_all &&
                        record.store_ms <= stream->position->last_store_ms;
        e = is_known ? NULL : add_record(draft, append, &record);
        if (e || draft->must_wait) return e;
        append->cursor = end;
    }
    return NULL;
}

/* --- the end of an append --- */

static void log_passage(const struct append *append, const struct passage *passage)
{
    const struct position *position = append->position;
    if (passage->source < position->next && position->last_offset >= 0) {
        log_warn("mirror.rewound mirror=%s broker=\"%s\" topic=\"%s\" queue=%d from=%lld to=%lld "
                 "text=\"the source queue was truncated or recreated; its new messages are "
                 "copied after the earlier copies\"",
                 append->mirror->name, position->broker, position->queue->topic,
                 position->queue->id, (long long)position->next, (long long)passage->source);
    }
    if (passage->gaps <= position->gaps) return;
    bool is_lost = passage->kind == PASSAGE_LOST;
    mirror_report_gap(append->mirror, position, is_lost ? passage->source : position->next,
                      passage->gaps - position->gaps,
                      is_lost ? "a message has passed too many mirrors, or its properties leave no "
                                "room for the mirror's mark"
                              : "the source no longer has them");
}

static void apply_passages(struct append *append)
{
    struct mirror *mirror = append->mirror;
    struct position *position = append->position;
    struct broker *b = mirror->broker;
    struct slice name = slice_text(mirror->name), topic = slice_text(position->queue->topic);
    int64_t copied = position->copied, skipped = position->skipped;
    size_t count;
    struct passage *passages = passages_of(append, &count);
    for (size_t i = 0; i < count; i++) {
        if (append->is_topic_deleted && passages[i].kind == PASSAGE_COPY) passages[i].target = -1;
        log_passage(append, &passages[i]);
        position_pass(position, &passages[i]);
    }
    mirror->has_changed |= count > 0;
    copied = position->copied - copied;
    skipped = position->skipped - skipped;
    if (skipped) metric_count(&b->metrics, METRIC_MIRROR_LOOPS, skipped, LABELS(name));
    if (!copied) return;
    if (append->stream) append->stream->topic->source->written_ms = mirror_now_ms(mirror);
    metric_count(&b->metrics, METRIC_MIRROR_COPIED, copied, LABELS(name));
    metric_count(&b->metrics, METRIC_MIRROR_BYTES, append->bytes, LABELS(name));
    traffic_put(b, topic, SLICE("normal"), copied, append->bytes);
}

static void free_append(struct append *append)
{
    err_free(append->obstacle);
    buf_done(&append->passages);
    free(append);
}

static void finish(struct append *append)
{
    struct mirror *mirror = append->mirror;
    struct stream *stream = append->stream;
    list_remove(&append->node);
    if (mirror) append->position->is_appending = false;
    if (stream) stream->append = NULL;
    /* Only the log can tell which copies of a failed append it has kept. The recovery applies
     * copies in the order of the log, so it also takes those of all later appends. */
    if (mirror && (append->has_failed || mirror->scan_from >= 0)) {
        if (mirror->scan_from < 0) mirror->scan_from = append->log_start;
        if (append->log_start < mirror->scan_from) mirror->scan_from = append->log_start;
        mirror->recover_after_ms = mirror_now_ms(mirror) + RECOVERY_PAUSE_MS;
    } else if (mirror) {
        apply_passages(append);
        if (stream && append->passages.n) stream->copies_all = false;
        if (stream) {
            stream_continue(stream, append->cursor, append->obstacle);
            append->obstacle = NULL;
        }
    }
    free_append(append);
}

static void on_stored(void *ctx, err_t e)
{
    struct append *append = ctx;
    /* After a timeout the copies are in the log, and a failover takes back the position too. */
    if (e && !intake_timed_out(e)) append->has_failed = true;
    err_drop(e, "the mirror reads from the log what was stored");
    if (!--append->unanswered) finish(append);
}

/* --- storing --- */

static void complete_messages(struct draft *draft, struct message *messages, size_t count)
{
    const uint8_t *text = draft->properties.p;
    for (size_t i = 0; i < count; i++) {
        struct known_properties known;
        messages[i].properties.p = text;
        text += messages[i].properties.n;
        known_properties_read(messages[i].properties, &known);
        intake_keys(&known, &messages[i]);
    }
}

/* Stores the messages in order until one is refused. Returns how many were taken. */
static size_t store_messages(struct append *append, const struct message *messages, size_t count,
                             bool one_by_one, struct appended *out)
{
    struct broker *b = append->mirror->broker;
    size_t stored = 0;
    while (stored < count) {
        size_t n = one_by_one ? 1 : count;
        err_t e = write_gate_append(b, messages + stored, n, STORE_WAIT_DISK, on_stored, append,
                                    out + stored);
        if (!e) {
            append->unanswered++;
            stored += n;
        } else if (n > 1 && err_code(e) == ERR_MESSAGE_ILLEGAL) {
            err_drop(e, "the messages before the illegal one are stored singly");
            one_by_one = true;
        } else {
            err_free(append->obstacle);
            append->obstacle = err_in(e, "this broker cannot store it");
            break;
        }
    }
    return stored;
}

/* Gives each copy its place, and drops the passages from the first refused copy on. */
static void place_copies(struct append *append, const struct appended *places, size_t stored)
{
    size_t count, copies = 0;
    struct passage *passages = passages_of(append, &count);
    for (size_t i = 0; i < count; i++) {
        if (passages[i].kind != PASSAGE_COPY) continue;
        if (copies == stored) {
            append->cursor =
                i ? passages[i - 1].source + passages[i - 1].count : append->stream->cursor;
            append->passages.n = i * sizeof *passages;
            return;
        }
        passages[i].target = places[copies].queue_offset;
        passages[i].log_offset = places[copies].log_offset;
        append->bytes += places[copies++].size;
    }
}

static void store_draft(struct draft *draft, struct append *append)
{
    size_t count = draft->messages.n / sizeof(struct message);
    if (!count) return;
    struct message *messages = (struct message *)(void *)draft->messages.p;
    struct appended *places = must_alloc(count * sizeof *places);
    complete_messages(draft, messages, count);
    const struct passage *first = (const struct passage *)(const void *)append->passages.p;
    if (first->kind == PASSAGE_COPY && !append->position->skipped)
        kept_offsets_begin(draft->stream, first->source);
    size_t stored = store_messages(append, messages, count,
                                   draft->has_light_queues || draft->topic->batches, places);
    if (stored) append->log_start = places[0].log_offset;
    place_copies(append, places, stored);
    free(places);
}

/* --- originals that are not in memory --- */

enum { FETCHES_MAX = 16 }; /* for one pull */

static void on_fetched(struct store_fetch *fetch)
{
    struct stream *stream = LIST_OWNER(fetch, struct stream, fetch);
    struct buf records = stream->pulled;
    stream->pulled = BUF_EMPTY;
    if (!stream->topic->source->mirror->broker->stopping)
        append_records(stream, buf_slice(&records));
    buf_done(&records);
}

/* An echo stands for those before it, so only the last one of a pull is worth a read from the disk.
 * Returns true if append_records() runs again after that read. */
static bool fetch_original(const struct draft *draft, struct slice records)
{
    struct stream *stream = draft->stream;
    struct store *store = stream->topic->source->mirror->broker->store;
    if (draft->cold_original < 0 || stream->fetches++ >= FETCHES_MAX) return false;
    int64_t store_ms;
    if (store_try_time_of(store, draft->topic->config.name, stream->position->queue->id,
                          draft->cold_original, &store_ms))
        return false;
    buf_put_slice(&stream->pulled, records);
    stream->fetch = (struct store_fetch){.done = on_fetched};
    store_fetch(store, &stream->fetch);
    return true;
}

static void begin_append(struct draft *draft, struct append *append)
{
    list_add(&append->mirror->appends, &append->node);
    draft->stream->append = append;
    draft->stream->fetches = 0;
    append->position->is_appending = true;
    store_draft(draft, append);
}

void append_records(struct stream *stream, struct slice records)
{
    struct source *source = stream->topic->source;
    struct mirror *mirror = source->mirror;
    struct broker *b = mirror->broker;
    struct position *position = stream->position;
    const struct topic *topic = topics_find(b->topics, slice_text(stream->topic->name));
    /* A deleted topic is created again by the next survey. */
    if (!topic || topic->closed || !source->store_id[0] ||
        position->queue->id >= topic->config.read_queues || mirror->scan_from >= 0) {
        stream_continue(stream, stream->cursor, NULL);
        return;
    }
    int64_t allowance = mirror_allowance(mirror);
    struct draft draft = {
        .stream = stream,
        .topic = topic,
        .mark = {.mirror = slice_text(mirror->name),
                 .created_ms = mirror->created_ms,
                 .broker = slice_text(source->name),
                 .first = position->first,
                 .gaps = position->gaps},
        .seal = mark_seal(topic->config.name, position->queue->id),
        .next = position->next,
        .allowance = allowance,
        .cold_original = -1,
    };
    struct append *append = must_alloc(sizeof *append);
    *append = (struct append){.mirror = mirror,
                              .stream = stream,
                              .position = position,
                              .cursor = stream->cursor,
                              .log_start = store_log_max(b->store),
                              .unanswered = 1};
    append->obstacle = add_records(&draft, append, records);
    if (fetch_original(&draft, records)) {
        free_append(append);
    } else {
        begin_append(&draft, append);
        if (mirror->spec.max_rate) mirror->tokens -= (double)(allowance - draft.allowance);
        if (!--append->unanswered) finish(append);
    }
    buf_done(&draft.messages);
    buf_done(&draft.properties);
}

/* --- for the mirror --- */

void append_forget_stream(struct append *append)
{
    if (append) append->stream = NULL;
}

void appends_abandon(struct mirror *mirror)
{
    LIST_EACH(&mirror->appends, node) {
        LIST_OWNER(node, struct append, node)->mirror = NULL;
        list_remove(node);
    }
}

void appends_forget_topic(struct mirror *mirror, struct slice topic)
{
    LIST_EACH(&mirror->appends, node) {
        struct append *append = LIST_OWNER(node, struct append, node);
        append->is_topic_deleted |= slice_eq(slice_text(append->position->queue->topic), topic);
    }
}

int64_t appends_log_start(const struct mirror *mirror)
{
    int64_t start = store_log_max(mirror->broker->store);
    LIST_EACH(&mirror->appends, node) {
        const struct append *append = LIST_OWNER(node, struct append, node);
        if (append->log_start < start) start = append->log_start;
    }
    return start;
}
