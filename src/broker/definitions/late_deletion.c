/* Gathers the facts for deletion_rule.c, and carries out its decision about a deleted topic (BD8).
 *
 * While etcd confirms that a tombstone has no successor, the group refuses sends to the topic, from
 * before that request until the answer. If the request fails, it accepts them again, and starts
 * over when etcd answers.
 */
#include "broker/definitions/state.h"

#include "base/log.h"
#include "broker/definitions/deletion_rule.h"
#include "broker/replicated/deletions.h"

#include <assert.h>
#include <stdio.h>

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

/* --- asking etcd --- */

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

bool late_deletion_is_applied(const struct broker_definitions *d,
                              const struct definitions_status *status)
{
    return status->state == DEFINITIONS_CURRENT && !d->kinds[KIND_INDEX_topic].pending.count;
}

void late_deletion_step(struct broker_definitions *d, const struct definitions_status *status)
{
    struct late_deletions *late = &d->late;
    /* The age of a copy that this leader has never brought up to date counts from its start. */
    late->was_current |= status->state == DEFINITIONS_CURRENT;
    bool is_cut_off = deletion_rule_is_cut_off((struct cut_off_facts){
        .is_cut_off = late->is_cut_off,
        .is_serving = d->is_serving,
        .is_outdated = status->age_ms >= CUT_OFF_MS || !late->was_current,
        .is_applied = late_deletion_is_applied(d, status),
    });
    if (is_cut_off == late->is_cut_off || !replicated_is_on(d->broker)) return;
    late->is_cut_off = is_cut_off;
    late->was_cut_off = false;
    saved_copy_note(d, late_deletion_entry(d));
}

/* --- the decision --- */

static enum deletion_verdict decide(struct broker_definitions *d, const struct definition *record,
                                    struct deletion_check *check)
{
    const struct topic *topic = topics_find(d->broker->topics, record->name);
    if (!topic || !replicated_is_on(d->broker)) return DELETION_PROCEEDS;
    struct deletion_facts facts = {
        .has_successor = definition_is_live(record),
        .was_cut_off = d->late.was_cut_off,
        .accepted_ms = replicated_last_append_ms(d->broker, record->name),
        .current_ms = check->current_ms,
        .lag_ms = d->clock.lag_ms,
        .deleted_ms = record->deleted / STAMPS_PER_MS,
        .created_ms = record->id / STAMPS_PER_MS,
    };
    if (!find_last_message(d, &topic->config, &facts.stored_ms)) return DELETION_CHECKING;
    enum queue_fate fate = deletion_rule_decide(&facts);
    if (fate == QUEUES_GO) return DELETION_PROCEEDS;
    if (fate == QUEUES_AWAIT_ETCD) return confirm_tombstone(d, record, check);
    assert(facts.has_successor); /* Queues without a topic would stay for ever. */
    log_warn(
        "definitions.messages_kept topic=\"%.*s\" created_ms=%lld text=\"the topic was deleted "
        "and created again while this group took messages for it, so its older messages and "
        "offsets stay too\"",
        SLICE_ARG(record->name), (long long)facts.created_ms);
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
