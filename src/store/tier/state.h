/* state.h: the tier's core, for the files of this directory. Others use core.h.
 *
 * One job reads and writes manifests, so they change one at a time; tier_advance() chooses its next
 * task. Thread: the store's loop. A job's worker uses only what no other job changes.
 */
#ifndef SKYLARK_STORE_TIER_STATE_H
#define SKYLARK_STORE_TIER_STATE_H

#include "os/random.h"
#include "store/state.h"
#include "store/tier/identity.h"
#include "store/tier/job.h"
#include "store/tier/manifest/local_copy.h"
#include "store/tier/manifest/objects.h"
#include "store/tier/repack.h"

enum { TIER_DELETERS = 8, TIER_JOBS = TIER_DELETERS + 3 };

/* How the local log relates to the end of a manifest. */
enum log_fit {
    LOG_CONTINUES,
    LOG_STARTS_LATER,
    LOG_NOT_FINAL,
    LOG_ENDS_EARLIER,
    LOG_DIFFERS,
};

/* The newest manifest of a lineage in the object store. */
struct tier_head {
    struct tier_position asked;    /* Older manifests are not listed. */
    struct tier_position position; /* The number is 0 if there is none. */
    int64_t oldest;                /* The lowest number that was listed, or 0. */
    bool is_closed;
    struct closing closing;
    struct manifest *manifest; /* NULL if it was not read; the job then has the error. */
    enum log_fit fit;
    tier_step *next;
};

/* The manifest that is on its way to the object store, or from there to the disk. */
struct tier_draft {
    struct manifest *manifest;
    enum manifest_origin origin;
    struct buf plain, sealed, table;
    bool is_own; /* This store has written it. */
    bool has_commit;
    int64_t put_ms;  /* Wall time, or 0 before its upload. */
    size_t ancestor; /* The next one to close or follow. */
    size_t segment;  /* The one that expiry is at. */
    int64_t log_end; /* At which the head is truncated. */
    int tables_left;
    bool only_hides; /* It becomes the hidden manifest, and is not written. */
    uint64_t cutoff_version;
    tier_step *after_rewrites;
    tier_step *after_expiry; /* If it is set, expiry writes nothing. */
};

/* See reclaim.c. */
struct tier_reclaim {
    tier_step *next;            /* Follows the draft's PUT. NULL if there is none. */
    int64_t since_ms;           /* The start of that PUT, or the end of the last round. */
    struct tier_draft draft;    /* Set aside during a round, */
    char key[OBJECT_KEY_BYTES]; /* with its key. */
    int64_t rounds;
};

/* See hidden.c. */
struct tier_hidden {
    struct manifest *manifest;        /* May be NULL. */
    uint64_t version, cutoff_version; /* Of the manifest and the rules that it was made from. */
};

struct tier_discovery {
    uint64_t last_lineage;
    bool has_any;
    struct tier_position best;
    int64_t best_log_end;
};

struct tier_rewrite {
    struct tier_job job;
    int64_t next_log_offset;
    struct manifest *manifest; /* As it was at the start. */
    struct segment_id id;
    int64_t begun_ms; /* Wall time. */
    struct repack repack;
    struct buf sealed;
    size_t counted_bytes;
    bool is_open;  /* It may still be committed. */
    bool is_ready; /* All objects are stored, and the job waits. */
};

struct tier_sweep {
    struct tier_job job, deleters[TIER_DELETERS];
    struct tier_position aged; /* The manifest at the start of the pause. */
    struct manifest *horizon;  /* The oldest manifest that stays whole. */
    size_t lineage;            /* An index of its ancestors; their count means its own. */
    struct buf listing;
    size_t at;
    bool has_more;
    int64_t deleted_objects;
};

struct tier {
    struct store *store;
    struct object_store *objects; /* NULL without keys, and after the stop. */
    struct seal_keys keys;
    char group[OBJECT_PREFIX_BYTES];
    struct random random;
    bool may_abandon; /* TIER_ABANDON_FILE existed at the start. */
    struct tier_identity identity;
    bool is_copied; /* It does not know yet whether it is still in the original's group. */
    enum copy_state copy;
    bool may_rejoin;        /* REJOIN_FILE existed at the start of this replica. */
    bool has_followed_copy; /* In this run. */

    struct manifest *manifest; /* As on the local disk. Empty, of lineage 0, without a file. */
    enum manifest_origin origin;
    uint64_t version;
    int64_t stored_bytes;
    size_t counted_bytes;
    struct search_hint *hints;
    bool has_deletion_notes;

    struct tier_position told, pin;
    bool was_told, has_pin;
    struct tier_position restored_position; /* The last one that only a restored log has named. */
    int64_t opened_log_end;
    int64_t epoch;
    bool has_lost_own_key;
    bool has_access;  /* This run has read or written a manifest in the object store. */
    bool has_claimed; /* This run has written a manifest. */
    bool is_writer;   /* It knows of no later one. */
    bool is_fenced, is_missing;
    int64_t publish_due_ms; /* Until then a follower awaits a new lineage; 0: it awaits none. */
    bool has_no_history;    /* A listing has shown no lineage that the log continues. */
    int64_t verified_ms;    /* When the last request began that showed it to be the writer. */
    int64_t listed_ms, expiry_due_ms, owners_due_ms;
    bool needs_manifest; /* The sweep waits for a higher open_number. */

    struct segment_id upload; /* The lineage is 0 if none is open. */
    int64_t upload_begun_ms;  /* Wall time. */
    struct tier_commit *commit;
    bool is_calling_back; /* Keeps a closed store from being freed. */

    struct tier_job job;
    bool is_resting; /* The job waits for a task. */
    struct tier_head head;
    struct tier_draft draft;
    struct tier_hidden hidden;
    struct tier_reclaim reclaim;
    struct manifest *freed; /* See freed.c. Usually NULL. */
    struct tier_discovery discovery;
    struct tier_sweep sweep;
    struct tier_rewrite rewrite;
    struct tier_job *jobs[TIER_JOBS];
};

static inline struct tier_position tier_local_position(const struct tier *t)
{
    return t->manifest->header.position;
}

static inline bool tier_position_eq(struct tier_position a, struct tier_position b)
{
    return a.lineage == b.lineage && a.number == b.number;
}

/* --- core.c --- */

/* Ends the job's task, and begins the next one or rests. */
void tier_advance(struct tier *t);
/* As tier_advance(), after a task that succeeded. */
void tier_finish_task(struct tier *t);
void tier_wake(struct tier *t);
/* Releases a draft, and leaves it zeroed. */
void tier_draft_done(struct tier_draft *draft);
/* A request or a piece of work has ended after the stop. May free the tier. */
void tier_job_cancelled(struct tier *t);
/* Makes the draft, which is on the local disk, the store's manifest. */
void tier_install_draft(struct tier *t);
/* The same for any manifest, but leaves the queues as they are. */
void tier_take_manifest(struct tier *t, struct manifest *m, enum manifest_origin origin);
bool tier_leads(const struct tier *t);
/* Returns whether the store was told a position that its manifest does not include. */
bool tier_is_behind(const struct tier *t);
/* Returns whether the log starts after the manifest's end, and a later one must be assumed. */
bool tier_lacks_manifest(const struct store *s);
/* Returns the time between rounds of expiry. */
int64_t tier_interval_ms(const struct tier *t);
/* Returns how long an object stays after the manifest that drops it. */
int64_t tier_grace_ms(const struct tier *t);

/* --- copies.c --- */

/* Call it before the first task. Blocks. Errors: CONFIG, IO, DISK_FULL. */
err_t tier_check_identity(struct tier *t) MUST_CHECK;
/* Blocks if the state changes. Errors: IO, DISK_FULL. */
err_t tier_set_copy_state(struct tier *t, enum copy_state state) MUST_CHECK;
/* A copy tells its replicas this position, which names no manifest. */
#define TIER_COPY_POSITION ((struct tier_position){1, 0})
/* Makes a replica a copy while its leader is one, and blocks if that changes. Returns whether the
 * position is to be ignored. */
bool tier_follow_copy(struct tier *t, struct tier_position position);
/* Returns whether the store's root has that file. Blocks. */
bool tier_has_marker(const struct store *s, const char *name);

/* --- head.c: fills t->head --- */

/* Finds the number of the newest manifest, and the closing. */
void tier_list_head(struct tier *t, struct tier_position from, tier_step *next);
/* Reads the manifest at head.position into the job's result. */
void tier_read_head(struct tier *t, tier_step *next);
/* Also compares it with the log. */
void tier_load_head(struct tier *t, tier_step *next);
/* Closes a lineage. head.closing then has this closing, or the one that was there before. */
void tier_close_lineage(struct tier *t, uint64_t lineage, struct closing closing, tier_step *next);
/* Thread: worker. */
err_t tier_read_fingerprint(const struct store *s, int64_t log_offset, uint64_t *out) MUST_CHECK;

/* --- lineage.c: tasks that decide which manifest the store continues --- */

void tier_reconcile(struct tier *t);
void tier_poll(struct tier *t);
/* Reads the manifest of which the store has a copy, only to see that it can. */
void tier_test_access(struct tier *t);
void tier_discover(struct tier *t);
void tier_publish_restored(struct tier *t);
void tier_log_abandoned(const struct store *s, struct tier_position position);

/* --- ancestors.c --- */

/* Gives the draft a lineage's rewrites. If its manifest is unreadable, the job has the error. */
void tier_take_rewrites(struct tier *t, uint64_t lineage, tier_step *next);
/* Returns whether the manifest has segments that another lineage deletes. */
bool tier_borrows_segments(const struct tier *t);
/* The task that takes over the rewrites of those segments. */
void tier_follow_owners(struct tier *t);

/* --- writer.c --- */

/* Makes the draft a copy of the manifest. */
void tier_begin_draft(struct tier *t, tier_step *next);
/* Writes the draft as the next manifest, and ends the task. */
void tier_write_next(struct tier *t);
/* Writes the draft at the position that it has, and ends the task. */
void tier_write_draft(struct tier *t);
/* Saves and installs the draft, and ends the task. */
void tier_save_draft(struct tier *t);
struct segment_id tier_new_segment_id(struct tier *t, int64_t log_start);
/* The task for t->commit. */
void tier_write_commit(struct tier *t);
/* Ends the open upload, and gives `e` to its commit. */
void tier_end_upload(struct tier *t, err_t e);
void tier_stop_writing(struct tier *t);
err_t tier_not_writer_error(void) MUST_CHECK;

/* --- expiry.c --- */

bool tier_has_expired(const struct tier *t);
/* The task that takes what has expired out of the manifest. */
void tier_expire(struct tier *t);
/* Returns whether an undo time is running, or the log still has a file that was uploaded. */
bool tier_may_hide(const struct tier *t);
bool tier_has_more_to_hide(const struct tier *t);
/* The task that hides what has expired by a rule that can still be taken back. */
void tier_hide(struct tier *t);
void tier_drop_deleted_topics(const struct tier *t, struct manifest *draft);

/* Returns false for a light queue that only follows the records of other topics in a segment, where
 * it ends at that offset. */
bool tier_keeps_records(const struct tier *t, const struct manifest *m,
                        const struct manifest_topic *topic, const struct tier_segment *segment,
                        int64_t end);

/* --- hidden.c --- */

/* These return NULL if nothing is hidden. `topic` is a row of t->manifest. */
const struct manifest *tier_hidden_manifest(const struct tier *t);
const struct manifest_topic *tier_hidden_topic(const struct tier *t,
                                               const struct manifest_topic *topic);
/* Returns a queue of t->manifest as readers see it. `hidden` is from tier_hidden_topic(). */
struct manifest_queue tier_shown_queue(const struct tier *t, const struct manifest_topic *hidden,
                                       struct manifest_queue queue);
/* Takes what is hidden out of a new copy of t->manifest. */
void tier_copy_hidden(const struct tier *t, struct manifest *draft);
/* Makes the draft the hidden manifest. */
void tier_install_hidden(struct tier *t);

/* --- deletion_notes.c --- */

void tier_discard_deletion_notes(struct tier *t);

/* --- freed.c --- */

/* Removes the file, if there is one. Blocks. Errors: IO. */
err_t tier_remove_freed(const struct store *s) MUST_CHECK;
/* Reads t->freed at the start, and removes a corrupt file. Blocks. Errors: IO, NOT_SUPPORTED. */
err_t tier_load_freed(struct tier *t) MUST_CHECK;
/* Saves the draft, which may then become t->freed. Thread: worker. */
err_t tier_save_freed(struct tier *t) MUST_CHECK;
/* Returns whether the topic's objects in that segment may be deleted already. */
bool tier_was_freed(const struct tier *t, struct slice topic, const struct tier_segment *segment);
/* Returns whether a manifest still has such messages. */
bool tier_lists_freed(const struct tier *t, const struct manifest *m);
/* The task that removes t->freed and its file. */
void tier_forget_freed(struct tier *t);

/* --- reclaim.c --- */

/* Stores draft.sealed under the job's key, and frees space while that fails. */
void tier_put_draft(struct tier *t, tier_step *next);
/* Call it before the job repeats a request. Returns true if a round has taken the job over. */
bool tier_reclaim_begin(struct tier *t);
/* Returns whether the store may sweep although it cannot write. */
bool tier_is_reclaiming(const struct tier *t);
/* Returns whether only the refused PUT keeps this object in the manifest. */
bool tier_reclaim_drops(const struct tier *t, const struct tier_key *key);
void tier_reclaim_done(struct tier_reclaim *r);

/* --- rewrite.c --- */

/* Starts the pause before the next search for sparse segments. */
void tier_schedule_rewrites(struct tier *t);
/* The task for a rewrite that is ready. */
void tier_commit_rewrite(struct tier *t);
void tier_release_rewrite(struct tier *t);

/* --- sweep.c --- */

/* Returns whether a backup may need the objects of an older manifest. */
bool tier_is_pinned(const struct tier *t);
/* Starts the pause before the next sweep. */
void tier_schedule_sweep(struct tier *t);

#endif
