/* copy_rules.h: decides whether a store is the original, a copy, or the original's successor.
 * copy_rules.c states the rule. No I/O. Thread: any. */
#ifndef SKYLARK_STORE_TIER_COPY_RULES_H
#define SKYLARK_STORE_TIER_COPY_RULES_H

#include "store/copies.h"

struct copy_facts {
    bool has_moved;       /* TIER_IDENTITY_FILE is not the very file that the store wrote. */
    bool was_copy;        /* It has COPY_FILE, or has begun a lineage as a copy. */
    bool is_forking;      /* A failed step has left a new lineage half begun. */
    bool is_in_own_group; /* It joins the etcd record that it had joined before. */
    bool lacks_history;   /* Its manifest ends before its log starts. */
    /* What the operator has asked for. */
    bool takes_over;
    bool may_rejoin;
    bool may_abandon;
};

enum copy_action {
    COPY_KEEP,          /* Keep the lineage, and record that these files are the store's own. */
    COPY_COMPLETE_FORK, /* Complete the step that has failed. */
    COPY_SEPARATE,      /* Write COPY_FILE, and begin a local lineage that owns no object. */
    COPY_REJOIN,        /* Begin that lineage without the file, so that a leader may publish it. */
    COPY_SUCCEED,       /* Begin a lineage that owns the original's objects. */
    COPY_REFUSE,
};

enum copy_action copy_rules_decide(const struct copy_facts *facts);

/* What a follower knows when its leader tells it the position of its manifest. */
struct follower_facts {
    enum copy_state state; /* The follower's. */
    bool leader_is_copy;
    bool leader_has_lineage;
    bool is_owner;          /* The follower has a lineage to publish, or has taken over. */
    bool has_followed_copy; /* In this run. */
    bool is_ancestor;       /* The follower's manifest descends from the leader's lineage. */
};

/* Returns the follower's next state. */
enum copy_state copy_rules_follow(const struct follower_facts *facts);

#endif
