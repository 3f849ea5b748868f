/* admission.h: decides whether the broker takes a message now (README.md). Thread: broker loop. */
#ifndef SKYLARK_BROKER_ADMISSION_ADMISSION_H
#define SKYLARK_BROKER_ADMISSION_ADMISSION_H

#include "broker/intake/known_properties.h"
#include "broker/quota/demand.h"
#include "broker/state.h"

enum message_origin {
#define ORIGIN(name, ...) FROM_##name,
#define INDIRECT(name, ...)
#include "broker/admission/origins.def"
};

enum admission_check {
#define ADMISSION_CHECK(name, stage, scope) CHECK_##name,
#include "broker/admission/checks.def"
    ADMISSION_CHECKS
};

/* One message or batch. An origin sets the members that the checks of its row read. */
struct admission {
    struct broker *broker;
    enum message_origin origin;
    enum admission_check failed; /* The check that has returned the error. */
    bool is_probe;               /* The checks must change, count and log nothing. */

    /* A send request has a call and a header. The admission then sets `topic`, which it may create,
     * and the header's queue id. Other origins set `topic` and `record`. */
    struct call *call;
    struct send_header *header;
    const struct topic *topic;
    const struct message *record;

    const struct known_properties *known; /* NULL if the message needs no key. */
    size_t body_bytes;
    struct quota_demand *quota;
};

/* Runs the checks of the origin's row, and returns the first refusal as a client gets it. Only the
 * last check charges a quota. */
err_t admission_check(struct admission *a) MUST_CHECK;

/* The three stages of admission_check(), for an origin that has work to do between them. */
err_t admission_check_broker(struct admission *a) MUST_CHECK;
err_t admission_check_topic(struct admission *a) MUST_CHECK;
err_t admission_check_message(struct admission *a) MUST_CHECK;

/* Runs the check of size for one message of a batch (EACH in origins.def). */
err_t admission_check_size(struct admission *a, size_t body_bytes) MUST_CHECK;

/* Returns whether the result `e` only says that the topic or its cut is not saved yet. It then
 * takes `e` and a->call, which begins again when that is saved. */
bool admission_defer_call(const struct admission *a, err_t e);

/* A check that a valid send would fail. */
struct send_obstacle {
    const char *check;
    struct buf finding;
    struct buf remedy; /* Begins with a capital letter. A command stands in single quotes. */
    bool is_intended;  /* The broker is not meant to take sends: it is a slave, or is retiring. */
};

struct send_obstacles {
    struct send_obstacle items[ADMISSION_CHECKS];
    size_t count;
};

/* Tries a valid send without side effects, and lists all checks that it fails. With `topic` NULL,
 * it tries only what concerns all topics. The texts are those that the caller of `call` may see. */
void admission_probe(struct broker *b, struct call *call, const struct slice *topic,
                     struct send_obstacles *out);
void send_obstacles_done(struct send_obstacles *obstacles);

#endif
