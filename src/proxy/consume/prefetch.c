#include "proxy/consume/prefetch.h"

#include "base/backoff.h"

#include <stdbool.h>

enum {
    SLOT_MS = 500,
    QUICK_MS = 2000,
    /* Shorter jobs are covered by the quick count, and their finishes often arrive in bunches. */
    TIMED_JOB_MS = 400,
    ROUND_PERCENT = 90,
    REFILL_PARTS = 4,
    FIRST_PROBE_MS = 10000,
    LAST_PROBE_MS = 86400000,
};

static int64_t larger(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

int64_t prefetch_quick_count(const struct prefetch *prefetch, int64_t now_ms)
{
    int64_t age = now_ms / SLOT_MS - prefetch->quick_slot;
    if (age > 1) return 0;
    return prefetch->quick[0] + (age ? 0 : prefetch->quick[1]);
}

static void count_quick(struct prefetch *prefetch, int64_t now_ms)
{
    int64_t age = now_ms / SLOT_MS - prefetch->quick_slot;
    if (age) {
        prefetch->quick[1] = age == 1 ? prefetch->quick[0] : 0;
        prefetch->quick[0] = 0;
        prefetch->quick_slot += age;
    }
    prefetch->quick[0]++;
}

static int64_t base_limit(const struct prefetch *prefetch)
{
    return larger(PREFETCH_MIN, 2 * prefetch->threads);
}

/* The time of a message includes its wait for a thread, so it may raise the estimate only if a
 * thread was free. A fast consumer's threads are hardly known, so more is taken on trust. */
static bool shows_longer_jobs(const struct prefetch *prefetch,
                              const struct finished_message *message, int64_t now_ms)
{
    if (now_ms - message->held_ms < prefetch->timed_ms) return false;
    bool was_fast = prefetch->shortest_ms < TIMED_JOB_MS;
    return message->position <= (was_fast ? base_limit(prefetch) : prefetch->threads);
}

static void time_job(struct prefetch *prefetch, const struct finished_message *message,
                     int64_t now_ms)
{
    if (message->held_ms > prefetch->shortest_ms) {
        if (!shows_longer_jobs(prefetch, message, now_ms)) return;
        prefetch->round_ms = now_ms;
        prefetch->round_count = 0;
    }
    prefetch->shortest_ms = message->held_ms;
    prefetch->timed_ms = now_ms;
}

/* Jobs that end closer together than the shortest one takes have run side by side. */
static int64_t count_round(struct prefetch *prefetch, int64_t now_ms)
{
    if (prefetch->shortest_ms < TIMED_JOB_MS ||
        now_ms - prefetch->round_ms >= prefetch->shortest_ms * ROUND_PERCENT / 100) {
        prefetch->round_ms = now_ms;
        prefetch->round_count = 0;
    }
    return ++prefetch->round_count;
}

void prefetch_note_finish(struct prefetch *prefetch, const struct finished_message *message,
                          int64_t now_ms)
{
    if (message->held_ms <= QUICK_MS) count_quick(prefetch, now_ms);
    time_job(prefetch, message, now_ms);
    /* SDKs start messages in the order of delivery, so each overtaken one has a thread too. */
    int64_t at_once = count_round(prefetch, now_ms) + message->overtaken;
    prefetch->threads = larger(prefetch->threads, at_once);
    prefetch->moved_ms = now_ms;
    prefetch->probes = 0;
}

int64_t prefetch_probe_ms(const struct prefetch *prefetch)
{
    return prefetch->moved_ms +
           backoff_after_ms(prefetch->probes + 1, FIRST_PROBE_MS, LAST_PROBE_MS);
}

void prefetch_note_delivery(struct prefetch *prefetch, int64_t held_before, int64_t now_ms)
{
    if (!held_before)
        prefetch->probes = 0;
    else if (held_before >= PREFETCH_MIN && now_ms >= prefetch_probe_ms(prefetch))
        prefetch->probes++;
    prefetch->moved_ms = now_ms;
}

int64_t prefetch_room(const struct prefetch *prefetch, int64_t held, int64_t now_ms)
{
    int64_t limit = base_limit(prefetch) + prefetch_quick_count(prefetch, now_ms);
    int64_t room = limit - held;
    if (room >= limit / REFILL_PARTS || room >= PREFETCH_MIN) return room;
    return now_ms >= prefetch_probe_ms(prefetch) ? larger(room, 1) : 0;
}
