/* route_state.h - inside of the route table, for the route_*.c files only.
 * Invariants N1 - N4 and N8: see README.md */
#ifndef SKYLARK_NAMESRV_ROUTE_STATE_H
#define SKYLARK_NAMESRV_ROUTE_STATE_H

#include "base/list.h"
#include "base/map.h"
#include "namesrv/route_table.h"

struct broker {
    struct group *group;
    struct list_node on_conn;                   /* in route_table.by_conn */
    int64_t id;
    char *address;
    char *ha_address;
    int64_t seen_ms;
    int64_t timeout_ms;
    struct data_version version;
    uint64_t conn_id;
    struct arena memory;                        /* of filter_servers */
    BEAN_LIST(struct slice) filter_servers;
};

/* A group's entries: a hash table with chaining, keyed by topic. */
struct entry_index {
    struct entry **buckets;                     /* 2^bits; NULL before the first entry */
    unsigned bits;
    size_t count;
};

struct group {
    char *cluster;
    char *name;
    char *zone;                                 /* NULL: none */
    bool enable_acting_master;
    bool elects;                                /* its last master had an epoch (stateVersion) */
    bool is_loss_noted;                         /* it has no master, since master_lost_ms */
    int64_t master_lost_ms;
    struct broker **brokers;                    /* ascending id, never none (N1) */
    size_t count;
    struct entry_index entries;
    struct {
        uint32_t number;                        /* Each first part raises it. */
        int64_t next_part;                      /* 0 if a part is missing. */
        uint64_t conn_id;
    } list;                                     /* The latest list of topics that came in parts. */
    struct list_node in_shrunk;                 /* in route_table.shrunk, or in no list */
};

struct mapping {
    struct arena memory;
    struct queue_mapping mapping;
};

/* The queues that one group has of a topic. */
struct entry {
    struct list_node in_topic;
    struct entry *next_in_bucket;
    struct topic *topic;
    struct group *group;
    struct mapping *mapping;                    /* NULL unless the topic is static */
    struct shared_layout *layout;               /* NULL unless the topic is ordered */
    int32_t read_queues;
    int32_t write_queues;
    int32_t perm;
    int32_t sys_flag;
    int32_t dedup_window_s;
    uint32_t list_number;                       /* That of its group when it was last registered. */
};

struct topic {
    struct list entries;                        /* oldest first, never none (N2) */
    struct shared_layout *last_layout;          /* the one registered last, or NULL */
    size_t name_length;
    uint8_t name[];
};

struct route_table {
    struct map groups;                          /* name -> struct group */
    struct map topics;                          /* name -> struct topic */
    struct map by_conn;                         /* connection id -> struct list of brokers, never empty */
    struct list shrunk;                         /* groups that lost a broker since route_table_note_losses() */
    struct map awaited;                         /* by group name; see route_awaited.h */
    size_t awaited_topic_count;
    size_t entry_count;
    size_t master_count;
    uint64_t generation;
    void (*min_changed)(void *ctx, const struct min_change *change);
    void *ctx;
};

static inline bool group_has_master(const struct group *g) { return g->brokers[0]->id == 0; }
static inline struct slice topic_name(const struct topic *topic) { return slice_of(topic->name, topic->name_length); }
static inline struct entry *entry_of(struct list_node *in_topic) { return LIST_OWNER(in_topic, struct entry, in_topic); }

#endif
