/* silence.h: notices a consumer whose process has stopped answering, though it stays connected.
 *
 * An idle consumer sends only a heartbeat every 30 s, so the broker does not guess from a lack of
 * requests. It sends a probe, which every official client answers, SILENCE_PROBE_MS after a
 * heartbeat and again at that interval. A client is silent if no byte arrives from it within
 * SILENCE_ANSWER_MS of a probe. That happens 20 to 36 s after it has stopped.
 *
 * A client sends each heartbeat to all brokers, so they all probe it at the same times and reach
 * the same verdict, whichever of them has its queues. A client that ignores probes is saved by its
 * next heartbeat. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_MEMBERS_SILENCE_H
#define SKYLARK_BROKER_MEMBERS_SILENCE_H

#include "os/tasks.h"

enum {
    /* The second probe is just later than a heartbeat, so a healthy client gets only the first. */
    SILENCE_PROBE_MS = 16000,
    SILENCE_ANSWER_MS = 20000,
    /* A client that answers again stays out this long, and so drops its queues. Otherwise it would
     * go on from its old offsets, and repeat all that other consumers have done meanwhile. Its
     * pulls and commits are refused until then (broker/exclusions.h). */
    SILENCE_RETURN_MS = 10000,
};

/* The topic in a probe, which is a GET_CONSUMER_STATUS_FROM_CLIENT. No consumer has its offsets. */
#define SILENCE_PROBE_TOPIC "%PROBE%"

enum silence_state { CLIENT_ANSWERS, CLIENT_SILENT, CLIENT_RETURNING };

struct client;

/* Part of a struct client. Times are monotonic. */
struct silence {
    enum silence_state state;
    struct tasks *tasks;
    struct timer probe;
    struct timer check;
    int64_t asked_ms;     /* When the oldest probe was sent that may be unanswered. */
    uint64_t asked_bytes; /* How much the connection had received by then. */
};

void silence_init(struct client *client, struct tasks *tasks);
void silence_done(struct client *client);
void silence_note_heartbeat(struct client *client);

#endif
