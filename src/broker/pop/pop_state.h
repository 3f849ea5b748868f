/* pop_state.h - the parts of pop, seen by its files only.
 * Threads  loop */
#ifndef SKYLARK_BROKER_POP_STATE_H
#define SKYLARK_BROKER_POP_STATE_H

#include "broker/disk/disk.h"
#include "broker/long_poll/long_poll.h"
#include "broker/pop/leases.h"
#include "broker/order/order.h"
#include "broker/pop/pop.h"
#include "broker/pop/pop_filter.h"
#include "broker/pop/postponed.h"
#include "codec/handle/pop_info.h"

struct wait_point;
struct point_watch {
    struct watch watch;
    struct wait_point *point;
    enum pop_kind kind;
};

/* Pops and notifications of one group, topic and queue (-1: any) that wait. */
struct wait_point {
    struct pop *pop;
    struct slice topic, group;       /* behind it */
    int32_t queue_id;
    struct point_watch watches[POP_KINDS]; /* the topic, and the group's retry topics of it */
    struct list pops;                /* struct poll request.in_line, who gives up first comes first */
    struct list notifications;
    size_t pop_count;
    size_t notification_count;
    struct list_node in_emptied;
};

/* A queue of the revive topic. What it says is done up to `committed` is what the original would commit. */
struct revive_queue {
    struct pop *pop;
    int32_t queue_id;
    int64_t next;                    /* offset to be read next */
    int64_t committed;
    struct list marks;               /* struct revive_mark, by offset: what is not over yet */
    struct disk_wait disk;
    struct timer more;
    bool reading;                    /* more is to be read, later or by a worker */
};

/* A check point of the revive topic that is not over. */
struct revive_mark {
    struct list_node node;
    struct revive_queue *queue;
    int64_t offset;
};

struct pop {
    struct broker *broker;
    struct slice own_broker;         /* its name */
    char *revive_topic;
    struct leases leases;
    struct timer due;
    bool stopped;
    bool ready;                      /* what an earlier run left is known */
    bool complete;                   /* … all of it */
    uint32_t next_revive_queue;

    /* Waiting (wait.c). */
    struct map points;               /* topic, 0, group, 0, queue id -> struct wait_point */
    size_t pops_waiting;
    size_t notifications_waiting;
    bool waking;
    struct buf woken;                /* points to be woken next */
    struct list emptied;             /* points that were empty at some time since the last tidying */
    struct timer tidy;

    /* Requests that came before it was ready. */
    struct list late;
    /* … and what an administrator did by then. */
    struct list early;
    struct list held_records;        /* see own_records.c */

    /* The revive topic (revive_log.c). */
    struct revive_queue *revive_queues;
    int32_t revive_queue_count;
    struct map foreign;              /* merge key -> struct foreign: check points there that the table does not know */
    struct list foreign_order;       /* the same, as they came */
    struct timer foreign_timer;

    /* Putting back (revive.c). */
    struct list revivals;
    size_t reviving;                 /* of these, those that go on */
    size_t reviving_from_tier;       /* They have a limit of their own, and are not in `reviving`. */
    struct list awaiting_tier;       /* Revivals over that limit. */

    /* Start and snapshot (rebuild.c). */
    struct rebuild *rebuild;         /* while the log is read */
    struct retry_set *came;          /* retries that an earlier run put, perhaps without telling; NULL: none */
    size_t recent;                   /* check points that could ask for them */
    struct saver saver;
    struct buf snapshot;             /* to be written once the log is on disk so far */
    int64_t snapshot_end;            /* The end of all appends that the snapshot knows of, written or not. */
    int64_t snapshot_log;            /* -1: none */
    int64_t stop_log;                /* where the log ended when it was stopped */
    int64_t written_log;             /* place of the log that the file tells of; -1: there is none */
    bool changed;                    /* since then, in a way that the log alone does not tell */
    struct timer save;

    struct map views;                /* group, 0, topic -> what was asked for last (views.c) */

    struct map segment_gates;        /* of static topics (segment_gate.c) */

    struct order order;
    struct timer unlock;
};

/* A request for messages, or for news of them: from its arrival to its answer. */
struct poll {
    struct long_poll request;
    struct wait_point *point;        /* while it waits */
    struct saver_waiter saved;       /* of an ordered pop, or of a new subscription class */
    struct pop *pop;
    struct pop_header *header;       /* a notification's fields, too */
    struct slice group;              /* as requested; the header has the class's storage name */
    char *stored_as;                 /* that name, if it is another */
    struct pop_filter filter;
    bool notification;

    /* Of a pop. */
    int64_t pop_ms;
    int32_t revive_queue;
    struct buf body;
    size_t messages;
    int64_t rest;
    bool held_back;                  /* a queue has messages, and too many of it are out */
    uint32_t storing;                /* check points that are being stored */
    int scans;                       /* in this turn */
    bool unfinished;                 /* … and there is more to be looked at */
    bool cold;                       /* … and it is not in memory */
    bool lacks_tier;                 /* The scan has left out a queue, because the tier failed. */
    bool lacks_memory;               /* With `cold`: it is the memory budget that stops the scan. */
    bool lacks_quota;                /* With `cold`: it has found a message that its quota does not allow yet. */
    bool awaits_others;              /* A queue continues with a message for another consumer. */
    bool awaits_peers;               /* a queue was left out: later_queues_must_wait() */
    err_t failed;                    /* the first check point that could not be stored */
    struct buf start_info, offset_info, count_info;
    struct buf seen;                 /* of a notification: struct seen_queue, where nothing was for it so far (scan.c) */
};

static inline struct poll *poll_of(const struct long_poll *request) { return LIST_OWNER(request, struct poll, request); }

/* --- pop.c --- */
/* The timer of what is due next is set anew. */
void pop_arm(struct pop *p);
/* Of a check point that may be over. */
void pop_settle(struct pop *p, struct check_point *point);
/* Makes a record and stores it; done as store_append(). Refused (done will not run): as store_append(). */
err_t pop_store(struct pop *p, const struct pop_record *r, int32_t revive_queue, int64_t deliver_ms, append_done *done, void *ctx,
                struct appended *out) MUST_CHECK;
/* An acknowledgement of some of a check point's messages that nobody waits for. */
void pop_store_ack(struct pop *p, const struct check_point *point, uint32_t bits);
/* Where the group goes on in a queue; -1: nowhere yet. */
int64_t pop_next_offset(const struct pop *p, struct slice topic, struct slice group, int32_t queue_id);
/* The queue of the table, made if need be, with its `next` up to date; NULL: there can be none of that name. */
struct lease_queue *pop_queue(struct pop *p, struct slice topic, struct slice group, int32_t queue_id);

/* When the next ordered queue is unlocked; < 0: nothing new. */
void pop_arm_unlock(struct pop *p, int64_t at_ms);
/* What an earlier run left is known. */
void pop_is_ready(struct pop *p);

/* --- poll.c --- */
/* Its last check point is stored. */
void poll_stored(struct poll *poll);

/* --- scan.c --- */
/* Takes what there is of all that the pop asks for; or (a notification) finds out whether there is anything: poll->messages. */
enum scan_result poll_scan(struct poll *poll);

/* --- views.c --- */
/* A pop asks for something; that others of its group ask for something else is told once a minute. In mode share, that gives the group
 * classes, and the pop must be resolved again: it then returns true. */
bool views_note(struct pop *p, const struct pop_header *h, const struct call *call);
/* Returns the expression of the group's last pop of the topic, or NULL if none is remembered. */
const char *views_expression(const struct pop *p, struct slice group, struct slice topic,
                             bool *out_sql);
void views_done(struct pop *p);

/* --- wait.c --- */
/* The callbacks of these names in struct long_poll_kind. */
int64_t wait_free_slots(const struct long_poll *request);
void wait_park(struct long_poll *request);
void wait_unpark(struct long_poll *request);
/* There is something in a queue (-1: any) for a group: one pop gets up, and all notifications. */
void wait_wake(struct pop *p, struct slice topic, struct slice group, int32_t queue_id);
/* The same when topic is a retry topic of the group's. */
void wait_wake_real(struct pop *p, struct slice topic, struct slice group, int32_t queue_id);
size_t wait_count(const struct pop *p, struct slice topic, struct slice group, int32_t queue_id);
void wait_tidy(void *pop);
void wait_done(struct pop *p);

/* --- revive.c --- */

/* The feature's hook of that name. */
void pop_hold_waiting(struct broker *b);
/* Puts back what is due. */
void revive_due(struct pop *p);
/* A check point that is due, not in the heap, begins. */
void revive_begin(struct pop *p, struct check_point *point);
/* Passes the retry of the check point's first message to `take`, and returns its result; false if there is none. */
bool revive_offer(struct pop *p, struct check_point *point, postponed_fn *take, void *ctx);
/* Hurries the retries of the queue's check points whose write has failed. Returns whether one is not
 * stored yet; the group's offset must not pass its message until then (invariant O12). */
bool revive_unstored(struct pop *p, struct lease_queue *q);
void revive_end(struct pop *p);
/* After the store is closed. */
void revive_free(struct pop *p);

/* --- revive_log.c --- */
void revive_log_init(struct pop *p);
void revive_log_begin(struct pop *p);
void revive_log_end(struct pop *p);
void revive_log_free(struct pop *p);
/* Keeps cleaning away from the check points that are not over, and from their messages. */
void revive_log_hold_waiting(const struct pop *p);
/* Messages that the group has not passed. */
int64_t revive_log_lag(const struct pop *p);
/* Of one of its queues; -1: there is no such queue. */
int64_t revive_log_lag_of(const struct pop *p, int32_t queue_id);
/* The check point is over: the queue that it lies in may go on. Frees the mark. */
void revive_log_release(struct revive_mark *mark);
/* Messages came to the queue. */
void revive_log_arrived(struct pop *p, int32_t queue_id);

/* --- poll.c --- */
/* Whether there are such a topic, queue and group, and may be read: as the original answers it, with its words. */
err_t pop_check_names(struct broker *b, const struct call *call, struct slice topic, int32_t queue_id, struct slice group,
                      struct slice creator) MUST_CHECK;

/* --- rebuild.c --- */
err_t rebuild_begin(struct pop *p) MUST_CHECK;
void rebuild_end(struct pop *p);
err_t rebuild_free(struct pop *p, bool clean) MUST_CHECK;
/* The snapshot is to be written soon. */
void rebuild_changed(struct pop *p);
/* A retry was not stored. A snapshot that waits for the log may count it as stored, so it is taken again. */
void rebuild_discard_pending(struct pop *p);
/* Something is going on: now and then there will be a snapshot. */
void rebuild_arm(struct pop *p);
/* Returns whether the snapshot on disk is newer than all resets. A start that reads a reset in the
 * log ignores the consumer offset, and needs the entry in `order`. */
bool rebuild_has_saved_resets(struct order *order);
/* Whether the retry m is in its topic already; each counts once. A retry that adds no attempt equals
 * its source, so only records after the source's log offset and from the due time on count. */
bool rebuild_came(struct pop *p, const struct message *m, int64_t source_offset, int64_t due_ms);
/* A check point that could ask so is over. */
void rebuild_forget_recent(struct pop *p);

/* Forgets what a group has popped from a queue that is empty again. */
void pop_forget_queue(struct pop *p, struct lease_queue *q);

/* --- own_records.c --- */
/* Stores a record whose outcome no client waits for, now or when its topic's deletion is confirmed. */
void own_records_store(struct pop *p, const struct pop_record *record, int32_t revive_queue, int64_t deliver_ms);
/* Stores the held records whose time has come. After the stop it frees them all. */
void own_records_release(struct pop *p);

#endif
