/* record.h: the record of a broker group, as it is stored in etcd. No I/O. Thread: any. */
#ifndef SKYLARK_FAILOVER_RECORD_H
#define SKYLARK_FAILOVER_RECORD_H

#include "base/buf.h"
#include "base/err.h"

enum {
    GROUP_MEMBERS_MAX = 16, /* including removed ones */
    GROUP_TOKEN_TEXT = 33,  /* 128 bits in hex, and a zero byte */
    GROUP_ADDRESS_TEXT = 320,
    GROUP_ZONE_TEXT = 64,
};

/* In the value of a group's key if the group shares the cluster's definitions. */
#define GROUP_MANAGED_JSON "\"managed\":true"

/* The end of a commit log, and the epoch of its last byte. */
struct log_position {
    bool is_set;
    int32_t epoch;
    int64_t end;
};

/* A group that an empty store has founded may have taken the name of one that etcd had lost. The
 * stores of that one claim it back (F15). The numbers are stored. */
enum group_claim { CLAIM_NONE, CLAIM_POSSIBLE, CLAIM_MADE, CLAIM_REFUSED, CLAIM_GRANTED };

/* What keeps a replica from doing all of a leader's work, by its own account (F17). */
struct member_lacks {
    bool tier;  /* It cannot read the group's tier, and so could not continue the backup either. */
    bool space; /* Its store is not writable. */
};

struct group_member {
    int64_t id;
    char token[GROUP_TOKEN_TEXT]; /* Identifies the store, so a wiped replica is a new member. */
    char address[GROUP_ADDRESS_TEXT];
    char ha_address[GROUP_ADDRESS_TEXT];
    char zone[GROUP_ZONE_TEXT]; /* empty: unknown */
    bool in_sync;
    bool removed;     /* An operator keeps it out. */
    bool was_in_sync; /* when the provisional leader was elected */
    bool is_restored; /* It has joined with a copy of the group's log, and is not in sync yet. */
    int32_t probe;    /* Odd while a store with this token waits at another address (F14). */
    struct member_lacks lacks;
    bool declines; /* It has given the leadership up, and a shard must not return it (F18). */
    struct log_position offer; /* Its log, while it cannot be elected and has no leader (F13). */
};

struct group_record {
    char group_id[GROUP_TOKEN_TEXT];
    char secret[GROUP_TOKEN_TEXT]; /* Authenticates the replication stream. */
    int64_t version;               /* Rises with every swap, so no value occurs twice. */
    int32_t epoch;
    int32_t unclean_epoch; /* The latest epoch that began with a forced election, or 0. */
    int64_t leader_id;     /* Always a member of the in-sync set. */
    int64_t next_id;
    int64_t confirmed; /* A recent confirm offset. A shorter log is not elected (F12). */
    struct log_position provisional; /* The leader's log, until others have compared it (F11). */
    int32_t claim;                   /* enum group_claim */
    char replaces[GROUP_TOKEN_TEXT]; /* The id of a group that has lost the name, or empty. */
    bool is_managed; /* as far as was known when the record was created or repaired */
    bool is_copy;    /* A copy of a store has created it, so it is not the original's. */
    size_t count;
    struct group_member members[GROUP_MEMBERS_MAX]; /* in the order of their ids */
};

/* Appends the record as JSON. */
void group_record_encode(const struct group_record *record, struct buf *out);

/* Parses and checks a record. Errors: BODY, CORRUPT. */
err_t group_record_decode(struct slice text, struct group_record *out) MUST_CHECK;

/* What a replica has seen of its group. */
struct group_history {
    const struct group_record *record; /* The last one that it accepted, or NULL. */
    int32_t log_epoch;                 /* The last one in its epoch file. */
    bool was_stale;                    /* It has refused a value since. */
};

/* Checks that `found` is not stale (F9). Errors: REFUSED. */
err_t group_check_history(struct group_history history,
                          const struct group_record *found) MUST_CHECK;

/* Returns the member with this id, or NULL. */
struct group_member *group_member_by_id(struct group_record *record, int64_t id);

/* Returns the member with this token, or NULL. */
struct group_member *group_member_by_token(struct group_record *record, const char *token);

/* Adds a member with the next id, outside the in-sync set. A full record gives up its oldest
 * removed member. Returns NULL if there is no room. */
struct group_member *group_add_member(struct group_record *record, const char *token);

/* Deletes a member. Pointers to later members become invalid. */
void group_delete_member(struct group_record *record, struct group_member *member);

/* Begins the next epoch under a member of the in-sync set, which the former leader may leave. */
void group_elect(struct group_record *record, int64_t id, bool former_leaves);

/* Makes a member the leader and the whole in-sync set, whatever it lacks. */
void group_restart_from(struct group_record *record, int64_t id);

/* Returns the size of the in-sync set. */
int32_t group_in_sync_count(const struct group_record *record);

/* Writes the ids of the in-sync set as "1,2,3", and returns `text`. */
enum { GROUP_SET_TEXT = GROUP_MEMBERS_MAX * 21 };
const char *group_format_set(const struct group_record *record, char text[static GROUP_SET_TEXT]);

/* Returns whether the text has the form of a token. */
bool group_is_token(struct slice text);

#endif
