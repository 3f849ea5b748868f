/* replica.h: the store's side of replication. It is public, like store.h.
 *
 * A leader's store takes appends, and a sender reads its log as raw bytes. A replica's store takes
 * those bytes and builds its queues and index from them. Offsets count bytes in the commit log:
 *
 *     store_log_min <= visible <= durable <= store_log_max <= store_replicate_position
 *
 * With STORE_FAILOVER, visible = min(durable, confirmed) on leader and replica. Otherwise
 * visible = durable, and only appends with STORE_WAIT_REPLICAS wait for the confirm offset.
 * Messages become visible at the end of an event-loop iteration, a bounded number at a time.
 *
 * Thread: the store's loop. No callback may close the store.
 */
#ifndef SKYLARK_STORE_REPLICA_H
#define SKYLARK_STORE_REPLICA_H

#include "store/store.h"

/* Sets the one listener, or removes it (NULL). It runs at the end of an iteration in which the
 * written, synced or visible offset or store_is_writable() changed. It may read, fetch and
 * confirm. */
void store_on_progress(struct store *s, void (*fn)(void *ctx), void *ctx);

/* Returns what a replica may report: the synced offset with SYNC_FLUSH, else the written one. It is
 * a record boundary. */
int64_t store_log_durable(struct store *s);

/* Raises the confirm offset; a lower value is ignored. The offset may lie inside a record, or past
 * the end of the log. store_replicate_reset() and store_promote() lower it to the end of the log,
 * because the bytes that follow may then be another leader's. */
void store_confirm(struct store *s, int64_t log_offset);

/* Returns the confirm offset, at most store_log_max(). With STORE_FAILOVER a restart resumes at the
 * visible offset of the last checkpoint. A log that was last used in another mode counts as
 * confirmed, because consumers could read all of it. */
int64_t store_log_confirmed(struct store *s);

/* Returns the offset below which every record has its queue entries. */
int64_t store_log_visible(struct store *s);

/* Returns the size of a commit log file (mappedFileSizeCommitLog). */
int64_t store_log_file_bytes(const struct store *s);

/* Returns where the last written record begins, or -1 if the log has no readable one. */
int64_t store_last_record(struct store *s);

/* Pins 1 to max_bytes raw bytes below store_log_max(), from one file and including its padding.
 * They are not verified. Returns false if the offset is outside the log, or if the bytes are not in
 * memory (store_is_cold(), store_fetch()). */
bool store_read_log(struct store *s, int64_t log_offset, size_t max_bytes, struct pinned *out);

/* Adds bytes of the leader's log to a replica. They may be cut anywhere. Each whole record is
 * verified, and written at the end of the iteration. The offset must be store_replicate_position(),
 * except that an empty store may begin at the start of any file.
 *
 * With STORE_FAILOVER, corrupt bytes below the confirm offset are copied, reported and never
 * served, as on the leader; so call store_confirm() first. Any other corrupt record is refused.
 *
 * After an error, the records before it are kept; call store_replicate_reset() and reconnect.
 * Errors: CORRUPT (a bad record or offset); CONFIG (the leader's files have another size);
 * DISK_FULL, IO and NOT_AVAILABLE (this store cannot write now). */
err_t store_replicate(struct store *s, int64_t log_offset, struct slice bytes) MUST_CHECK;

/* Returns where the next bytes for store_replicate() belong; on a leader, the end of the log
 * including the appends of this iteration. */
int64_t store_replicate_position(struct store *s);

/* Writes the whole records received so far and forgets an incomplete one, so that the position is
 * store_log_max(). With SYNC_FLUSH, store_log_durable() gets there after the next sync. */
void store_replicate_reset(struct store *s);

/* Sets the one listener for the records of a topic on a replica, or removes it (fn NULL). It gets
 * each intact record right after it has become visible, in log order, and after a crash again from
 * the last checkpoint on. It may call store_delete_topic(), store_reserve() and
 * store_set_compacted(), which take effect at that place of the log. Set it in the iteration that
 * opens the store. store_close() makes no further record of the topic visible. */
void store_on_record(struct store *s, struct slice topic,
                     void (*fn)(void *ctx, const struct message *m), void *ctx);

/* Makes a replica accept appends. All of its log must be visible. Takes `arrived` and store_host
 * from the options; store_ended_badly() becomes true. */
void store_promote(struct store *s, const struct store_options *options);

/* Where a queue continues: the offset that its next message gets. */
struct store_queue_end {
    struct slice topic;
    int32_t queue_id;
    int64_t next_offset;
    bool batches; /* The topic has queue.type=BatchCQ. */
};

/* Lists the queues that ever had a message, counting the messages that are not visible yet. */
void store_each_queue_end(struct store *s, void (*each)(void *ctx, const struct store_queue_end *),
                          void *ctx);

/* Lets a queue that never had a message in this store continue at the leader's offset; other queues
 * are left alone. A new replica needs this for queues whose messages had all expired before it
 * joined. Call it before each promotion, when the whole log is visible. */
err_t store_continue_queue(struct store *s, const struct store_queue_end *end) MUST_CHECK;

/* Truncates the log of a closed store to a record boundary, and blocks. At or below the log's first
 * byte the store becomes empty; past its end nothing happens. A durable note comes first, and the
 * next store_open() removes all that was derived from the removed records, also after a crash. A
 * topic deletion above the offset is undone.
 * Errors: LOCKED (the store is open), INVALID (the offset is inside a record), IO, DISK_FULL. */
err_t store_truncate(const struct store_options *options, struct fs *fs,
                     int64_t log_offset) MUST_CHECK;

#endif
