/* pair_fixture.h: a leader's store and a replica's, each on its own simulated disk, with the test
 * in the place of the replication stream.
 */
#ifndef SKYLARK_STORE_PAIR_FIXTURE_H
#define SKYLARK_STORE_PAIR_FIXTURE_H

#include "store/replica.h"
#include "store/store_fixture.h"

enum { PAIR_FILE_BYTES = 8 << 10 };

struct pair {
    struct store_fixture *leader, *replica;
};

/* Prepares both stores, with a key index, light queues and small files. Neither is open yet. */
struct pair pair_new(uint64_t seed, enum store_replication mode);
/* As pair_new(), and opens both. */
struct pair pair_open(enum store_replication mode);
/* Kills what is open, and frees both. */
void pair_free(struct pair p);

/* Appends messages "m<queue offset>" with that text as their key, and lets the store settle. */
void pair_append(struct store_fixture *f, const char *topic, int32_t queue_id, int count);
/* Confirms the offset, and lets the store settle. */
void pair_confirm(struct store_fixture *f, int64_t log_offset);
/* Lets enough time pass for a sync of the log and a checkpoint. */
void pair_checkpoint(struct store_fixture *f);

/* Appends the raw bytes [from, to) of a store's log to `out`. */
void pair_read_log(struct store_fixture *f, int64_t from, int64_t to, struct buf *out);
/* Passes one frame of at most that size to the replica, and returns the replica's answer. */
err_t pair_send_frame(struct pair p, size_t max_bytes) MUST_CHECK;
/* Copies the rest of the leader's log in frames of that size, and lets the replica settle. */
void pair_copy(struct pair p, size_t frame_bytes);
/* Copies the rest of the log, and confirms all of it on both stores. */
void pair_synchronize(struct pair p);
/* Expects the replica's log to equal the leader's, as far as the replica has it. */
void pair_expect_prefix(struct pair p);
/* Expects both stores to serve the same records from the queue, from the replica's first one on. */
void pair_expect_same_queue(struct pair p, const char *topic, int32_t queue_id);
/* Returns how many records of the topic have that key. */
size_t pair_count_key(struct store_fixture *f, const char *topic, const char *key);
/* Returns a retry topic whose name is so long that its records have the second format. */
const char *pair_long_topic(void);

/* Flips bits of the log's byte at that offset, on the disk. */
void pair_flip(struct store_fixture *f, int64_t log_offset, uint8_t mask);

#endif
