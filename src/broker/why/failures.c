/* Judges consumers by the outcomes of their deliveries: they fail, time out or acknowledge late. */
#include "broker/why/diagnosis.h"

#include "broker/delay/retry_counts.h"
#include "broker/stats/group_outcomes.h"

enum {
    SECOND_MS = 1000,
    /* Retries exist for occasional failures, so a warning needs this many, and this share. */
    FAILURES_MIN = 3,
    FAILING_ONE_IN = 4,
};

static const char *const fact_names[DELIVERY_OUTCOMES] = {
    [DELIVERY_FINISHED] = "recentlyFinished",  [DELIVERY_FAILED] = "recentlyFailed",
    [DELIVERY_TIMED_OUT] = "recentlyTimedOut", [DELIVERY_ACKED_LATE] = "recentlyAcknowledgedLate",
    [DELIVERY_DEAD] = "recentlyDead",          [DELIVERY_SKIPPED] = "recentlySkipped",
};

static int64_t now_ms(const struct diagnosis *diagnosis)
{
    return tasks_mono_ms(diagnosis->broker->tasks);
}

static bool is_fresh(const struct diagnosis *diagnosis, const struct outcome_window *window)
{
    return now_ms(diagnosis) - window->last_ms <= DIAGNOSIS_QUIET_MS;
}

/* Failures whose messages have all been finished since are history, unless more can time out. */
static bool has_consequences(const struct diagnosis *diagnosis, const struct outcome_window *window)
{
    if (diagnosis->waiting_retries || diagnosis->is_retrying) return true;
    if (!is_fresh(diagnosis, window)) return false;
    if (diagnosis->in_flight && outcome_window_count(window, DELIVERY_TIMED_OUT)) return true;
    if (!outcome_window_count(window, DELIVERY_DEAD)) return false;
    return diagnosis->counts_only || diagnosis->only || diagnosis_count_dead_letters(diagnosis);
}

static const char *name_last_failure(struct diagnosis *diagnosis,
                                     const struct outcome_window *window)
{
    if (!window->failed_topic) return "";
    struct group_queue queue = {diagnosis->group, slice_text(window->failed_topic),
                                window->failed_queue_id};
    return answer_format(diagnosis->answer, ". The last was the %s of queue %d of %s",
                         findings_name_message(diagnosis, &queue, window->failed_offset),
                         queue.queue_id, window->failed_topic);
}

static const char *name_behavior(struct diagnosis *diagnosis, enum cause cause,
                                 const struct outcome_window *window)
{
    if (cause == CAUSE_FAILING) return "fail";
    if (cause == CAUSE_TIMING_OUT) return "do not acknowledge";
    return answer_format(
        diagnosis->answer, "acknowledge too late (%.1f s after an invisible time of %.1f s)",
        (double)window->late_ms / SECOND_MS, (double)window->invisible_ms / SECOND_MS);
}

static void check_window(struct diagnosis *diagnosis, const struct outcome_window *window)
{
    int64_t finished = outcome_window_count(window, DELIVERY_FINISHED);
    int64_t failed = outcome_window_count(window, DELIVERY_FAILED);
    int64_t timed_out = outcome_window_count(window, DELIVERY_TIMED_OUT);
    int64_t dead = outcome_window_count(window, DELIVERY_DEAD);
    /* Ordered consumers retry by themselves, so the broker sees only their dead letters. */
    if (failed + timed_out < dead) failed = dead - timed_out;
    int64_t failures = failed + timed_out;
    diagnosis->has_timeouts |= timed_out && is_fresh(diagnosis, window);
    if (!has_consequences(diagnosis, window)) return;
    if (failures < FAILURES_MIN || failures * FAILING_ONE_IN < failures + finished) return;
    enum cause cause = CAUSE_FAILING;
    if (timed_out > failed) {
        bool is_late = outcome_window_count(window, DELIVERY_ACKED_LATE);
        cause = is_late ? CAUSE_ACKNOWLEDGED_LATE : CAUSE_TIMING_OUT;
    }
    if (!findings_add(diagnosis, cause, failures)) return;
    findings_describe(diagnosis,
                      "the consumers of topic %.*s %s: in the last %lld s, %lld deliveries failed, "
                      "%lld timed out and %lld finished%s. Waiting retries: %lld; new dead "
                      "letters: %lld",
                      SLICE_ARG(diagnosis->topic), name_behavior(diagnosis, cause, window),
                      (long long)((now_ms(diagnosis) - window->previous.since_ms) / SECOND_MS) + 1,
                      (long long)failed, (long long)timed_out, (long long)finished,
                      name_last_failure(diagnosis, window), (long long)diagnosis->waiting_retries,
                      (long long)dead);
}

void failures_check_group(struct diagnosis *diagnosis)
{
    struct broker *broker = diagnosis->broker;
    diagnosis->waiting_retries += retry_counts_of(broker, diagnosis->group);
    if (diagnosis->is_rule) return;
    diagnosis->unchecked[UNCHECKED_RETRIES] = retry_counts_are_partial(broker);
    diagnosis->unchecked[UNCHECKED_OUTCOMES] = group_outcomes_are_full(broker);
    if (diagnosis->waiting_retries && !diagnosis->only &&
        findings_add(diagnosis, CAUSE_RETRIES_WAITING, diagnosis->waiting_retries)) {
        findings_describe(diagnosis, "%lld messages of group %.*s wait for a retry",
                          (long long)diagnosis->waiting_retries, SLICE_ARG(diagnosis->group));
    }
    const struct map *windows = group_outcomes_windows(broker, diagnosis->group);
    const struct map_entry *entry;
    for (size_t at = 0; windows && diagnosis->online && (entry = map_next(windows, &at));) {
        if (diagnosis->only && !slice_eq(diagnosis->only->topic, entry->key)) continue;
        findings_set_topic(diagnosis, entry->key);
        check_window(diagnosis, entry->value);
    }
}

void failures_add_facts(const struct diagnosis *diagnosis)
{
    if (diagnosis->waiting_retries) {
        answer_fact(diagnosis->answer, "waitingRetries", "%lld",
                    (long long)diagnosis->waiting_retries);
    }
    const struct map *windows = group_outcomes_windows(diagnosis->broker, diagnosis->group);
    for (enum delivery_outcome outcome = 0; windows && outcome < DELIVERY_OUTCOMES; outcome++) {
        const struct map_entry *entry;
        long long sum = 0;
        for (size_t at = 0; (entry = map_next(windows, &at));) {
            if (is_fresh(diagnosis, entry->value))
                sum += outcome_window_count(entry->value, outcome);
        }
        if (sum) answer_fact(diagnosis->answer, fact_names[outcome], "%lld", sum);
    }
}
