/* archive.h: a failover group with a tier and a backup, under random faults (README.md).
 *
 * Functions that wait run the simulation, and return early after a violation.
 */
#ifndef SKYLARK_TESTS_SIM_STORAGE_ARCHIVE_H
#define SKYLARK_TESTS_SIM_STORAGE_ARCHIVE_H

#include "sim/failover_world.h"
#include "sim/model/bucket.h"
#include "sim/storage/history.h"

enum { LOG_FILE_BYTES = 16384 };

struct archive {
    struct model *model;
    struct world world;
    struct sim *sim;
    struct ledger *ledger;
    struct replica_group *group;
    struct archive_history history;
    struct bucket *bucket;
    bool hits_bucket, hits_hosts;
    int pause_ms;         /* The mean time between two bursts; 0: the clients rest. */
    unsigned idle_topics; /* A bit for each topic that gets no sends. */
    int32_t epoch;        /* The highest that had a leader. */
    struct host *leader;  /* Of that epoch. */
    int64_t promised_ms;  /* The latest restorable time that any leader has reported. */
    int64_t wanted_ms;    /* The site is not lost before a later time is promised. */
    int64_t old_log_end;  /* The final check waits for the files up to this offset to go. */
    int64_t tier_reads;
};

/* --- archive.c --- */

/* Returns a number below `limit`. */
int archive_draw(struct archive *a, int limit);
/* Returns the leader of the highest epoch so far, or NULL if it no longer leads. */
struct host *archive_find_leader(struct archive *a);
struct host *archive_any_host(struct archive *a);
/* Moves all wall clocks ahead. */
void archive_skip_time(struct archive *a, int64_t ms);

/* --- clients.c --- */

/* Sends, pulls and asks for the backup's status whenever `pause_ms` is set. */
void archive_start_clients(struct archive *a);
void clients_send(struct archive *a, enum topic_id topic);
void clients_ask_backup(struct archive *a);
/* These wait, and try until they succeed. */
void clients_create_topic(struct archive *a, enum topic_id topic);
void clients_edit_topic(struct archive *a, enum topic_id topic, const char *attributes);
void clients_delete_topic(struct archive *a, enum topic_id topic);
void clients_repair_etcd(struct archive *a);
void clients_read_all(struct archive *a);

/* --- faults.c --- */

extern const struct fault archive_faults[];
/* Faults follow whenever `hits_bucket` is set. */
void archive_start_faults(struct archive *a);
void archive_heal_faults(struct archive *a);

#endif
