/* model.h: a failover group with a tier and a backup, under random faults (README.md).
 *
 * Functions that wait run the simulation, and return early after a violation.
 */
#ifndef SKYLARK_TESTS_SIM_STORAGE_MODEL_H
#define SKYLARK_TESTS_SIM_STORAGE_MODEL_H

#include "kit/fake_object_store.h"
#include "sim/failover_world.h"
#include "sim/storage/history.h"
#include "store/tier.h"

#define KEY_FILE "/etc/backup-key"
#define KEY_TEXT "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"

enum { LOG_FILE_BYTES = 16384 };

enum bug { BUG_NONE, BUG_IGNORES_UNSEEN_TIER, BUG_PROMISES_EARLY, BUG_KEEPS_LOG_OBJECTS, BUGS };

enum count {
    COUNT_ACKNOWLEDGED,
    COUNT_TIER_READS,
    COUNT_FAILED_READS,
    COUNT_EXPIRED,
    COUNT_RESTORED,
    COUNT_FAILOVERS,
    COUNT_STALE_WRITES,
    COUNT_REPLACED_DISKS,
    COUNT_RECREATIONS,
    COUNT_DELETIONS,
    COUNTS,
};

struct model {
    struct world *world;
    struct sim *sim;
    struct ledger *ledger;
    struct replica_group *group;
    struct history history;
    struct fake_bucket *bucket;
    struct fake_bucket_link links[GROUP_HOSTS_MAX];
    struct tier_position positions[GROUP_HOSTS_MAX]; /* The last that each store has reported. */
    bool has_backup;
    bool hits_bucket, hits_hosts;
    int pause_ms;         /* The mean time between two bursts; 0: the clients rest. */
    unsigned idle_topics; /* A bit for each topic that gets no sends. */
    int32_t epoch;        /* The highest that had a leader. */
    struct host *leader;  /* Of that epoch. */
    struct host *deposed; /* One that still acts as the leader of an earlier epoch, or NULL. */
    int64_t promised_ms;  /* The latest restorable time that any leader has reported. */
    int64_t wanted_ms;    /* The site is not lost before a later time is promised. */
    int64_t old_log_end;  /* The final check waits for the files up to this offset to go. */
    int64_t counts[COUNTS];
};

/* --- model.c --- */

/* Returns a number below `limit`. */
int draw(struct model *m, int limit);
/* Returns the leader of the highest epoch so far, or NULL if it no longer leads. */
struct host *find_leader(struct model *m);
struct host *any_host(struct model *m);
bool has_log_file(struct host *h, int64_t log_offset);
/* Moves all wall clocks ahead. */
void skip_time(struct model *m, int64_t ms);

/* --- clients.c --- */

/* Sends, pulls and asks for the backup's status whenever `pause_ms` is set. */
void clients_start(struct model *m);
void clients_send(struct model *m, enum topic_id topic);
void clients_ask_backup(struct model *m);
/* These wait, and try until they succeed. */
void clients_create_topic(struct model *m, enum topic_id topic);
void clients_edit_topic(struct model *m, enum topic_id topic, const char *attributes);
void clients_delete_topic(struct model *m, enum topic_id topic);
void clients_repair_etcd(struct model *m);
void clients_read_all(struct model *m);

/* --- faults.c --- */

/* Connects the hosts to the bucket. Faults follow whenever `hits_bucket` is set. */
void faults_start(struct model *m);
void faults_heal(struct model *m);
/* Gives a host that is down a disk that has only the key file. */
void faults_replace_disk(struct host *h);

/* --- bucket.c; these wait --- */

/* Restores the newest point, with take-over, on a host that is down. */
void bucket_restore(struct model *m, struct host *h);
/* Checks that all kept points are complete. No broker may be running. */
void bucket_check_points(struct model *m);
/* Checks that the bucket comes to hold one manifest, and exactly the objects that are needed. */
void bucket_check_exact(struct model *m);

/* --- hooks.c --- */

void hooks_attach(struct model *m, enum bug bug);

#endif
