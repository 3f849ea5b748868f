/* share.h: pulls and pops of consumers that share offsets although their subscriptions differ.
 *
 * share/README.md has the design. A group whose consumers agree has no class, and these functions
 * then return after one lookup at most. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_CLASSES_SHARE_H
#define SKYLARK_BROKER_CLASSES_SHARE_H

#include "broker/classes/classes.h"

/* --- reading --- */

/* The caller sets the fields up to `awaits_heartbeat`, and zeroes the rest. */
struct share_read {
    struct broker *broker;
    struct rpc_conn *conn;
    struct group_queue queue; /* `group` is the storage name. */
    struct slice origin;      /* For a pop, the topic that it names. */
    bool pops, is_ordered;
    bool only_looks;       /* It is a notification, which copies and counts nothing. */
    bool lacks_filter;     /* The read's filter may not be its sender's own. */
    bool awaits_heartbeat; /* A pull of a retry topic, on a new connection without a heartbeat. */

    struct subscription_class *class; /* NULL if the group has none in mode share. */
    struct shared_queue *state;
    const struct read_filter *own;
    struct read_filter filter;
    int64_t stop_offset; /* -1 unless the read has stopped before a message. */
    bool is_retry, must_copy, is_done;
    bool is_blocked; /* The reader waits for another consumer, and not for a copy. */
};

/* Replaces the request's filter, unless it can stay. Returns whether it did; the caller then reads
 * from the store, and calls share_end_read(). */
bool share_begin_read(struct share_read *read, struct read_request *request);

/* Ends the result before a message that is for another consumer, and begins to copy that. Returns
 * true if the reader got nowhere and has to wait: the status is then READ_OFFSET_AT_END, and
 * nothing announces the end of the wait. The store can be cold afterwards. */
bool share_end_read(struct share_read *read, const struct read_request *request,
                    struct read_result *result);

/* --- push consumers --- */

/* Returns whether the member is told that it is alone, so that it pulls every queue. */
bool share_elects_collector(struct broker *b, const struct member *member);

struct pull_turn {
    bool may_read;
    int64_t wait_ms; /* The longest wait of the pull. */
    int64_t offset; /* Where the consumer continues; if that is another offset, it reads nothing. */
};

/* Decides whether the sender of a pull at `offset` reads the queue. */
struct pull_turn share_take_turn(struct broker *b, struct rpc_conn *conn,
                                 const struct group_queue *queue, int64_t offset);

/* Returns whether the sender of a pull that has waited may still read the queue. */
bool share_has_turn(struct broker *b, struct rpc_conn *conn, const struct group_queue *queue);

/* Returns false for a commit of a consumer that only waits for the queue. */
bool share_accepts_commit(struct broker *b, struct rpc_conn *conn, const struct group_queue *queue,
                          int64_t offset);

/* Returns whether the member on this connection pulls a queue that another one holds. */
bool share_only_waits(struct broker *b, struct slice group, uint64_t conn_id,
                      const struct message_queue *queue);

/* --- the group --- */

/* Returns how long a subscription that overlaps with another counts without a consumer. */
int64_t share_absence_ms(const struct broker *b);

/* A subscription that has had no consumer for that time, and that no other one covers. */
struct ended_subscription {
    int64_t left_ms, ended_ms; /* Wall clock; when its last consumer left, and when it ended. */
    struct slice topic, expression; /* Of one filter; valid until the classes change. */
    bool is_kept;                   /* A consumer that returns gets the messages that it missed. */
};

/* Finds the group's latest one. */
bool share_find_ended(const struct broker *b, struct slice group, struct ended_subscription *out);

/* Where an ended subscription stopped in a topic. The texts are valid until the classes change. */
struct ended_backlog {
    struct slice group, expression;
    struct buf reader; /* The name of its offsets. The caller frees it. */
};

/* Finds the topic's next one that waits for a consumer. `at` starts at 0, and stays valid. */
bool share_next_backlog(const struct broker *b, struct slice topic, size_t *at,
                        struct ended_backlog *out);

/* Lets the sender of a pop catch up, if it subscribes to messages that its group has missed. The
 * header has the storage name of its class. */
void share_note_pop(struct broker *b, const struct pop_header *header);

/* Returns whether the message is a copy that was made for another consumer of its group. */
bool share_is_copy(struct slice properties);

/* Returns false if the class has variants whose consumers cannot take over messages. */
bool share_serves_all(const struct broker *b, struct slice stored_as);

/* Returns whether the group has classes in mode share. */
bool share_is_active(const struct broker *b, struct slice group);

/* Returns whether the same holds, and all its consumers have always had one set of offsets. */
bool share_is_unsplit(const struct broker *b, struct slice group);

/* Notes that a pop's filter differs from that of the group's previous pop of the topic. `previous`
 * is that filter if its sender is known by nothing else, or NULL. */
void share_note_other_filter(struct broker *b, struct slice group,
                             const struct class_filter *previous);

#endif
