/* body_drain.h: the state of a broker group's drain, and what keeps the group from being switched
 * off (docs/internals/protocol/drain.md).
 *
 * Texts are borrowed, and lists live in the caller's arena. Thread: any.
 */
#ifndef SKYLARK_CODEC_BODY_DRAIN_H
#define SKYLARK_CODEC_BODY_DRAIN_H

#include "codec/body/bean.h"

enum drain_state {
    DRAIN_ACTIVE,
    DRAIN_DRAINING, /* It hands its topics over and leaves the write routes, but takes sends. */
    DRAIN_FENCED,   /* It refuses new messages, and has blockers. */
    DRAIN_DRAINED,  /* It has none, and can be switched off. */
    DRAIN_REMOVED,
};

/* The names on the wire and in member records, in the order of the enum, and NULL. */
extern const char *const drain_state_names[];

enum {
    DRAIN_ROUTE_POLL_DEFAULT_MS = 35000,
    DRAIN_ROUTE_POLL_MAX_MS = 600000,
    DRAIN_LISTED_MAX = 100, /* blockers of one kind, and ordered topics, in a report */
};

/* The field giveUp of REMOVE_BROKER_GROUP for a group that is down, and so cannot count. */
#define DRAIN_GIVE_UP_ALL INT64_MAX

struct drain_blocker {
    struct slice kind;         /* such as "lag" or "timers" */
    struct slice topic, group; /* Either may be absent. */
    int64_t count;
    bool is_messages;  /* `count` counts messages that a removal would lose. */
    bool is_automatic; /* A drain clears it without the operator. */
    struct slice remedy;
};

/* The reply to GET_DRAIN_STATUS. */
struct drain_report {
    struct slice broker_name;
    int32_t state;        /* enum drain_state */
    int64_t started_ms;   /* since 1970; 0 if the group is active */
    struct slice refusal; /* Why a drain of this active group cannot start; else empty. */
    struct slice problem; /* Why the last step of the drain has failed; else empty. */
    int64_t messages;     /* The sum of all blockers with `is_messages`, also unlisted ones. */
    int64_t unlisted;     /* The number of blockers beyond DRAIN_LISTED_MAX. */
    BEAN_LIST(struct drain_blocker) blockers;
    /* Ordered topics whose layout will change, and that have had sends without a version here. */
    BEAN_LIST(struct slice) pausing_topics;
};

extern const struct bean drain_report_bean;

#endif
