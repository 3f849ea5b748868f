/* body_backup.h: the reply to GET_BACKUP_STATUS and VERIFY_BACKUP. Times are ms since 1970, or 0
 * if they are unknown. Thread: any. */
#ifndef SKYLARK_CODEC_BODY_BODY_BACKUP_H
#define SKYLARK_CODEC_BODY_BODY_BACKUP_H

#include "codec/body/bean.h"

/* The running or last verification of this leader. */
struct backup_verification {
    int64_t start_ms;
    bool is_finished;
    int64_t objects, total_objects, bytes;
    int64_t problem_count;
    BEAN_LIST(struct slice) problems; /* The first ones. */
};

struct backup_report {
    bool is_on;
    bool is_stopped; /* The group has a backup, and this leader lacks the settings for it. */
    bool is_copy;
    bool is_replaying; /* The leader has not finished with its move journal. */
    struct slice replay_problem;
    struct slice lineage;
    struct slice other_lineage; /* Of the same name. With is_copy, it was taken from this store. */
    bool is_looking_up;         /* `other_lineage` is about to be renewed. */
    int64_t restorable_ms, oldest_ms;
    int64_t lag_ms, pending_bytes;
    struct slice problem;
    struct backup_verification verification;

    /* Of the last check of objects and keys. */
    int64_t checked_ms;
    int64_t damaged_objects;
    struct slice damage; /* It names one of them. */
    struct slice keys;   /* The needed ones, as PLACE:ID with commas. */
};

extern const struct bean backup_report_bean;

#endif
