#include "broker/master_slave/progress_copy.h"

#include "base/log.h"
#include "broker/delay/wheel.h"
#include "broker/feature.h"
#include "broker/master_slave/file_copy.h"
#include "broker/walk.h"
#include "meta/delay_offsets.h"
#include "meta/offsets_adoption.h"
#include "codec/remoting/requests.h"
#include "store/hold.h"
#include "store/replica.h"

#include <stdlib.h>

enum {
    LOG_POLL_MS = 50,
    DELIVERY_SYNC_MS = 4000,        /* A master counts a delivery only when it is on disk. */
    FIRST_LAG_BYTES = 64 << 20,     /* The first copies of a session may lag the log by so much. */
    LARGE_OFFSETS_BYTES = 64 << 10, /* A worker reads a longer text. */
};

/* The parts of a copy, in the order in which they are fetched. The classes come before the offsets,
 * because the class file must never be newer than the offset file. The log's end comes last.
 * Only RocketMQ 4 is asked for its runtime info, for which RocketMQ 5 scans its timer wheel. */
enum part { PART_CLASSES, PART_OFFSETS, PART_DELAY, PART_TIMER, PART_LOG, PART_LOG_4, PART_COUNT };

static const struct {
    int32_t code;
    const char *name;
    bool is_optional; /* A Java master has no classes, and timers can be turned off. */
} parts[PART_COUNT] = {
    [PART_CLASSES] = {REQUEST_GET_CLASS_FILE, "subscription classes", true},
    [PART_OFFSETS] = {REQUEST_GET_ALL_CONSUMER_OFFSET, "consumer offsets", false},
    [PART_DELAY] = {REQUEST_GET_ALL_DELAY_OFFSET, "delay level offsets", false},
    [PART_TIMER] = {REQUEST_GET_TIMER_CHECK_POINT, "timer checkpoint", true},
    [PART_LOG] = {REQUEST_GET_BROKER_HA_STATUS, "end of the log", true},
    [PART_LOG_4] = {REQUEST_GET_BROKER_RUNTIME_INFO, "end of the log", false},
};

enum copy_state { COPY_IDLE, COPY_FETCHING, COPY_AWAITS_LOG, COPY_AWAITS_OFFSET_FILE };

/* Compares the master's offsets with the slave's, and then adopts those that differ. The state
 * stays COPY_AWAITS_LOG meanwhile. */
struct comparison {
    struct work work;
    struct progress_copy *copy; /* NULL: the copy was abandoned. */
    struct buf text;
    struct offsets_diff *diff;
    err_t error;
    struct walk adoption; /* Its broker is NULL until it starts. */
};

struct progress_copy {
    struct broker *broker;
    void (*done)(void *ctx, err_t e);
    void *ctx;
    enum copy_state state;
    uint64_t round, applied_round;
    bool apply_failed;
    struct master_client *master;
    enum part fetching;
    struct buf texts[PART_COUNT]; /* empty: the master does not have that part */
    int64_t log_end;              /* of the master, after the copy was taken */
    int64_t earlier_log_end;      /* Deliveries that the copy does not include lie after it. */
    int64_t next_earlier_log_end; /* It takes that place once it is old enough. */
    int64_t next_earlier_ms;      /* Monotonic time at which the master's log ended there. */
    struct timer log_poll;
    struct comparison *comparison; /* NULL unless one is running. */
    struct saver_waiter offsets_saved;
    struct timer_check timer_check;
    struct saver timer_saver; /* Its path is the root of the store. */
    struct buf class_file;
    struct saver class_saver;
};

/* --- files --- */

static void encode_timer_check(void *ctx, struct buf *out)
{
    const struct progress_copy *copy = ctx;
    timer_check_encode(&copy->timer_check, buf_take(out, TIMER_CHECK_BYTES));
}

static err_t write_timer_check(struct fs *fs, const char *root, struct slice bytes)
{
    struct timer_check check;
    timer_check_decode(bytes, &check);
    return timers_restart_at(root, fs, &check);
}

/* A slave keeps no wheel. With this checkpoint a master reads the whole timer topic, and skips what
 * was delivered: the messages below master_queue_offset that were due before read_ms. */
static struct timer_check without_wheel(const struct timer_check *check)
{
    struct timer_check result = *check;
    if (check->queue_offset) result.master_queue_offset = check->queue_offset;
    result.queue_offset = 0;
    result.flushed = 0;
    result.tick_ms = 0;
    return result;
}

static err_t discard_timer_wheel(struct broker *b)
{
    struct timer_check check;
    struct slice topic;
    int64_t count;
    err_t e = timers_read_check(b->cfg->store.root, b->options.fs, &check);
    if (e) return e;
    /* The messages are counted again when the wheel is rebuilt. */
    for (size_t at = 0; timer_metrics_next(feature_wheel(b)->metrics, &at, &topic, &count);) {
        timer_metrics_add(feature_wheel(b)->metrics, topic, -count);
    }
    timer_metrics_save(feature_wheel(b)->metrics);
    check = without_wheel(&check);
    return timers_restart_at(b->cfg->store.root, b->options.fs, &check);
}

static void encode_class_file(void *ctx, struct buf *out)
{
    const struct progress_copy *copy = ctx;
    buf_put_slice(out, buf_slice(&copy->class_file));
}

/* --- applying --- */

static void save_classes(struct saver_waiter *waiter, err_t e)
{
    struct progress_copy *copy = LIST_OWNER(waiter, struct progress_copy, offsets_saved);
    struct slice text = buf_slice(&copy->texts[PART_CLASSES]);
    copy->state = COPY_IDLE;
    if (!e && text.n && !slice_eq(text, buf_slice(&copy->class_file))) {
        buf_clear(&copy->class_file);
        buf_put_slice(&copy->class_file, text);
        saver_mark(&copy->class_saver);
    }
    err_drop(e, "the failed write is logged, and the next copy is written again");
}

static void apply_timer_check(struct progress_copy *copy)
{
    struct timer_check check;
    timer_check_decode(buf_slice(&copy->texts[PART_TIMER]), &check);
    /* A master that is still loading its wheel reports zeros. */
    if (check.read_ms <= 0 || check.queue_offset < 0 || check.master_queue_offset < 0) return;
    check.log_offset = copy->earlier_log_end;
    copy->timer_check = without_wheel(&check);
    saver_mark(&copy->timer_saver);
}

/* Applies the parts that follow the offsets. Takes e, the result of their comparison. */
static void apply(struct progress_copy *copy, err_t e)
{
    struct broker *b = copy->broker;
    if (!e)
        e = delay_offsets_replace(feature_delay_offsets(b), buf_slice(&copy->texts[PART_DELAY]),
                                  copy->earlier_log_end);
    if (e && !copy->apply_failed)
        log_error("slave.progress_not_applied why=\"%s\" text=\"the master's offsets cannot be "
                  "read; after a takeover, consumers would get messages again\"",
                  err_text(e));
    copy->apply_failed = e;
    copy->state = e ? COPY_IDLE : COPY_AWAITS_OFFSET_FILE;
    err_free(e);
    if (copy->apply_failed) return;
    apply_timer_check(copy);
    copy->applied_round = copy->round;
    offsets_when_saved(b->offsets, &copy->offsets_saved);
}

static void run_comparison(struct work *work)
{
    struct comparison *job = LIST_OWNER(work, struct comparison, work);
    job->error = offsets_diff_compare(job->diff, buf_slice(&job->text));
}

static void finish_comparison(struct comparison *job)
{
    struct progress_copy *copy = job->copy;
    if (copy) {
        copy->comparison = NULL;
        copy->texts[PART_OFFSETS] = job->text; /* The next round uses the memory again. */
        apply(copy, job->error);
    } else {
        buf_done(&job->text);
        err_drop(job->error, "the copy was abandoned");
    }
    offsets_diff_free(job->diff);
    free(job);
}

static enum walk_result adopt_offsets(struct walk *walk)
{
    struct comparison *job = LIST_OWNER(walk, struct comparison, adoption);
    bool has_more = offsets_adopt_part(walk->broker->offsets, job->diff, WALK_BUDGET / COST_OF_ROW);
    return has_more ? WALK_MORE : WALK_DONE;
}

/* A cancelled walk leaves no mixture of two copies. */
static void end_adoption(struct walk *walk)
{
    struct comparison *job = LIST_OWNER(walk, struct comparison, adoption);
    offsets_diff_apply(job->diff, walk->broker->offsets);
    finish_comparison(job);
}

static void end_comparison(struct work *work)
{
    static walk_step *const steps[] = {adopt_offsets, NULL};
    struct comparison *job = LIST_OWNER(work, struct comparison, work);
    if (!job->copy || job->error) {
        finish_comparison(job);
        return;
    }
    job->adoption = (struct walk){job->copy->broker, .steps = steps, .release = end_adoption};
    walk_start(&job->adoption);
}

static void start_comparison(struct progress_copy *copy)
{
    struct comparison *job = must_alloc(sizeof *job);
    *job = (struct comparison){
        .work = {.run = run_comparison, .done = end_comparison},
        .copy = copy,
        .text = copy->texts[PART_OFFSETS],
        .diff = offsets_diff_new(copy->broker->offsets),
    };
    copy->texts[PART_OFFSETS] = BUF_EMPTY;
    copy->comparison = job;
    if (job->text.n > LARGE_OFFSETS_BYTES) {
        tasks_work(copy->broker->tasks, &job->work);
    } else {
        run_comparison(&job->work);
        end_comparison(&job->work);
    }
}

static void abandon_copy(struct progress_copy *copy)
{
    timer_stop(copy->broker->tasks, &copy->log_poll);
    struct comparison *job = copy->comparison;
    if (job) job->copy = NULL;
    if (job && job->adoption.broker) walk_cancel(&job->adoption);
    copy->comparison = NULL;
    copy->state = COPY_IDLE;
}

static void apply_when_log_is_synced(void *ctx)
{
    struct progress_copy *copy = ctx;
    struct broker *b = copy->broker;
    if (store_log_final(b->store) >= copy->log_end) {
        start_comparison(copy);
    } else {
        timer_start(b->tasks, &copy->log_poll, LOG_POLL_MS);
    }
}

/* --- fetching --- */

static void on_part(void *ctx, err_t e, const struct frame *reply);

static void fetch(struct progress_copy *copy, enum part part)
{
    copy->fetching = part;
    buf_clear(&copy->texts[part]);
    /* With this field, a Skylark master answers with its own hold. */
    struct offset_reply_header held = {.offset = store_held_from(copy->broker->store)};
    bool asks_hold = part == PART_DELAY;
    master_client_ask(copy->master, parts[part].code, asks_hold ? &offset_reply_kind : NULL,
                      asks_hold ? &held : NULL, on_part, copy);
}

static void mark_log_end(struct progress_copy *copy, int64_t log_end)
{
    copy->next_earlier_log_end = log_end;
    copy->next_earlier_ms = tasks_mono_ms(copy->broker->tasks);
}

/* A master's progress lags its log: it renews the timer checkpoint only every timerFlushIntervalMs.
 * A copy therefore covers only the deliveries before an end of the log that is older than that. */
static void advance_earlier_log_end(struct progress_copy *copy)
{
    struct broker *b = copy->broker;
    int64_t age_ms = tasks_mono_ms(b->tasks) - copy->next_earlier_ms;
    if (copy->next_earlier_log_end < 0 || age_ms < b->cfg->store.timer_flush_ms + DELIVERY_SYNC_MS)
        return;
    copy->earlier_log_end = copy->next_earlier_log_end;
    copy->next_earlier_log_end = -1;
}

static err_t take_log_end(struct progress_copy *copy, struct slice body)
{
    struct master_log log = {0, 0};
    err_t e = copy->fetching == PART_LOG ? master_log_end_decode(body, &log.max_offset)
                                         : master_log_decode(body, &log);
    if (e) return e;
    copy->log_end = log.max_offset;
    if (copy->next_earlier_log_end < 0) mark_log_end(copy, log.max_offset);
    return NULL;
}

/* It does not wait for the log, because a slave that is far behind must be able to clean. */
static void follow_hold(struct store *store, const struct frame *reply)
{
    int64_t log_offset;
    if (!slice_to_i64(frame_get(reply, SLICE("offset")), &log_offset)) log_offset = INT64_MAX;
    store_follow_hold(store, log_offset, HOLD_FROM_REQUEST);
}

static void on_part(void *ctx, err_t e, const struct frame *reply)
{
    struct progress_copy *copy = ctx;
    enum part part = copy->fetching;
    if (!e) buf_put_slice(&copy->texts[part], reply->body);
    if (!e && part == PART_DELAY) follow_hold(copy->broker->store, reply);
    bool is_last = !e && part >= PART_LOG;
    if (is_last) e = take_log_end(copy, reply->body);
    if (parts[part].is_optional &&
        (err_code(e) == ERR_NOT_SUPPORTED || err_code(e) == ERR_REFUSED)) {
        err_drop(e, "the master does not have this part");
        e = NULL;
    }
    if (!e && !is_last) {
        fetch(copy, part + 1);
        return;
    }
    copy->state = e ? COPY_IDLE : COPY_AWAITS_LOG;
    if (!e) apply_when_log_is_synced(copy);
    copy->done(copy->ctx, err_in(e, "copy the %s", parts[part].name));
}

void progress_copy_start(struct progress_copy *copy, struct master_client *master)
{
    if (copy->state != COPY_IDLE) {
        copy->done(copy->ctx, NULL);
        return;
    }
    copy->state = COPY_FETCHING;
    copy->round++;
    copy->master = master;
    advance_earlier_log_end(copy);
    fetch(copy, PART_CLASSES);
}

/* --- life --- */

err_t progress_copy_new(struct broker *b, void (*done)(void *ctx, err_t e), void *ctx,
                        struct progress_copy **out)
{
    static const struct table_format classes = {TABLE_CLASSES, encode_class_file};
    err_t e = discard_timer_wheel(b);
    if (!e) e = file_copy_discard(b);
    if (e) return err_in(e, "prepare the store for brokerRole=SLAVE");
    struct progress_copy *copy = must_zero(sizeof *copy);
    copy->broker = b;
    copy->done = done;
    copy->ctx = ctx;
    timer_init(&copy->log_poll, apply_when_log_is_synced, copy);
    list_node_init(&copy->offsets_saved.node);
    copy->offsets_saved.done = save_classes;
    saver_init(&copy->timer_saver, b->options.fs, b->tasks, b->cfg->store.root, encode_timer_check,
               copy);
    copy->timer_saver.write = write_timer_check;
    saved_table_init(&copy->class_saver, &classes, copy, b->config_directory, b->options.fs,
                     b->tasks);
    *out = copy;
    return NULL;
}

err_t progress_copy_free(struct progress_copy *copy)
{
    abandon_copy(copy);
    list_remove(&copy->offsets_saved.node);
    err_t e = saver_done(&copy->timer_saver);
    err_t classes = saver_done(&copy->class_saver);
    if (e) err_drop(classes, "only the first error is reported");
    for (size_t i = 0; i < PART_COUNT; i++) {
        buf_done(&copy->texts[i]);
    }
    buf_done(&copy->class_file);
    free(copy);
    return e ? e : classes;
}

void progress_copy_begin_session(struct progress_copy *copy, int64_t master_log_end)
{
    /* No older end is known yet. The start of a file is certain to be the start of a record. */
    int64_t earlier = master_log_end > FIRST_LAG_BYTES ? master_log_end - FIRST_LAG_BYTES : 0;
    earlier -= earlier % store_log_file_bytes(copy->broker->store);
    if (copy->state != COPY_AWAITS_LOG) copy->log_end = master_log_end;
    if (copy->state != COPY_AWAITS_LOG || earlier < copy->earlier_log_end)
        copy->earlier_log_end = earlier;
    mark_log_end(copy, master_log_end);
}

void progress_copy_cancel(struct progress_copy *copy)
{
    struct broker *b = copy->broker;
    bool lacks_records = copy->state == COPY_AWAITS_LOG && store_log_max(b->store) < copy->log_end;
    if (copy->state != COPY_FETCHING && !lacks_records) return;
    abandon_copy(copy);
}

int64_t progress_copy_master_log_end(const struct progress_copy *copy)
{
    return copy->log_end;
}

bool progress_copy_has_applied(const struct progress_copy *copy)
{
    return copy->applied_round > 0;
}

struct progress_rounds progress_copy_rounds(const struct progress_copy *copy)
{
    bool is_busy = copy->state == COPY_FETCHING || copy->state == COPY_AWAITS_LOG;
    return (struct progress_rounds){copy->round, copy->applied_round, is_busy};
}
