/* history.h: what the model's clients have asked and were told, and the rules for it (README.md).
 *
 * Times count the events of this history. Violations go to the ledger.
 */
#ifndef SKYLARK_TESTS_SIM_DEFINITIONS_HISTORY_H
#define SKYLARK_TESTS_SIM_DEFINITIONS_HISTORY_H

#include "sim/definitions/things.h"
#include "sim/model/model.h"

enum { CHANGES_MAX = 2000, PROBES_MAX = 2000, NEVER = INT32_MAX };

struct change {
    int thing, group;
    enum action action;
    int number;
    int sent;
    int ended;        /* It took effect by then; NEVER while that is unknown. */
    int acknowledged; /* or 0 */
    bool is_refused;
    bool is_blind;    /* It may have been made on a restored etcd that lacked an earlier change. */
    bool was_removed; /* from etcd, by a restore */
    int32_t epochs[GROUPS]; /* that had a leader when it was sent, or 0 */
    int known[GROUPS];      /* as in struct probe_send */
};

struct probe_send {
    int thing, group;
    int known;        /* The group had applied the topic's changes that ended before this time. */
    int acknowledged; /* or NEVER */
    bool is_found;
    int sent;
    int answered; /* also with an error; or NEVER */
    int32_t epoch;
};

struct edit_history {
    struct ledger *ledger;
    int now;
    struct change changes[CHANGES_MAX];
    struct probe_send sends[PROBES_MAX];
    int change_count, send_count;
    int known[THINGS][GROUPS];
    bool may_fork[THINGS]; /* etcd may lack one of its changes. */
    bool has_wrong_clock;
    bool is_settled; /* Every group must have every change. */
    int changes_acknowledged, messages_required;
};

struct change *history_add_change(struct edit_history *h, int thing, int group, enum action action);
void history_acknowledge_change(struct edit_history *h, struct change *c);
/* Checks the answer to a read that was sent at the time `sent`. Number 0: it does not exist. */
void history_observe(struct edit_history *h, int thing, int group, int sent, int number);
/* etcd has gone back to that time. */
void history_note_restore(struct edit_history *h, int snapshot);

struct probe_send *history_add_send(struct edit_history *h, int thing, int group);
/* Call it when `is_found` is set for all messages that the groups have. */
void history_check_messages(struct edit_history *h);

#endif
