/* rule.h: decides whether a store starts, waits or is restored. rule.c states the rule. No I/O.
 * Thread: any. */
#ifndef SKYLARK_APP_EMPTY_STORE_RULE_H
#define SKYLARK_APP_EMPTY_STORE_RULE_H

#include <stdbool.h>

enum store_content {
    CONTENT_NONE,
    CONTENT_PARTIAL,  /* A restore has not finished. */
    CONTENT_RESTORED, /* A start has restored it, and no broker has used it yet. */
    CONTENT_USED,
};

enum inquiry_state { NOT_ASKED, ANSWERED, FAILED };

struct empty_store_facts {
    /* The disk and the configuration. */
    enum store_content content;
    bool is_wanted_empty;   /* The operator has run `store start-empty`. */
    bool restores_if_empty; /* backupRestoreIfEmpty */
    bool is_manual_restore; /* A command, and no start, has begun this shard's restore. */
    bool has_manual_shard;  /* A command has restored some shard of the process. */
    bool has_controller;

    /* Without a failover group, etcd counts as having answered. */
    enum inquiry_state etcd;
    bool is_in_etcd;
    bool is_group_running;
    bool is_group_marked; /* as removed or lost */

    enum inquiry_state bucket;
    bool has_backup;
    bool is_at_restored_point;
    bool has_seen_write;    /* The backup has changed while this process watched it. */
    bool has_hidden_writer; /* It has changed while nobody listened at its writer's address. */
    bool is_silent;         /* It has not changed for three heartbeats. */

    bool has_probed_writer;
    bool is_writer_listening;
};

enum empty_store_finding {
    /* The caller adds these facts, and asks again. */
    EMPTY_ASK_ETCD,
    EMPTY_ASK_BUCKET,
    EMPTY_PROBE_WRITER,

    EMPTY_MAY_START,
    EMPTY_RESUME_RESTORE,
    EMPTY_WRITER_GONE, /* Restore the backup. */

    /* These may pass by themselves. */
    EMPTY_WRITER_QUIET,
    EMPTY_WRITER_LISTENS,
    EMPTY_WRITER_HIDDEN,
    EMPTY_BUCKET_FAILED,
    EMPTY_ETCD_FAILED,

    /* These need the operator, or another replica. */
    EMPTY_RESTORE_UNFINISHED,
    EMPTY_RESTORE_OUTDATED,
    EMPTY_BESIDE_BACKUP,
};

enum empty_store_finding empty_store_decide(const struct empty_store_facts *facts);

#endif
