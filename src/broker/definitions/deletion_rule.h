/* deletion_rule.h: decides whether a deleted topic's queues may go. deletion_rule.c states the
 * rule. No I/O. Thread: any. */
#ifndef SKYLARK_BROKER_DEFINITIONS_DELETION_RULE_H
#define SKYLARK_BROKER_DEFINITIONS_DELETION_RULE_H

#include <stdbool.h>
#include <stdint.h>

enum {
    DELETION_CLOCK_MARGIN_MS = 5000,
    DELETION_WATCH_LAG_MS = 10000, /* A watch's probes end a connection that is slower. */
};

struct deletion_facts {
    bool has_successor; /* The topic's record is live again; otherwise it is a tombstone. */
    bool was_cut_off;   /* An earlier leader has saved that it served on an outdated copy. */
    /* This leader's monotonic clock. */
    int64_t accepted_ms; /* when it accepted the topic's last message; -1 if it accepted none */
    int64_t current_ms;  /* when its copy was last current without the record; 0 if unknown */
    /* Wall clocks. The last two are stamps from another broker. */
    int64_t stored_ms; /* of the topic's last message; -1 if there is none */
    int64_t lag_ms;    /* how far the clock that stored it was behind the stamps (BD10) */
    int64_t deleted_ms;
    int64_t created_ms;
};

enum queue_fate { QUEUES_GO, QUEUES_STAY, QUEUES_AWAIT_ETCD };

enum queue_fate deletion_rule_decide(const struct deletion_facts *facts);

/* How well a leader's copy of the definitions follows etcd. */
struct cut_off_facts {
    bool is_cut_off; /* as saved */
    bool is_serving;
    bool is_outdated; /* The copy is older than CUT_OFF_MS, or has never been current here. */
    bool is_applied;  /* The copy is current, and no change of a topic is pending. */
};

/* Returns what the leader must have saved for its successor, which reads it as `was_cut_off`. */
bool deletion_rule_is_cut_off(struct cut_off_facts facts);

struct lag_facts {
    int64_t measured_ms, saved_ms;
    bool is_applied; /* as above */
    bool has_hold;   /* This leader has begun a hold. */
    bool is_hold_over;
};

enum lag_action { LAG_WAIT, LAG_RENEW_HOLD, LAG_SAVE };

/* Decides whether the measured lag replaces the saved one (BD10). */
enum lag_action deletion_rule_update_lag(const struct lag_facts *facts);

#endif
