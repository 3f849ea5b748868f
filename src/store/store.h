/* store.h - what a broker keeps of messages: commit log and consume queues, in the original's formats.
 * Files     root/{commitlog,consumequeue,checkpoint,abort,lock}; facts: docs/internals/protocol/store.md
 * Units     log_offset: bytes in the commit log; queue_offset: entries of one queue; times in ms
 * Threads   loop, but store_open and store_close, which block (start and stop of the process only)
 * Durable   store_append answers through its callback: ASYNC at the end of the turn, when the records are in the file;
 *           SYNC when a sync that began after the write has ended. One write and one sync serve all that came before.
 * Visible   readers see a message when it has been answered, not before.
 * Cold      what is not in memory is read by workers: store_is_cold() */
#ifndef SKYLARK_STORE_STORE_H
#define SKYLARK_STORE_STORE_H

#include "base/metrics/metrics.h"
#include "base/pin.h"
#include "codec/delay_levels.h"
#include "codec/message.h"
#include "object_store/object_store.h"
#include "os/file.h"
#include "os/tasks.h"

struct store;

/* What may go, and when. */
struct clean_options {
    int64_t interval_ms;            /* cleanResourceInterval, 10000: from one look at the disk to the next; 0: nothing is ever removed */
    int64_t reserved_ms;            /* fileReservedTime, 72 h: age at which a log file may go, since its last write */
    uint32_t hours;                 /* deleteWhen: a bit for each hour of the day in which old files go */
    int32_t used_percent;           /* diskMaxUsedSpaceRatio, 75: above it old files go at any hour */
    int32_t force_percent;          /* diskSpaceCleanForciblyRatio, 85: above it files go before they are old */
    int32_t full_percent;           /* diskSpaceWarningLevelRatio, 90: above it only the reserve is written */
    bool may_force;                 /* cleanFileForciblyEnable */
    int32_t batch;                  /* deleteFileBatchMax, 10: log files of one round */
    bool forces_held;               /* cleanWaitingMessagesForcibly: forced cleaning ignores hold.h */
    bool drops_not_uploaded;        /* cleanUnuploadedFilesForcibly: it waits for no tier or backup */
    int64_t tier_reserved_ms;       /* tieredStoreFileReservedTime, 72 h; counts only with a tier */
};

/* Topics of which the newest message of each key is kept: see store_set_compacted(). */
struct compaction_options {
    bool on;                        /* enableCompaction */
    int64_t log_file_bytes;         /* compactionMappedFileSize, 100 MiB; rounded as the original does */
    int64_t entry_file_bytes;       /* compactionCqMappedFileSize, 10 MiB */
    int64_t interval_ms;            /* compactionScheduleInternal, 900000: from there being something to compact to its round */
    int64_t map_bytes;              /* maxOffsetMapSize / compactionThreadNum: memory of one round */
};

/* A sync whose interval is over is left out while fewer pages of 4 KiB wait for it, until the last one is thorough_ms ago. */
struct flush_least {
    int32_t pages;
    int64_t thorough_ms;
};

/* How the log is copied between brokers: see replica.h. */
enum store_replication {
    STORE_ALONE,
    STORE_CLASSIC,  /* Fixed roles. Readers see a message before the slaves have it. */
    STORE_FAILOVER, /* Readers see a message only after store_confirm() has passed it. */
};

/* The tier is on if object_store_is_configured(&objects). Texts are borrowed during store_open(). */
struct tier_options {
    struct object_store_options objects;
    const char *cluster, *broker_name;
    const char *key_file;           /* backupKeyFile, for seal_keys_load(); NULL: no backup, no encryption */
    int64_t cache_bytes;            /* tieredStoreCacheBytes, of this shard; 0: the store chooses */
};

enum { STORE_ANCHOR_QUEUE = 1, STORE_RESERVE_PERCENT = 98 };

struct store_options {
    const char *root;               /* storePathRootDir */
    const char *log_folder;         /* storePathCommitLog: one, or several with commas; NULL: root/commitlog */
    const char *log_root;           /* the store whose commitlog is meant by that NULL, when it is another one */
    const char *read_only_folders;  /* readOnlyCommitLogStorePaths: folders of the log that get no new file; NULL: none */
    int64_t log_file_bytes;         /* mappedFileSizeCommitLog, 1 GiB */
    int64_t queue_file_entries;     /* mappedFileSizeConsumeQueue / 20, 300000 */
    int64_t batch_file_entries;     /* mapperFileSizeBatchConsumeQueue / 46, 300000; 0: as many as in the other queues */
    bool sync_flush;                /* flushDiskType */
    int64_t sync_timeout_ms;        /* syncFlushTimeout, 5000: then ERR_FLUSH_DISK_TIMEOUT */
    int64_t flush_interval_ms;      /* flushIntervalCommitLog, 500 (ASYNC) */
    int64_t queue_flush_interval_ms;/* flushIntervalConsumeQueue, 1000 */
    int32_t journal_queues;         /* queueJournalThreshold, 64: from so many queues on, entries go through the queue journal; 0: never */
    struct flush_least log_least;   /* flushCommitLogLeastPages, flushCommitLogThoroughInterval (ASYNC) */
    struct flush_least queue_least; /* flushConsumeQueueLeastPages, flushConsumeQueueThoroughInterval; of all queues together */
    int32_t max_message_bytes;      /* maxMessageSize, 4 MiB: of one body */
    int64_t scrub_bytes_per_second; /* scrubBytesPerSecond: of what an earlier run left, looked through after the start; 0: never */
    int64_t burst_cache_bytes;      /* burstCacheBytes, 256 MiB: of a burst of writes so much stays in memory; 0: all */
    int32_t cold_read_divisor;      /* coldReadShareDivisor: see store_set_cold_read_divisor() */
    int32_t recent_percent;         /* accessMessageInMemoryMaxRatio, 40: of the machine's memory, full of recent messages */
    struct addr store_host;         /* advertised address, goes into every record */
    bool index;                     /* messageIndexEnable: records can be found by key */
    int32_t index_slots;            /* maxHashSlotNum, 5000000 */
    int32_t index_entries;          /* maxIndexNum, 20000000: of one index file */
    bool lmq;                       /* enableLmq, enableMultiDispatch: messages may name light queues that hold them, too */
    int32_t lmq_max;                /* maxLmqConsumeQueueNum, with enableLmqQuota: light queues */
    struct delay_levels delay_levels; /* messageDelayLevel; without any, the default ones */
    struct clean_options clean;
    struct compaction_options compaction;
    struct tier_options tier;
    /* The body of the newest record in queue STORE_ANCHOR_QUEUE of this topic begins with a log
     * offset (8 bytes, big-endian), from which the log is kept as by store_keep_log(). A replica
     * thus keeps what its leader does. A static text; NULL: none. */
    const char *anchor_topic;
    bool is_restoring;              /* The store opens although its restore is incomplete (backup.h). */
    bool is_reopening;              /* This process has already made its directories durable. */
    bool awaits_hold;               /* Nothing is cleaned until the hold is known (hold.h). */
    /* Called on the loop, in order, whenever messages became visible: [first, end) of one queue. */
    void (*arrived)(void *ctx, struct slice topic, int32_t queue_id, int64_t first, int64_t end);
    void *arrived_ctx;
    const char *earlier_root;       /* while it is opened: a store over the same log, whose queues are asked about records in doubt; NULL: none */
    /* Called now and then while the store is opened; positions of the log. NULL is fine. */
    void (*progress)(void *ctx, int64_t done, int64_t total);
    void *progress_ctx;
    int64_t (*mono_us)(void);       /* a clock, to tell how long syncs take; NULL: it is not told. Thread: any */
    enum store_replication replication;
    bool is_replica;                /* The log grows by store_replicate(); appends are refused. */
    int64_t replica_timeout_ms;     /* slaveTimeout: an append's wait for replicas; 0 means 3000. */
    /* Called on the loop when the last job of a closed store has ended, possibly from inside
     * store_close(), and never after a failed store_open(). May be NULL. */
    void (*released)(void *ctx);
    void *released_ctx;
};

/* Takes the folder's lock, recovers what an earlier run left, and starts the housekeeping timers.
 * Errors: LOCKED, IO, DISK_FULL, CORRUPT, each with one clear line. */
err_t store_open(const struct store_options *options, struct fs *fs, struct tasks *tasks, struct store **out) MUST_CHECK;
/* From the next look on. The interval stays as it is. */
void store_set_clean_rules(struct store *s, const struct clean_options *rules);
/* Messages of a topic are kept for so long, not as long as the others (reserve.time): shorter, they are not shown any more within a
 * round of cleaning after it; longer, log files that hold them stay unless there is no room. < 0: as the others. */
void store_reserve(struct store *s, struct slice topic, int64_t reserved_ms);
/* Old files go now, whatever the hour. */
void store_clean_now(struct store *s);
/* Answers what is pending, flushes everything, writes the checkpoint, removes `abort`. Frees s in any case. */
err_t store_close(struct store *s) MUST_CHECK;

struct appended {
    int64_t log_offset;
    int64_t queue_offset;
    int64_t store_ms;
    int32_t size;
};

/* What the answer to an append waits for. With STORE_FAILOVER every append waits until it is
 * visible, and the value only selects the error of a timeout. */
enum store_wait {
    STORE_WAIT_WRITE = false, /* The write, also with SYNC_FLUSH (property WAIT=false). */
    STORE_WAIT_DISK = true,   /* The write, and with SYNC_FLUSH the sync. */
    STORE_WAIT_REPLICAS,      /* As STORE_WAIT_DISK, and then store_confirm(). */
};

/* e NULL: stored, as durable as asked. ERR_FLUSH_DISK_TIMEOUT: stored, not known to be on disk. Others: not stored.
 * With STORE_FAILOVER that timeout also means "not confirmed": the message may still be taken back.
 * ERR_FLUSH_SLAVE_TIMEOUT (STORE_WAIT_REPLICAS only): stored here, but not confirmed in time.
 * The receiver uses up e. */
typedef void append_done(void *ctx, err_t e);

/* Appends `count` messages of one topic and queue, contiguous and in one file; out has `count` elements and is filled at once. One of
 * them may be a batch that stays one record (SYS_FLAG_INNER_BATCH, inner_count): it takes as many offsets as it has messages, and gets
 * the property INNER_BASE. With options.lmq a single message that names light queues (further_queues) is found there, too; it gets the
 * property INNER_MULTI_QUEUE_OFFSET. In a call with several of them they may name none.
 * Has copied what m points to when it returns. With `done` NULL there is no answer.
 * Refused (done will not run): MESSAGE_ILLEGAL (too long), NOT_AVAILABLE / DISK_FULL (writing is off; the text says why), LMQ_QUOTA (too many
 * light queues). */
err_t store_append(struct store *s, const struct message *m, size_t count, enum store_wait wait,
                   append_done *done, void *ctx, struct appended *out) MUST_CHECK;

enum read_status {
    READ_FOUND,
    READ_NO_MATCH,              /* entries there, none matched; next_offset has moved on */
    READ_NO_QUEUE,
    READ_QUEUE_EMPTY,           /* the queue never had a message */
    READ_OFFSET_TOO_SMALL,
    READ_OFFSET_AT_END,         /* == max_offset: wait for the next */
    READ_OFFSET_PAST_END,
    READ_MESSAGE_GONE,          /* entry there, record deleted */
};

/* Both may be NULL: everything matches. `entry` is asked first, with the queue entry alone; then `record`, with the whole record.
 * With `record` a read that meets what is not in memory may end in front of it with READ_NO_MATCH, so that nothing is judged twice. */
struct read_filter {
    bool (*entry)(void *ctx, int64_t tag_hash);
    bool (*record)(void *ctx, struct slice record);
    void *ctx;
    const bool *enough;         /* true: look at nothing more in this read; NULL: go on. For filters that take time */
};

struct read_request {
    struct slice topic;
    int32_t queue_id;
    int64_t offset;
    int32_t max_messages;       /* the first match is returned whatever the limits say */
    int32_t max_bytes;
    int32_t max_scan;           /* queue entries looked at; in a queue of batches, offsets passed */
    const struct read_filter *filter;   /* NULL: all */
};

enum { READ_SLICES_MAX = 256 };

struct read_result {
    enum read_status status;
    int64_t next_offset;
    int64_t min_offset;
    int64_t max_offset;
    int32_t messages;
    size_t bytes;
    int64_t behind_bytes;       /* of the log, from the last record returned to its end */
    bool far_behind;            /* the last record returned is older than what recent_percent calls recent */
    size_t slices;              /* neighbours in the log are one slice */
    struct pinned slice[READ_SLICES_MAX];
};

/* Reads records whole: also a batch that begins before the offset asked for. The caller releases each slice[i < slices]
 * (read_result_release, or one by one). */
void store_read(struct store *s, const struct read_request *r, struct read_result *out);
void read_result_release(struct read_result *r);
/* Sets `file` in the large slices of a result that goes to a socket, where that needs no wait. */
void store_attach_files(struct store *s, struct read_result *r);

/* What a queue of single messages says of one of them. */
struct store_entry {
    int64_t queue_offset;
    int64_t log_offset;
    int32_t size;
    int64_t tag_hash;           /* in the topic of delay levels: when the message is due */
};
/* Up to n entries from an offset on, without looking at their records; what is damaged or missing is passed. 0 at the end of the queue. */
size_t store_entries(struct store *s, struct slice topic, int32_t queue_id, int64_t from, size_t n, struct store_entry *out);

/* One record by its place. NOT_FOUND when no whole, valid record begins there; NOT_IN_MEMORY. */
err_t store_record_at(struct store *s, int64_t log_offset, struct pinned *out) MUST_CHECK;
/* As store_record_at(), for the first record of the local log. */
err_t store_oldest_record(struct store *s, struct pinned *out) MUST_CHECK;
/* Returns the store time at which the tier begins, without a request to it; -1 if it holds nothing. */
int64_t store_tier_oldest_ms(struct store *s);

/* --- what is not in memory --- */

enum { STORE_FETCH_TIMEOUT_MS = 10000, STORE_FETCH_RETRY_MS = 250 };

/* Embedded in whoever asks. */
struct store_fetch {
    void (*done)(struct store_fetch *f);   /* Thread: loop. Time to ask again: it may be the turn of other bytes then */
    struct cold_job *job;                  /* the store's; NULL: nothing is under way */
    int64_t bytes;                         /* when it is done: read of the log, what is ahead included */
    bool for_replica;                      /* Set by the caller: the cold-read throttle does not apply. */
    bool was_throttled;                    /* When it is done: the cold-read throttle delayed it. */
    int32_t timeout_ms;                    /* Set by the caller: the longest wait for the tier; 0 means STORE_FETCH_TIMEOUT_MS. */
    /* Valid only during `done`: why the tier gave nothing, with the object's name; else NULL. The messages still exist, so fail
     * the request or ask again. A failure takes at least STORE_FETCH_RETRY_MS, so asking again at once is no busy loop. */
    const char *error;
};
/* No function that reads waits for the disk. When one needed bytes that are not in memory this is true until the loop's turn ends, and
 * what the function said means nothing: store_fetch(), and ask again. */
bool store_is_cold(const struct store *s);
/* Returns whether store_is_cold() is true because of the tier. Such a read stays cold for as long as the tier fails, and never looks
 * like expiry. A caller that serves several queues can call store_forget_cold() or store_fetch(), and go on with the others. */
bool store_needs_tier(const struct store *s);
/* Lets a worker read what was needed, and what a reader is likely to need next. When the store is closed, done runs at once. */
void store_fetch(struct store *s, struct store_fetch *f);
/* While the loop has no idle time, sequential fetches are limited to the ingest rate divided by this
 * number, plus 12 MB/s. 0: no limit. */
void store_set_cold_read_divisor(struct store *s, int32_t divisor);
/* Takes those of the options that may change while the store is open: timeouts, flush intervals,
 * cleaning rules, indexing, the light queues' switch and quota, and STORE_ALONE to STORE_CLASSIC. */
void store_reconfigure(struct store *s, const struct store_options *options);
/* What was needed is not, after all: store_is_cold() is false. */
void store_forget_cold(struct store *s);
/* While true, reads block instead of reporting cold data. Only for start-up and promotion. They never block for the tier:
 * a read that needs it is cold as usual, until this is turned off. */
void store_wait_for_disk(struct store *s, bool waits);
/* After it f->done does not run. Harmless when nothing is under way. */
void store_fetch_cancel(struct store_fetch *f);

/* --- finding by key --- */

struct store_find {
    struct slice topic;
    struct slice key;               /* a unique key, or a word of KEYS; or the tags, with by_tags */
    bool by_tags;
    bool is_local;                  /* The tier is not searched. */
    int64_t begin_ms, end_ms;       /* store times, both included */
    int32_t max;
};

enum { FIND_MAX = 64 };

struct store_found {
    size_t count;
    struct pinned record[FIND_MAX]; /* in the order of the log; topic and key are really those asked for */
    int64_t index_ms;               /* store time and place of the newest record in the index */
    int64_t index_offset;
    bool incomplete;                /* the index cannot be written, so a message that was not found may still exist */
    const char *error;              /* Why the tier could not be searched, in which case `incomplete` is set too; else NULL. */
};
/* The receiver releases the records. */
typedef void find_done(void *ctx, struct store_found *found);
/* Looks for messages of which the newest come first when there are more than `max`. Copies what f borrows; `done` runs later, with
 * nothing when there is no index. */
void store_find(struct store *s, const struct store_find *f, find_done *done, void *ctx);

/* --- what an earlier run left at the end of the log --- */

/* Embedded in whoever asks, who stays until `done`. */
struct store_tail {
    bool (*take)(struct store_tail *t, const struct message *m);   /* a whole record; false: that is enough. Thread: worker */
    void (*done)(struct store_tail *t, err_t e);                   /* takes e: IO. Also after the store was closed. Thread: loop */
    int64_t hole_end;   /* For `take`: the end of the last lost or corrupt bytes before its record; 0 if there are none. */
};
/* A worker reads the records from a position of the log to where it ends now, in their order; what is damaged or gone is passed. */
void store_tail(struct store *s, int64_t from, struct store_tail *t);

/* Of visible messages. Unknown queue: 0. max is the offset the next message gets. They include the tier, without a request to it. */
int64_t store_min_offset(struct store *s, struct slice topic, int32_t queue_id);
/* Returns the lowest offset that can be read without the tier. */
int64_t store_local_min_offset(struct store *s, struct slice topic, int32_t queue_id);
int64_t store_max_offset(struct store *s, struct slice topic, int32_t queue_id);
/* As store_max_offset(), but it also counts the messages that are not visible yet. */
int64_t store_next_offset(struct store *s, struct slice topic, int32_t queue_id);
/* Whether the message of that offset is still among the newest that the original would call "in memory" (false: unknown or old). */
bool store_is_recent(struct store *s, struct slice topic, int32_t queue_id, int64_t queue_offset);

enum time_boundary { BOUNDARY_LOWER, BOUNDARY_UPPER };
/* Facts: docs/internals/protocol/store.md 3.1. In a queue of batches: the first offset of one; with nothing so late, of the last one. */
int64_t store_offset_by_time(struct store *s, struct slice topic, int32_t queue_id, int64_t store_ms, enum time_boundary b);
/* Store time of the entry, -1 when there is none. */
int64_t store_time_of(struct store *s, struct slice topic, int32_t queue_id, int64_t queue_offset);
/* As store_time_of(), but it never needs the tier: the time of a message there is estimated from that of its log file. */
int64_t store_time_near(struct store *s, struct slice topic, int32_t queue_id, int64_t queue_offset);

int64_t store_log_min(struct store *s);
int64_t store_log_max(struct store *s);
int64_t store_log_flushed(struct store *s);
/* Returns the offset below which the log can no longer change: it is synced, and with
 * STORE_FAILOVER visible too. Saved progress must not name a later offset. */
int64_t store_log_final(struct store *s);
/* Returns the log offset of the topic's newest visible record, or -1 if it has none. Call it with
 * store_wait_for_disk() on. */
int64_t store_topic_end(struct store *s, struct slice topic);

/* Removes all queues of a topic and their files. Records stay in the log. */
void store_delete_topic(struct store *s, struct slice topic);
/* Returns whether the topic was deleted after its record at that offset was appended. */
bool store_was_deleted(const struct store *s, struct slice topic, int64_t log_offset);
/* Of this topic's messages the newest one of each key is kept, however old it is, in a compaction log of its own: what has left the
 * commit log, or has been there for a moment, is read from it; offsets stay, with gaps. Messages without KEYS are not kept.
 * `made`: the topic was made just now; what files of its name there are go. Otherwise they are opened, which blocks: at the start only.
 * Without options.compaction.on nothing happens. Errors: IO. */
err_t store_set_compacted(struct store *s, struct slice topic, bool compacted, bool made) MUST_CHECK;
/* Every topic that has queues here, once. */
void store_each_topic(struct store *s, void (*each)(void *ctx, struct slice topic), void *ctx);

/* Sets the advertised address that goes into records appended from now on. */
void store_set_host(struct store *s, const struct addr *host);
/* The run before this one was killed, or lost its power. */
bool store_ended_badly(const struct store *s);
/* False when writing is off (disk full, a sync failed); *why is then a sentence. */
bool store_is_writable(struct store *s, const char **why);
/* As store_is_writable(), but also true while only the reserve is left: the disk space between
 * full_percent and STORE_RESERVE_PERCENT. A replica uses it for all that it receives. */
bool store_is_working(struct store *s, const char **why);
/* While true, appends may use the reserve. It is for the records that consumers and the broker's
 * own state need, not for new messages. */
void store_use_reserve(struct store *s, bool uses);

struct store_counts {
    uint64_t messages, bytes, writes, syncs, reads, read_messages;
    uint64_t damaged;            /* records, and queue entries that point to none, that were found damaged since the start */
    uint64_t scrub_left_bytes;   /* not yet looked through */
    uint64_t compactions;        /* rounds that came to their end */
    uint64_t compacted_messages; /* that they removed */
    uint64_t queue_topics;       /* topics that have queues, light ones among them */
    uint64_t light_queues;
    uint64_t tier_reads, tier_read_bytes; /* Requests to the object store for readers, and the bytes that they returned. */
    uint64_t tier_read_errors;   /* Those that failed, for any reason. */
    uint64_t tier_corrupt_reads; /* Those that found an object missing or corrupt. */
    uint64_t tier_cache_bytes;
    const char *tier_read_error; /* Of the last failed one, with the object's name; valid in this turn. NULL: none. */
    struct disk_space disk_space; /* of the disk of the root; zeros until it is measured */
    int64_t disk_used_bytes;     /* of the disk of the root; 0 and less: not known */
    int32_t disk_used_percent;   /* of the fuller disk; -1: not known yet */
};
struct store_counts store_counts(const struct store *s);
/* How long syncs of the log took, by the buckets of METRIC_SYNC_TIME. False: it was not measured. */
bool store_sync_times(const struct store *s, int64_t buckets[static METRIC_BUCKETS_MAX], int64_t *sum_us);

#endif
