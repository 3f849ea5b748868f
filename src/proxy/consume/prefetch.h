/* prefetch.h: decides how many unfinished messages a push consumer may hold.
 *
 * An SDK receives until its cache is full, however slow its listener is, and tells nobody how many
 * threads it has. So the limit follows from what the consumer finishes. It is the sum of
 * - twice the number of messages that it was seen to work on at once, but at least PREFETCH_MIN;
 * - the messages that it finished quickly within the last second.
 * The first part doubles with each round of jobs until all threads work. The second lets a fast
 * consumer fill its cache. Neither grows while the listener hangs.
 *
 * Pure logic, without I/O. Times are monotonic. A zeroed struct is a new consumer.
 */
#ifndef SKYLARK_PROXY_CONSUME_PREFETCH_H
#define SKYLARK_PROXY_CONSUME_PREFETCH_H

#include <stdint.h>

enum { PREFETCH_MIN = 32 };

struct prefetch {
    int64_t threads;     /* The most messages that were in work at once. */
    int64_t shortest_ms; /* The shortest job of late. */
    int64_t timed_ms;    /* When that job ended. */
    int64_t round_ms;    /* The start of a span that is shorter than any job. */
    int64_t round_count; /* The messages finished in that span. */
    int64_t quick[2];    /* Quickly finished in the current half second, and the one before. */
    int64_t quick_slot;  /* The number of the current half second. */
    int64_t moved_ms;    /* The last delivery or finish. */
    int probes;          /* Deliveries beyond the limit since the last finish. */
};

/* A message that was acknowledged, failed or dead-lettered. */
struct finished_message {
    int64_t held_ms;   /* Since its delivery. */
    int64_t position;  /* How many messages the consumer held after that delivery. */
    int64_t overtaken; /* Earlier deliveries that are still unfinished. */
};

void prefetch_note_delivery(struct prefetch *prefetch, int64_t held_before, int64_t now_ms);
void prefetch_note_finish(struct prefetch *prefetch, const struct finished_message *message,
                          int64_t now_ms);

/* Returns how many more messages a consumer that holds `held` may get now. It is 0 until a batch
 * of a useful size fits. */
int64_t prefetch_room(const struct prefetch *prefetch, int64_t held, int64_t now_ms);

/* Returns when a consumer that finishes nothing gets one more message: after 10 s, and then after
 * twice as long each time. Its messages may have been lost with a connection, or may block only
 * some of its threads; the one that it finishes then raises the limit. */
int64_t prefetch_probe_ms(const struct prefetch *prefetch);

/* Returns how many messages the consumer finished quickly within the last second. */
int64_t prefetch_quick_count(const struct prefetch *prefetch, int64_t now_ms);

#endif
