/* table.h: the breaks of all topics, and their text in config/topicBreaks (README.md). No I/O. */
#ifndef SKYLARK_BROKER_BREAKS_TABLE_H
#define SKYLARK_BROKER_BREAKS_TABLE_H

#include "base/buf.h"
#include "base/list.h"
#include "base/map.h"

enum { BREAKS_SAVED_MAX = 10000, BREAKS_PER_TOPIC_MAX = 8, BROADCASTERS_MAX = 10000 };

enum break_kind {
    BREAK_DELETION,    /* The topic was deleted. */
    BREAK_LOSS,        /* The log is known to be shorter, or consumers have read another one. */
    BREAK_CRASH,       /* A run began with a crash recovery, an election or a restore. */
    BREAK_CLEAN_START, /* A run began cleanly, but the store could be an older copy. */
};

/* One queue as a consumer group, or one broadcasting client, has read it. */
struct break_reader {
    int64_t stale_offset; /* The highest offset that it is known to have from before; 0: none. */
    bool is_verified;     /* It has shown or received a valid offset since the break. */
    /* The rest is not saved. */
    bool was_sent_back;  /* Its last pull was redirected. */
    uint64_t conn_id;    /* The connection of its last pull. */
    int64_t last_offset; /* Where its last accepted pull began. */
};

struct topic_break {
    struct topic_break *newer;
    struct list_node in_saved;
    enum break_kind kind;
    bool is_saved;
    bool is_needed;     /* During a start: some reader has yet to be checked against it. */
    int64_t log_offset; /* The end of the commit log at the break. */
    int64_t at_ms;      /* Wall clock, as is the next field. */
    int64_t resumed_ms; /* When consumers could pull again; 0: not yet. */
    int64_t *ends;      /* The end of each queue at the break. */
    int32_t end_count;
    struct map readers;       /* "QUEUE_ID GROUP[ CLIENT_ID]" -> struct break_reader */
    struct map former_groups; /* The set of groups that consumed the deleted topic. */
    char topic[];
};

/* One broadcasting client in one topic. Times are those of the wall clock. */
struct broadcaster {
    int64_t since_ms;
    int64_t seen_ms;   /* Up to a day before its last pull. */
    struct buf queues; /* '1' at the id of each queue that it has pulled, else '0'. */
    struct slice topic, group;
    const char *id;
    char key[]; /* "TOPIC@GROUP@ID", into which the three names point. */
};

struct break_table {
    struct map topics;       /* name -> its oldest struct topic_break */
    struct list saved;       /* The oldest comes first. */
    size_t saved_count;      /* of deletions and losses */
    size_t start_count;      /* of the other saved breaks */
    struct map broadcasters; /* key -> struct broadcaster */
    bool has_second_master;
    bool is_of_slave; /* The text was written by a slave. */
};

void break_table_init(struct break_table *table);
void break_table_done(struct break_table *table);

/* Adds the topic's newest break. At a limit, the oldest one is forgotten. */
struct topic_break *break_table_add(struct break_table *table, struct slice topic,
                                    enum break_kind kind);

/* Removes and frees a break. */
void break_table_remove(struct break_table *table, struct topic_break *point);

void break_table_encode(const struct break_table *table, struct buf *out);

/* Replaces all breaks, or on an error none. Errors: CORRUPT. */
err_t break_table_decode(struct break_table *table, struct slice text) MUST_CHECK;

/* Returns NULL if the key is malformed or taken, or if the table is full. */
struct broadcaster *break_table_add_broadcaster(struct break_table *table, struct slice key,
                                                int64_t since_ms);

void broadcaster_free(void *client);

static inline bool broadcaster_has_pulled(const struct broadcaster *client, int32_t queue_id)
{
    return (size_t)queue_id < client->queues.n && client->queues.p[queue_id] == '1';
}

/* Returns false for a start that has most likely lost nothing. */
static inline bool break_is_certain(const struct topic_break *point)
{
    return point->kind == BREAK_DELETION || point->kind == BREAK_LOSS;
}

/* Returns the offset from which the queue's messages are newer than the break. */
static inline int64_t break_end(const struct topic_break *point, int32_t queue_id)
{
    return queue_id >= 0 && queue_id < point->end_count ? point->ends[queue_id] : 0;
}

/* Ignores a queue id that no topic can have. */
void break_set_end(struct topic_break *point, int32_t queue_id, int64_t end);

/* Returns the reader with this key, which is added if it is new. */
struct break_reader *break_ensure_reader(struct topic_break *point, struct slice key);

#endif
