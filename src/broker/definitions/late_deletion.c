/* A group that learns of a topic's deletion late may have acknowledged messages for its successor.
 * This decides whether the topic's queues may still go (BD8).
 *
 * Whatever the clocks say, a message may be the successor's if the leader accepted it no earlier
 * than 10 s before the copy was last current. All messages may be if an earlier leader has saved
 * that it was cut off from etcd. If the group has such a message and sees only a tombstone, it
 * first has etcd confirm that there is no successor. It refuses sends to the topic from before that
 * request until the answer. If the request fails, it accepts them again, and starts over when etcd
 * answers.
 */
#include "broker/definitions/state.h"

#include "base/clamped.h"
#include "base/log.h"
#include "broker/replicated/deletions.h"

#include <stdio.h>

enum {
    CLOCK_MARGIN_MS = 5000,
    WATCH_LAG_MAX_MS = 10000, /* A watch's probes end a connection that is slower. */
};

/* --- the topic's last message --- */

static void on_fetched(struct store_fetch *fetch)
{
    definitions_wake(LIST_OWNER(fetch, struct broker_definitions, late.fetch));
}

/* Returns false while the disk is read. The wall time is -1 if there is no message. */
static bool find_last_message(struct broker_definitions *d, const struct topic_config *topic,
                              int64_t *out_ms)
{
    struct store *store = d->broker->store;
    *out_ms = replicated_last_append_ms(d->broker, topic->name);
    if (*out_ms >= 0) {
        *out_ms += tasks_wall_ms(d->broker->tasks) - definitions_now(d);
        return true;
    }
    if (d->late.fetch.job) return false;
    store_forget_cold(store);
    for (int32_t id = 0; id < topic->read_queues || id < topic->write_queues; id++) {
        int64_t end = store_max_offset(store, topic->name, id);
        int64_t stored_ms = end ? store_time_near(store, topic->name, id, end - 1) : -1;
        if (store_is_cold(store)) {
            d->late.fetch.done = on_fetched;
            store_fetch(store, &d->late.fetch);
            return false;
        }
        if (stored_ms > *out_ms) *out_ms = stored_ms;
    }
    return true;
}

/* --- asking etcd: a delayed watch shows a tombstone before it shows the successor --- */

static err_t change_nothing(void *ctx, const struct definition *current,
                            struct definition_draft *draft)
{
    (void)ctx;
    (void)current;
    (void)draft;
    return NULL;
}

static void on_confirmed(void *ctx, err_t e, int64_t sequence)
{
    struct broker_definitions *d = ctx;
    struct late_deletions *late = &d->late;
    (void)sequence;
    late->retry_ms = e ? definitions_now(d) + RETRY_MS : 0;
    if (!e) late->confirmed_number = late->asked_number;
    late->is_asking = false;
    err_drop(e, "etcd is asked again");
    definitions_wake(d);
}

static void resume_topic(struct broker_definitions *d, struct slice topic,
                         struct deletion_check *check)
{
    if (check->awaited_number) replicated_resume_topic(d->broker, topic);
    check->awaited_number = 0;
}

/* An answer covers only the messages from before its request, so the topic is paused first.
 * After a failure, it takes messages until etcd answers again. */
static enum deletion_verdict confirm_tombstone(struct broker_definitions *d,
                                               const struct definition *record,
                                               struct deletion_check *check)
{
    struct late_deletions *late = &d->late;
    if (late->retry_ms) {
        resume_topic(d, record->name, check);
    } else if (!check->awaited_number) {
        replicated_pause_topic(d->broker, record->name);
        check->awaited_number = late->asked_number + 1;
    } else if (check->awaited_number <= late->confirmed_number) {
        return DELETION_PROCEEDS;
    }
    if (definitions_now(d) < late->retry_ms) {
        snprintf(d->trouble, sizeof d->trouble,
                 "topic %.*s is deleted when etcd confirms that it was not created again",
                 SLICE_ARG(record->name));
        return DELETION_STALLED;
    }
    if (!late->is_asking) {
        late->is_asking = true;
        late->asked_number++;
        definitions_propose(d->engine, record->kind, record->name, change_nothing, on_confirmed, d);
    }
    return DELETION_CHECKING;
}

/* --- what the next leader must know --- */

struct copy_entry late_deletion_entry(const struct broker_definitions *d)
{
    return (struct copy_entry){COPY_CUT_OFF, SLICE(""), slice_of("1", d->late.is_cut_off)};
}

void late_deletion_step(struct broker_definitions *d, const struct definitions_status *status)
{
    struct late_deletions *late = &d->late;
    /* The age of a copy that this leader has never brought up to date counts from its start. */
    late->was_current |= status->state == DEFINITIONS_CURRENT;
    bool is_outdated = status->age_ms >= CUT_OFF_MS || !late->was_current;
    bool has_caught_up = !is_outdated && status->state == DEFINITIONS_CURRENT &&
                         !d->kinds[KIND_INDEX_topic].pending.count;
    bool is_cut_off = late->is_cut_off ? !has_caught_up : is_outdated && d->is_serving;
    if (is_cut_off == late->is_cut_off || !replicated_is_on(d->broker)) return;
    late->is_cut_off = is_cut_off;
    late->was_cut_off = false;
    saved_copy_note(d, late_deletion_entry(d));
}

/* --- the decision --- */

/* Returns whether the record may have been in etcd, unseen, at this monotonic time. */
static bool may_have_missed(const struct deletion_check *check, int64_t time_ms)
{
    return time_ms >= 0 && time_ms >= check->current_ms - WATCH_LAG_MAX_MS;
}

/* Stamps come from another broker's clock. They are the only evidence if the creation did not wait
 * for this group (BD9), or if a restored etcd has hidden the record. */
static bool is_after_stamps(const struct definition *record, int64_t wall_ms)
{
    return wall_ms > record->deleted / STAMPS_PER_MS &&
           wall_ms >= record->id / STAMPS_PER_MS - CLOCK_MARGIN_MS;
}

static enum deletion_verdict decide(struct broker_definitions *d, const struct definition *record,
                                    struct deletion_check *check)
{
    const struct topic *topic = topics_find(d->broker->topics, record->name);
    int64_t last_ms;
    if (!topic || !replicated_is_on(d->broker)) return DELETION_PROCEEDS;
    if (!find_last_message(d, &topic->config, &last_ms)) return DELETION_CHECKING;
    if (last_ms < 0) return DELETION_PROCEEDS;
    bool may_be_new = d->late.was_cut_off ||
                      may_have_missed(check, replicated_last_append_ms(d->broker, record->name)) ||
                      is_after_stamps(record, clamped_plus(last_ms, d->clock.lag_ms));
    if (!may_be_new) return DELETION_PROCEEDS;
    if (!definition_is_live(record)) return confirm_tombstone(d, record, check);
    log_warn(
        "definitions.messages_kept topic=\"%.*s\" created_ms=%lld text=\"the topic was deleted "
        "and created again while this group took messages for it, so its older messages and "
        "offsets stay too\"",
        SLICE_ARG(record->name), (long long)(record->id / STAMPS_PER_MS));
    return DELETION_SKIPPED;
}

void late_deletion_check(struct broker_definitions *d, const struct definition *record,
                         struct deletion_check *check)
{
    check->verdict = decide(d, record, check);
    if (check->verdict != DELETION_CHECKING) resume_topic(d, record->name, check);
}

void late_deletion_cancel(struct broker_definitions *d, struct slice topic,
                          struct deletion_check *check)
{
    check->verdict = DELETION_PROCEEDS;
    resume_topic(d, topic, check);
}
