/* backup_fixture.h: machines with a store and a backup writer, which share a fake bucket and a
 * clock. A machine's state is the text of config/state. */
#ifndef SKYLARK_BACKUP_BACKUP_FIXTURE_H
#define SKYLARK_BACKUP_BACKUP_FIXTURE_H

#include "backup/writer.h"
#include "kit/fake_object_store.h"
#include "store/store_fixture.h"

enum { MACHINES_MAX = 16, POINT_MS = 2 * BACKUP_INTERVAL_MS + 500, EXPIRY_MS = 240000 };

struct machine {
    struct store_fixture *f;
    struct fake_bucket_link link;
    struct seal_keys keys;
    struct backup_identity identity;
    struct buf corruption;
    struct backup_writer *writer;
    int64_t epoch, reserved_ms;
    const char *broker_name, *refusal, *state;
    const char *forwarders; /* The text of BACKUP_FORWARDERS, or NULL. */
    bool has_heartbeat;
    enum object_method refused_method;
    const char *refused_part;
    bool is_done;
    err_t error;
};

extern struct fake_bucket *test_bucket;
/* The HTTP status of the requests that a link does not admit. A test begins with 503. */
extern int test_refusal_status;

/* Starts a test, and returns a machine whose store is not open yet. */
struct machine *world_begin(uint64_t seed);
void world_end(void);
void world_run(int64_t ms);

struct machine *machine_new(void);
struct backup_source machine_source(struct machine *m);
/* Lets the machine's requests of that method fail if their key contains `part`. NULL ends that. */
void machine_refuse(struct machine *m, enum object_method method, const char *part);
/* Runs the clock until `is_done` is set, and clears it. */
void machine_await(struct machine *m);
/* Lets closed log files go at once; with `has_tier`, to the tier. */
void machine_clean_eagerly(struct machine *m, bool has_tier);
/* Opens the store if it is closed, and starts the writer. */
void machine_start(struct machine *m);
void machine_stop_writer(struct machine *m);
/* Appends messages of about 1 KB to queue 0, whose bodies are their offsets. */
void machine_send(struct machine *m, const char *topic, int count);
/* Starts the writer if it is stopped, and sends. Returns a time at which the newest point has the
 * messages. */
int64_t back_up(struct machine *m, const char *topic, int count);
/* Appends a message to queue 0 of a compacted topic. Its body is its key. */
void machine_send_keyed(struct machine *m, const char *topic, const char *key);
/* Runs the clock until a read of queue 0 needs nothing more from the tier. */
void machine_prefetch(struct machine *m, const char *topic, int64_t offset);
/* Expects that queue 0 has exactly those messages from `first` to `end`. */
void machine_expect(struct machine *m, const char *topic, int64_t first, int64_t end);

/* Restores to the machine's disk, and on success takes the identity from the mark. */
err_t machine_restore(struct machine *m, struct restore_options options) MUST_CHECK;
/* Returns what key_probe_start() finds with the machine's keys. */
err_t machine_probe_keys(struct machine *m) MUST_CHECK;
/* Expects that a repeated restore knows what to do with each file. */
void machine_expect_resumable(struct machine *m);
/* Returns a new machine with an open, restored store. */
struct machine *restored(struct restore_options options);
/* The caller frees the result, which is finished. */
struct backup_verifier *machine_verify(struct machine *m);
/* Expects that the lineage is intact, and has no object that its points do not need. */
void machine_expect_exact_backup(struct machine *m);
/* Returns the key of an object in one of the lineage's directories. */
const char *machine_key(const struct machine *m, enum backup_stream stream, size_t index);
/* Returns the first key of the bucket that contains `part`, or NULL. */
const char *find_key(const char *part);
/* Flips a bit of an object. */
void corrupt_object(const char *key);

#endif
