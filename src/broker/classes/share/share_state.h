/* share_state.h: the state of mode share, and what the files of the classes use of it.
 * Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_CLASSES_SHARE_SHARE_STATE_H
#define SKYLARK_BROKER_CLASSES_SHARE_SHARE_STATE_H

#include "broker/classes/classes_state.h"
#include "broker/classes/copies.h"
#include "broker/classes/share.h"

/* A class has this many variants at most, with SUBSCRIPTION_SET_MAX_BYTES in all. */
enum { VARIANTS_MAX = 256 };

/* One of the subscriptions that the consumers of a class have. */
struct variant {
    struct subscription_set *set;
    struct class_matcher *matchers;
    struct arena arena; /* of the matchers */
    int64_t seen_ms;    /* monotonic; when it last had a consumer, perhaps in the future */
    size_t consumers;
    bool reads_no_retries;   /* Its consumers are pull or lite pull consumers. */
    bool is_narrower;        /* Another variant with consumers covers it. */
    uint64_t collector_conn; /* 0: it has no collector */
};

/* The push consumer that reads a queue. These times are monotonic. */
struct queue_holder {
    uint64_t client; /* a hash of its id; 0: there is none */
    uint64_t conn;
    int64_t pulled_ms, heard_ms;
    int64_t recalled_ms, claimed_ms; /* of the first and the latest claim with priority */
    bool is_blocked;
    bool has_old_poll; /* Its long poll is from before the subscriptions differed. */
};

/* What a class with several variants knows of one queue. Nothing of it is saved. */
struct shared_queue {
    struct buf copied;     /* int64_t, ascending: offsets whose message has a copy */
    size_t storing;        /* copies that are not stored yet */
    int64_t first_storing; /* the lowest offset of those */
    int64_t retry_ms;      /* monotonic; no copy is tried before */
    bool is_forgotten;     /* It is freed when its copies are stored. */
    struct queue_holder holder;
};

/* --- variants.c --- */

/* Fills in a variant with a copy of the set, and frees what it has. */
void variant_init(struct variant *out, const struct subscription_set *set);
void variant_done(struct variant *variant);

/* Returns the class's variant with this subscription id, or NULL. */
struct variant *variants_find(const struct subscription_class *class, uint64_t id);

/* Returns the class's latest variant that has this filter, or NULL. */
struct variant *variants_find_filter(const struct subscription_class *class,
                                     const struct class_filter *filter);

/* Adds a variant with a copy of the set. Returns NULL if the class has no room for it. */
struct variant *variants_add(struct subscription_class *class, const struct subscription_set *set);

/* Returns the smallest set that covers all variants of the class, and `more` unless that is NULL.
 * Errors: INVALID if it is too large. */
err_t variants_unite(const struct subscription_class *class, const struct subscription_set *more,
                     struct subscription_set **out) MUST_CHECK;

/* Counts the consumers of each variant, and chooses the collectors. */
void variants_recount(struct subscription_class *class);

/* Removes the variants that have had no consumer since that monotonic time, except for the latest.
 * Returns whether there was one. */
bool variants_expire(struct subscription_class *class, int64_t before_ms);

/* Frees all variants and queue states. */
void variants_done(struct subscription_class *class);

/* --- placement.c --- */

/* Gives a group in mode share classes, if a consumer has just been found to differ. Consumers
 * with this subscription id are placed last, so that the others keep the group's offsets. */
void share_begin_if_different(struct classes *table, struct slice group, uint64_t newcomer_id);

/* Does the same if its consumers differ, whenever that was found. */
void share_begin_unless_equal(struct classes *table, struct slice group, uint64_t newcomer_id);

/* Gives a group in mode share a class for its first consumer here, if the cluster lists classes of
 * it on other broker groups. Their consumers may only be slower to connect. */
void share_begin_if_listed(struct classes *table, struct slice group);

/* Returns the class that a consumer with this set joins, and makes the set one of its variants.
 * Returns NULL if it needs a new class. `outgrown` may be NULL: only this consumer has used that
 * class, before it widened its subscription. */
struct subscription_class *share_join_class(struct class_group *group,
                                            const struct subscription_set *set,
                                            const struct subscription_class *outgrown,
                                            bool has_room);

/* Expires variants, and drops the gone classes that a live one overlaps, unless they may have
 * retries that it does not subscribe to. */
void share_tend_group(struct class_group *group);

/* Returns whether the group's consumers agree again, so that it needs no class. */
bool share_is_over(const struct class_group *group);

/* --- read.c --- */

/* Begins to store a message's first or second copy. Errors: as copies_store(). */
err_t share_store_copy(struct broker *b, const struct copy_target *target, const struct message *m,
                       int number, append_done *done, void *ctx) MUST_CHECK;

/* --- queues.c --- */

/* Returns the class with this storage name if its group has mode share, else NULL. */
struct subscription_class *share_find_class(const struct broker *b, struct slice stored_as);

/* Returns the state of the queue, or NULL. With `creates`, there always is one. */
struct shared_queue *shared_queue_find(struct subscription_class *class,
                                       const struct group_queue *queue, bool creates);

/* Returns whether the message at this offset has a copy, which may not be stored yet. */
bool shared_queue_has_copy(const struct shared_queue *state, int64_t offset);

/* Notes that it has one, or that it has none after all. */
void shared_queue_add_copy(struct shared_queue *state, int64_t offset);
void shared_queue_remove_copy(struct shared_queue *state, int64_t offset);

/* Forgets the copies of messages before this offset. */
void shared_queue_trim(struct shared_queue *state, int64_t offset);

/* Ends one of `storing`. It may free the state. */
void shared_queue_release(struct shared_queue *state);

/* Forgets the class's queues of a topic, or of all topics if `topic.p` is NULL. */
void shared_queues_forget(struct subscription_class *class, struct slice topic);

#endif
