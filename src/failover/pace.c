#include "failover/pace.h"

#include <stddef.h>

/* An append may have to wait for a flush that has just begun, so equal disks can differ by 2. */
enum { FACTOR = 3, STAYING_FACTOR = 2, DELAY_MAX_MS = 3600000, RANK_MAX = 5 };

/* A replica is slower if `slow` of its last `windows` exceed the other one's usual worst. */
struct rule {
    int slow, windows, other_windows;
    int64_t margin_ms;
};

/* The second finds stalls that come and go. It looks far back, since all may have them in turn. */
static const struct rule log_rules[] = {{5, 5, 5, 50}, {3, 10, PACE_WINDOWS, 100}};
/* One request a second misses many stalls. */
static const struct rule request_rule = {3, 30, 30, 50};

/* --- measuring --- */

void pace_add(struct pace *pace, int64_t ms)
{
    if (ms > DELAY_MAX_MS) ms = DELAY_MAX_MS;
    pace->count++;
    pace->sum_ms += ms;
    pace->sum_of_squares += ms * ms;
}

void pace_note(struct pace *pace, int64_t offset, int64_t log_end, int64_t now_ms)
{
    if (offset >= 0 && offset < pace->goal_offset) return;
    if (pace->goal_offset || offset > pace->offset)
        pace_add(pace, pace->goal_offset ? now_ms - pace->goal_ms : 0);
    if (pace->goal_offset) {
        pace->last_ms = now_ms - pace->goal_ms;
        pace->last_ended_ms = now_ms;
    }
    if (offset >= 0) pace->offset = offset;
    pace->goal_offset = offset >= 0 && offset < log_end ? log_end : 0;
    pace->goal_ms = now_ms;
}

/* The mean is weighted by time, because a long stall holds up more sends than a quick flush. */
static int64_t current_window_mean_ms(const struct pace *pace)
{
    return pace->sum_ms ? pace->sum_of_squares / pace->sum_ms : 0;
}

bool pace_end_window(struct pace *pace, int64_t now_ms)
{
    if (now_ms - pace->window_ms < PACE_WINDOW_MS) return false;
    pace->window_ms = now_ms;
    for (size_t i = PACE_WINDOWS - 1; i > 0; i--)
        pace->windows[i] = pace->windows[i - 1];
    pace->windows[0].is_measured = pace->count;
    if (!pace->count) return true;
    pace->delay_ms = current_window_mean_ms(pace);
    pace->windows[0].delay_ms = (int32_t)pace->delay_ms;
    pace->measured_ms = now_ms;
    pace->count = pace->sum_ms = pace->sum_of_squares = 0;
    return true;
}

/* --- comparing --- */

/* Returns the nth longest delay in the last `count` measured windows, or -1 if there are fewer. */
static int64_t nth_longest_ms(const struct pace *pace, int nth, int count)
{
    int32_t longest[RANK_MAX + 1] = {0};
    int seen = 0;
    for (size_t i = 0; i < PACE_WINDOWS && seen < count; i++) {
        if (!pace->windows[i].is_measured) continue;
        int at = nth;
        for (; at > 0 && longest[at - 1] < pace->windows[i].delay_ms; at--)
            longest[at] = longest[at - 1];
        longest[at] = pace->windows[i].delay_ms;
        seen++;
    }
    return seen < nth ? -1 : longest[nth - 1];
}

/* One bad window does not count. */
static int64_t usual_worst_ms(const struct pace *pace, int count)
{
    return nth_longest_ms(pace, 2, count);
}

/* Returns the lowest limit that `pace` exceeds often enough, or INT64_MAX. */
static int64_t exceeded_limit_ms(const struct pace *pace, const struct pace *other, bool stays,
                                 int64_t now_ms)
{
    int64_t lowest_ms = INT64_MAX, running_ms = other->goal_offset ? now_ms - other->goal_ms : 0;
    for (size_t i = 0; i < sizeof log_rules / sizeof *log_rules; i++) {
        const struct rule *rule = &log_rules[i];
        int64_t other_ms = usual_worst_ms(other, rule->other_windows);
        if (other_ms < 0) continue;
        if (!stays && other_ms < running_ms) other_ms = running_ms;
        if (!stays && other_ms < other->delay_ms) other_ms = other->delay_ms;
        int64_t limit_ms = stays ? STAYING_FACTOR * other_ms + rule->margin_ms / 2
                                 : FACTOR * other_ms + rule->margin_ms;
        int64_t own_ms = nth_longest_ms(pace, rule->slow - stays, rule->windows);
        if (own_ms > limit_ms && limit_ms < lowest_ms) lowest_ms = limit_ms;
    }
    return lowest_ms;
}

bool pace_is_slower(const struct pace *pace, const struct pace *other, bool stays, int64_t now_ms)
{
    return exceeded_limit_ms(pace, other, stays, now_ms) < INT64_MAX;
}

void pace_judge(struct pace *pace, const struct pace *other, int64_t now_ms)
{
    if (other && pace->measured_ms == now_ms &&
        pace->delay_ms > exceeded_limit_ms(pace, other, pace->is_slow, now_ms)) {
        pace->was_slow_ms = now_ms;
        pace->is_slow = true;
    }
    if (now_ms - pace->was_slow_ms >= PACE_RECOVERY_MS) pace->is_slow = false;
}

/* If all disks are slow by turns, the other's latest wait can be short by chance. So its usual
 * worst counts too, and its windows during this wait, because the usual worst needs seconds to
 * rise. Both count only up to a bound: a replica that hangs must not hold up sends for long. */
bool pace_waits_longer(int64_t since_ms, const struct pace *other, int64_t now_ms)
{
    enum { RECENT_WINDOWS = 10, USUAL_MAX_MS = 1000 };
    int64_t usual_ms = usual_worst_ms(other, RECENT_WINDOWS);
    int64_t current_ms = current_window_mean_ms(other);
    if (usual_ms < current_ms) usual_ms = current_ms;
    if (other->measured_ms > since_ms && usual_ms < other->delay_ms) usual_ms = other->delay_ms;
    if (usual_ms > USUAL_MAX_MS) usual_ms = USUAL_MAX_MS;
    int64_t other_ms = other->goal_offset ? now_ms - other->goal_ms : 0;
    if (other_ms < usual_ms) other_ms = usual_ms;
    if (other->last_ended_ms > since_ms && other_ms < other->last_ms) other_ms = other->last_ms;
    return now_ms - since_ms > STAYING_FACTOR * other_ms;
}

int64_t pace_of_requests_ms(const struct pace *requests)
{
    return usual_worst_ms(requests, request_rule.other_windows);
}

bool pace_has_slower_requests(const struct pace *requests, int64_t other_ms)
{
    return nth_longest_ms(requests, request_rule.slow, request_rule.windows) >
           FACTOR * other_ms + request_rule.margin_ms;
}
