/* leases.h - which messages of which queues are out, to which groups, until when. A table and nothing else: no I/O, no clock.
 * Shape    group, topic, queue -> what was never handed out begins at `next`; its check points, each with up to 32 messages. A bit tells
 *          which of them are out no more. What is due first stands on top of a heap
 * States   a message: never handed out -> out -> acknowledged, or -> due -> put into the retry topic. README.md has the table
 * Units    times in ms of the wall clock; offsets count entries of the queue
 * Threads  its owner: a worker builds one while it reads the log
 * Owns     all it names */
#ifndef SKYLARK_BROKER_POP_LEASES_H
#define SKYLARK_BROKER_POP_LEASES_H

#include "base/list.h"
#include "base/map.h"
#include "broker/order/invisible_change.h"
#include "codec/stored/pop_record.h"

struct revive_mark;
struct revival;

struct lease_queue {
    struct slice topic, group;
    int32_t queue_id;
    int64_t next;               /* -1: not known here, the group's committed offset tells */
    bool moved;                 /* a reset: `next` rules, also when more was committed */
    bool has_unstored;          /* One of its check points may be `is_unstored`. */
    bool is_popped_by_http;     /* of the last pop, for diagnosis */
    struct list points;         /* check_point in_queue, oldest first */
    size_t out;                 /* messages */
    size_t postponed;           /* those of them that are INVISIBLE_POSTPONED */
    uint32_t storing;           /* check points that are not stored yet */
    uint32_t retries_storing;   /* messages that are no longer out, and not yet in the retry topic */
    int64_t used_ms;            /* the owner's */
    int64_t popped_ms;          /* monotonic time of the last pop, for diagnosis */
    uint64_t popped_by;         /* the connection id of that pop */
    uint64_t ordered_by;        /* the connection id of the last ordered pop that got messages */
};

struct check_point {
    struct list_node in_queue;
    struct lease_queue *queue;
    size_t heap_at;             /* 0: not in it */
    int64_t start_offset;
    int64_t pop_ms;
    int64_t invisible_ms;
    int64_t ahead_ms;           /* how far pop_ms was in the future when this run began */
    int64_t next_offset;        /* the group's offset once it is stored */
    uint64_t popped_by;         /* the connection id of its pop, for diagnosis; 0: unknown */
    int32_t revive_queue;
    char *broker;               /* NULL: ours */
    bool suspend;
    bool storing;
    bool is_unstored;           /* Its write has failed, so only this table knows of it. */
    bool recent;                /* it was due before a start: its messages may be in the retry topic already */
    uint8_t count;
    uint8_t change;             /* enum invisible_change */
    uint32_t acked;             /* bits of messages that are out no more */
    uint32_t untold;            /* of these: the log does not say so yet */
    uint32_t busy;              /* acknowledgements that are not stored yet */
    struct revive_mark *mark;   /* the owner's, as is the next */
    struct revival *revival;
    int32_t diffs[];
};

struct leases {
    struct map queues;          /* topic, 0, group, 0, queue id -> struct lease_queue */
    struct map rows;            /* topic, 0, group, 0, four zero bytes -> struct lease_row: see leases_row() */
    struct map points;          /* queue, start_offset, pop_ms -> struct check_point */
    struct check_point **heap;  /* from 1 on, soonest first */
    size_t heap_count, heap_cap;
    size_t out;                 /* messages, of all queues */
};

#define LEASES_EMPTY ((struct leases){.queues = MAP_EMPTY, .points = MAP_EMPTY})

void leases_done(struct leases *l);

/* NULL when there is none and it is not to be made. */
struct lease_queue *leases_queue(struct leases *l, struct slice topic, struct slice group, int32_t queue_id, bool make);
/* Returns the queues 0 to count - 1 of a topic and group, indexed by id, with one lookup; missing ones are made. The array is valid
 * until the next call of this or of leases_remove_queue(). NULL: a name is too long. */
struct lease_queue *const *leases_row(struct leases *l, struct slice topic, struct slice group, size_t count);
/* Only one without check points. */
void leases_remove_queue(struct leases *l, struct lease_queue *q);

/* Messages of r go out; its `acked` are out no more. NULL: there is one of that name. */
struct check_point *leases_add(struct leases *l, struct lease_queue *q, const struct pop_record *r);
struct check_point *leases_find(const struct leases *l, const struct lease_queue *q, int64_t start_offset, int64_t pop_ms);
/* The check point by which a message is out, and its place there; NULL when it is not. Looks at all of the queue. */
struct check_point *leases_find_message(const struct lease_queue *q, int64_t offset, size_t *index);
void leases_remove(struct leases *l, struct check_point *p);
/* Only for a check point that was just added. */
void leases_set_change(struct check_point *p, enum invisible_change change);

/* Its place in the check point; -1: it is none of its messages. */
int leases_index(const struct check_point *p, int64_t offset);
static inline int64_t leases_offset(const struct check_point *p, size_t index) { return p->start_offset + p->diffs[index]; }
static inline bool leases_is_out(const struct check_point *p, size_t index) { return !(p->acked >> index & 1); }
static inline int64_t leases_due_ms(const struct check_point *p) { return p->pop_ms + p->invisible_ms; }
/* When its messages return. Its records keep leases_due_ms(), so that they meet in the revive queue. */
static inline int64_t leases_visible_ms(const struct check_point *p) { return leases_due_ms(p) - p->ahead_ms; }
uint32_t leases_all(const struct check_point *p);
/* Nothing of it is out, and nobody works on it. */
static inline bool leases_is_over(const struct check_point *p)
{
    return p->acked == leases_all(p) && !p->untold && !p->storing && !p->busy && !p->revival;
}

/* The message is out no more, or (it turned out that its acknowledgement was not stored) it still is. */
void leases_ack(struct leases *l, struct check_point *p, size_t index);
void leases_unack(struct leases *l, struct check_point *p, size_t index);

/* Of those that are due, the first; it is not due any more, for the table, until leases_again(). NULL: none is. */
struct check_point *leases_take_due(struct leases *l, int64_t now_ms);
void leases_again(struct leases *l, struct check_point *p);
/* It is due at that time, whatever was said. */
void leases_expire(struct leases *l, struct check_point *p, int64_t at_ms);
/* It was popped by a clock that was ahead, and returns that much earlier. */
void leases_set_ahead(struct leases *l, struct check_point *p, int64_t ahead_ms);
/* When the next one is due; -1: never. */
int64_t leases_next_due_ms(const struct leases *l);

/* --- what the log says --- */

/* Applies records in their order: what is out after all of them is what was out when the log ended. */
void leases_apply(struct leases *l, const struct pop_record *r, struct slice own_broker);

/* All of it, with where each queue goes on, as bytes; what is being stored counts as stored. */
void leases_encode(const struct leases *l, struct buf *out);
/* Into an empty table. False: these are none, and the table is empty. */
bool leases_decode(struct leases *l, struct slice bytes);

#endif
