/* bucket.h: the object store that all brokers share, its faults, and checks of its contents. */
#ifndef SKYLARK_TESTS_SIM_MODEL_BUCKET_H
#define SKYLARK_TESTS_SIM_MODEL_BUCKET_H

#include "kit/fake_object_store.h"
#include "sim/model/model.h"
#include "store/tier.h"

#define KEY_FILE "/etc/backup-key"
#define KEY_TEXT "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"

enum { BUCKET_FAULT_MS = 6000 };

enum link_fault {
    LINK_DOWN,
    LINK_STALLED,
    LINK_ERRORS,
    LINK_LOSES_REPLIES,
    LINK_WRITES_LATE,
    LINK_FLIPS_BITS,
    LINK_SLOW,
    LINK_FAULTS
};

/* The state of the workload "bucket". */
struct bucket {
    struct model *model;
    struct fake_bucket *objects;
    struct fake_bucket_link links[GROUPS][GROUP_HOSTS_MAX];
    struct tier_position positions[GROUPS][GROUP_HOSTS_MAX]; /* the last that each store reported */
    bool has_backup;
    int writes_per_fault; /* A leader is hit just after one in so many writes; 0: never. */
};

/* bucket.c */
/* Connects all hosts, which are down, and gives their disks the key file. */
void bucket_connect(struct model *m, void *bucket);
void bucket_heal(struct model *m, void *bucket);
void bucket_hit_link(struct bucket *b, struct host *h, enum link_fault fault, int ms);
/* Begins a random fault for one host of the group, or for all. Returns true. */
bool bucket_hit_group(struct model *m, struct replica_group *g);
bool host_has_log_file(struct host *h, int64_t log_offset, int64_t file_bytes);

/* bucket_audit.c; these wait, without the workloads' steps. */
/* Restores the newest point, with take-over, on a host that is down. */
void bucket_restore(struct bucket *b, struct host *h);
/* Checks that all kept points of the group are complete. It must not be running. */
void bucket_check_points(struct bucket *b, struct replica_group *g);
/* Returns whether the leader's group has one manifest, and exactly the objects that it needs. With
 * `report`, anything else is a violation. */
bool bucket_is_exact(struct bucket *b, struct host *leader, bool report);

struct promised_points {
    int64_t lineage, newest, oldest_ms;
    struct slice key_file;
};

/* Reads all objects of these points and of their tier, and restores the oldest and one other point.
 * Returns the number of points. */
int bucket_check_promise(struct bucket *b, struct replica_group *g,
                         const struct promised_points *points);

/* backup.c; it waits. */
/* Destroys etcd, the name server and the disks of the running groups. Then restores one replica of
 * each group or all, and starts them. etcd still needs its repair. */
void backup_rebuild_site(struct model *m);

#endif
