/* state.h - the parts of a store, seen by the files of this room only.
 * Order    an append goes: turn buffer -> log (written) -> [sync] -> queue entries (visible) -> answer -> arrived
 * Threads  loop; the two jobs run on workers and touch nothing but themselves */
#ifndef SKYLARK_STORE_STATE_H
#define SKYLARK_STORE_STATE_H

#include "codec/stored/checkpoint.h"
#include "store/log/burst.h"
#include "store/read/cold.h"
#include "store/log/commit_log.h"
#include "store/queue/deleted_topics.h"
#include "store/fifo.h"
#include "store/index/index.h"
#include "store/journal/journal.h"
#include "store/keep.h"
#include "store/queue/mend.h"
#include "store/queue/queues.h"
#include "store/cleaning/holds.h"
#include "store/cleaning/retention.h"
#include "store/log/scrub.h"
#include "store/replication/replication.h"
#include "store/store.h"

#include <stdatomic.h>

/* A record that has no queue entry yet. */
struct waiting_record {
    struct consume_queue *queue;
    int64_t log_offset;
    int64_t tag_hash;
    int64_t queue_offset;
    int64_t store_ms;
    int32_t size;
    int32_t count;               /* messages in it */
};

/* An append that has no answer yet. */
struct waiting_append {
    append_done *done;
    void *ctx;
    int64_t log_end;
    int64_t due_ms;
    bool blames_replicas;        /* A timeout after the sync is ERR_FLUSH_SLAVE_TIMEOUT. */
};

/* Entries that became visible: what `arrived` is told. */
struct arrival {
    struct consume_queue *queue;
    int64_t first;
    int64_t end;
};

/* Syncs of the log's files, by one job: as long as more was written meanwhile it goes on by itself, since its way back to the loop and out
 * again takes as long as a sync. What loop and worker tell each other is atomic; of each pair the time is read first and stored last, so
 * that it is never later than its place. */
struct log_sync {
    struct work work;
    struct sync_request request; /* Takes the place of `work` under a light load. */
    struct work mark_failure;    /* Follows a `request` that has failed. */
    int64_t began_us;            /* Of `request`. */
    uint64_t log_writes;         /* The log's count of writes when the last sync began or the worker ended. */
    struct mail mail;            /* a sync has ended, and the job goes on */
    const struct store *store;   /* its options alone */
    struct tasks *tasks;
    struct buf files;            /* struct mapped_file *, pinned */
    struct fs *fs;
    const struct log_folders *folders;   /* to be synced too, or NULL */
    bool has_zeros;              /* it began behind the last commit_log_repair() */
    int64_t target;              /* of the running sync, the worker's */
    int64_t target_ms;
    int64_t limit;               /* end of the last file: what is written behind it is the next job's */
    _Atomic int64_t written, written_ms;   /* the loop's word: so much is in the files */
    _Atomic int64_t reached, reached_ms;   /* the worker's: so much is on disk */
    _Atomic uint64_t syncs;      /* not yet counted */
    int64_t (*mono_us)(void);    /* NULL: nobody wants to know how long they take */
    _Atomic int64_t took[METRIC_BUCKETS_MAX], took_us;   /* by buckets of METRIC_SYNC_TIME, and in all */
    atomic_bool mailed;          /* the letter is under way */
    err_t e;                     /* of the sync behind `reached` */
    bool running;
};

/* What a failed sync left in doubt, written once more. */
struct resync {
    struct work work;
    struct timer timer;
    struct buf files;            /* struct mapped_file *, pinned */
    struct fs *fs;
    const struct log_folders *folders;
    int64_t from, to;            /* positions of the log */
    bool beside_sync;            /* a worker may be syncing the same files */
    err_t e;                     /* CORRUPT: it is not what was written */
    bool running;
};

/* What is to be synced: a folder, or a file with what was written to it. */
struct path_head {
    bool folder;
    enum queue_kind kind;        /* of the file's entries */
    int64_t from, to;            /* bytes of the file */
};

/* One sync of changed queues, then the checkpoint. */
struct queue_sync {
    struct work work;
    struct buf paths;            /* struct path_head, path, zero byte; after a failure they wait for the next sync */
    size_t count;                /* of paths */
    bool again;                  /* the last one failed: what it had to write is written once more */
    bool failed;                 /* set by the job: its first try did */
    struct fs *fs;
    const char *folder;          /* on the disk of all queues */
    const char *checkpoint_path;
    struct checkpoint checkpoint;
    bool keeps_checkpoint;       /* the sync is only for a mark in the queue journal */
    const char *journal_folder;  /* after the checkpoint, segments before journal_number are deleted; NULL: none */
    int64_t journal_number;
    atomic_bool overtaken;       /* the stop writes a newer checkpoint */
    err_t e;
    bool running;
};

enum { CLEAN_BATCH_MAX = 64 };

/* One round of cleaning: a job looks at the disk and removes files; then the loop forgets them. */
struct cleaning {
    struct work work;
    struct timer timer;
    struct fs *fs;
    struct clean_options rules;  /* as they were when the round began */
    const char *root;
    const struct log_folders *log_folders;
    uint32_t full_folders;       /* set by the job: those that get no new file while others have room */
    int64_t now_ms;
    bool right_hour;
    bool is_expiry_paused;          /* store_pause_expiry() */
    bool spares_expired;            /* the same, as of this round */
    int64_t starts[CLEAN_BATCH_MAX];   /* log files that nothing needs any more, oldest first */
    size_t count;
    struct buf paths;            /* queue and index files to remove, each with a zero byte */
    struct retention retention;  /* topics with a time of their own */
    struct holds holds;          /* messages that still wait */
    int64_t log_first, log_end;
    int64_t kept_from[KEEPERS];  /* See keep.h. */
    int64_t backup_from;         /* The backup's hold when the round began. */
    int64_t due_end;             /* The files before it were due to go in the last round. */
    int64_t wake_offset;         /* A round begins when the log has grown to here. */
    struct offload *offload;     /* NULL without a tier. */
    bool is_woken;               /* Another round follows the running one at once. */
    bool needs_checkpoint;       /* A file that is due to go waits for the checkpoint. */
    int64_t log_file_bytes;
    struct store_fetch fetch;    /* of entries that tell which files of a queue are old */
    struct unused_maps unused;   /* the loop's */
    struct unused_maps freed;    /* the job's */
    struct disk_space space;     /* set by the job, of the root's disk */
    int32_t used_percent;        /* set by the job: of the fuller of the two disks; -1: unknown */
    size_t removed;              /* set by the job: so many of `starts` are gone */
    err_t e;                     /* set by the job: the first thing that failed */
    bool asked;                  /* somebody wants old files to go at this hour too */
    int64_t asked_offset;        /* that request stands until a round has had a checkpoint of this offset */
    int64_t checkpoint_offset;   /* when the round began */
    int64_t asked_log_end;       /* and a hold of this offset */
    bool was_held;               /* set by the job: a hold kept a file from going by force */
    bool crowded;                /* too full for new messages */
    bool exhausted;              /* too full for any record */
    int reserve_users;           /* Calls of store_use_reserve() nest. */
    bool running;
};

struct compaction;

enum store_mode {
    STORE_WRITABLE,
    STORE_FULL,                  /* a write failed; tried again every second */
    STORE_BROKEN,                /* a sync failed: what is on disk is in doubt until it was read back and written again (resync.c) */
    STORE_LOST,                  /* what was read back is not what was written: only the next start can tell what is left */
};

struct store {
    struct store_options options;   /* `root` is owned; the lists of folders are NULL: see log_folders */
    struct fs *fs;
    struct tasks *tasks;
    struct file *lock;
    char *checkpoint_path;
    struct log_folders log_folders;
    struct commit_log log;
    struct queues queues;
    struct queue_journal journal;
    struct deleted_topics deleted_topics;
    struct cold cold;
    struct burst burst;
    struct index *index;         /* NULL: there is none */
    struct compaction *compaction;   /* NULL: topics are not compacted */
    struct tier *tier;           /* NULL: messages end with their log file */
    struct checkpoint checkpoint;

    struct fifo records;         /* waiting_record, in the order of the log */
    struct fifo appends;         /* waiting_append: answered when visible */
    struct fifo early;           /* waiting_append: answered when written (wait_sync false) */
    struct buf scratch;          /* the properties of a batch */
    struct buf touched;          /* struct arrival, without `end`: of the dispatch under way */
    struct buf arrivals;         /* struct arrival: of the dispatch under way */
    int64_t synced;              /* S1: visible <= synced in SYNC_FLUSH */
    int64_t async_end;           /* What was written before a change to SYNC_FLUSH needs no sync to be visible. */
    int64_t visible;             /* log_offset up to which entries are visible */
    int64_t last_ms;             /* store time of the last record appended */
    int64_t written_ms, synced_ms, visible_ms;
    int64_t log_flush_ms, queue_flush_ms;   /* mono_ms at which their timers last began a sync */
    int64_t unsynced_entry_bytes;

    struct turn_hook turn_end;
    struct timer log_timer;      /* ASYNC_FLUSH: the next sync */
    struct timer queue_timer;    /* the next sync of queues */
    struct timer answer_timer;   /* looks for answers that are overdue */
    struct timer retry_timer;    /* STORE_FULL: tries to write again */
    struct timer again_timer;    /* a turn was too long, the rest comes in the next */
    struct log_sync log_sync;
    struct queue_sync queue_sync;
    struct resync resync;
    struct scrub scrub;
    struct mend mend;

    struct cleaning cleaning;
    enum store_mode mode;
    char *why;                   /* a sentence, when not writable */
    err_t turn_failure;          /* of dispatch_write_early(), until the turn ends */
    bool stuck;                  /* queue entries could not be written; they wait in their queues */
    bool queues_in_doubt;        /* a sync of queues failed: the checkpoint stays until one succeeds; else `abort` stays */
    bool queues_lost;            /* entries are not on the disk, and only the next start can write them again */
    bool closed;
    struct {
        bool is_deferred;        /* See store_defer_last_sync(). */
        bool needs_sync;         /* That sync starts when all other jobs have ended. */
        bool is_complete;        /* `abort` may go, if the queues are synced. */
        bool knows_queue_ends;
        int64_t index_ms;        /* for the checkpoint, which outlives the index */
    } closing;
    size_t lendings;                /* See store_begin_lending(). */
    bool ended_badly;            /* the run before this one */
    int64_t recent_bytes;
    uint64_t deletions;          /* topics deleted in this run */
    struct store_counts counts;
    struct replication replication;
};

/* A sync of queues failed: entries may read as zeros that are there again after the next start. */
static inline bool store_doubts_queues(const struct store *s) { return s->queues_in_doubt || s->queues_lost; }

/* --- dispatch.c: from the log to the queues and to those who wait --- */
/* Writes the turn's records; then answers, or starts a sync. */
void dispatch_turn_end(void *store);
/* The turn's records are written now, or never: what follows lies behind `written`. Those who wait are told at the end of the turn. */
void dispatch_write_early(struct store *s);
/* Makes everything below `upto` visible and answers for it. */
void dispatch_upto(struct store *s, int64_t upto, int64_t upto_ms);
/* As dispatch_upto(), which leaves this to confirm.c in a store that defers visibility. */
void dispatch_publish(struct store *s, int64_t upto, int64_t upto_ms);
/* Gives a successful answer to the appends in the queue that end at or before the offset. */
void dispatch_answer_upto(struct fifo *waiting, int64_t upto);
/* Answers whoever waits with a copy of e. Takes e. */
void dispatch_fail_waiting(struct store *s, err_t e);
void dispatch_answer_overdue(void *store);
/* Tries to write the entries that are stuck. */
err_t dispatch_unstick(struct store *s) MUST_CHECK;

/* --- flush.c: from memory to the disk --- */
void flush_init(struct store *s);
/* Starts a sync of the log, unless one is running or there is nothing to sync. */
void flush_log(struct store *s);
/* Starts the timers that what happened calls for. */
void flush_arm(struct store *s);
/* Returns whether every visible record has its entries, and nothing is known to be lost. */
bool flush_may_checkpoint(const struct store *s);
void flush_add_path(struct queue_sync *job, struct path_head head, const char *path);
/* Everything, at once. Blocks. */
err_t flush_all(struct store *s) MUST_CHECK;
/* Starts the sync that flush_all() has deferred, and returns whether there was one. No job may be running. */
bool flush_start_deferred(struct store *s);
/* Syncs the queues and writes the checkpoint of a store that is being opened. Blocks. */
err_t flush_checkpoint_now(struct store *s) MUST_CHECK;
/* Writes and syncs that file. Thread: any that may block. */
err_t flush_checkpoint(struct fs *fs, const char *path, const struct checkpoint *c) MUST_CHECK;
bool flush_is_idle(const struct store *s);
void flush_done(struct store *s);

/* --- resync.c: after a sync that failed --- */
/* A sync of the log failed; should this process end, the next one shall know. Thread: worker. */
void resync_mark(const struct store *s);
bool resync_is_marked(const struct store *s);
void resync_unmark(const struct store *s);
/* What a file holds between two positions of the log is written once more, and synced. Thread: worker. */
err_t resync_write_again(struct mapped_file *f, int64_t from, int64_t to) MUST_CHECK;
/* The same between two bytes of any file. */
err_t resync_file_part(struct file *file, int64_t from, int64_t to) MUST_CHECK;
void resync_init(struct store *s);
/* At once, while what was written is most likely still in memory; then each second. */
void resync_begin(void *store);
/* For a stop that does not learn how a worker's sync ends. Blocks. */
err_t resync_now(struct store *s) MUST_CHECK;
void resync_done(struct store *s);

/* --- clean.c: old files go, and writing stops before the disk is full --- */
void clean_init(struct store *s);
void clean_done(struct store *s);
void clean_start(struct store *s);
void clean_stop(struct store *s);
/* Begins a round soon, because the log has grown or the tier has changed. */
void clean_wake(struct store *s);
bool clean_is_idle(const struct store *s);

/* --- lmq.c: light message queues --- */
/* A message that may name further queues: its properties get its offsets in them, and lie in s->scratch then; further_queues is empty when
 * there are none for it. MESSAGE_ILLEGAL: they cannot be; LMQ_QUOTA: there would be too many queues. Changes nothing in the store. */
err_t lmq_prepare(struct store *s, struct message *m) MUST_CHECK;
/* The record that `own` stands for gets its entries in the further queues, too. */
void lmq_append(struct store *s, struct slice names, struct waiting_record own);

/* --- find.c: messages by key --- */
struct index *find_index_new(struct store *s);

/* --- store.c --- */
/* Writing is off from now on; STORE_LOST is final. Takes e. */
void store_stop_writing(struct store *s, enum store_mode mode, err_t e);
/* From STORE_FULL back to STORE_WRITABLE, if all that could not be written can be now; else it is tried again in a second.
 * After a failed write of the log that takes a sync, whose end calls this again (S23). */
void store_try_writing(void *store);
/* Returns why the log cannot be written now, or NULL. */
err_t store_check_writable(const struct store *s) MUST_CHECK;
/* Sets *out to whether the path exists. Thread: any that may block. */
err_t store_file_exists(struct fs *fs, const char *path, bool *out) MUST_CHECK;
/* Empty ones. */
void store_init_queues(struct store *s);
/* What a topic keeps never changes. Queues of the other kind were made out of a log that does not tell of a single message what its topic
 * keeps, or are those of an earlier topic of that name: new ones get the entries that they can hold, and pointers to the old ones are void.
 * After an error they are as they were. */
err_t store_expect_kind(struct store *s, struct slice topic, int32_t queue_id, enum queue_kind kind) MUST_CHECK;
/* The folder is gone at once; a worker removes it. */
void store_discard_folder(struct store *s, const char *path);
/* A worker's job is over; the last one frees a closed store. */
void store_job_ended(void *store);

/* --- recovery.c --- */
/* CORRUPT: the checkpoint proves that files of the log are missing; those that are there hold [first, end). Thread: any. */
err_t recovery_expect_log(const struct checkpoint *c, int64_t first, int64_t end) MUST_CHECK;
/* What an earlier run left becomes a whole store: the log ends behind its last record, every record has its queue entry. */
err_t recovery_run(struct store *s, bool abnormal) MUST_CHECK;

#endif
