/* classes_state.h: the state of subscription classes, and what the files of this directory share.
 * Times that end in _ms are wall-clock times unless a comment says otherwise. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_CLASSES_STATE_H
#define SKYLARK_BROKER_CLASSES_STATE_H

#include "broker/classes/classes.h"
#include "broker/classes/expiry.h"
#include "broker/disk/disk.h"
#include "codec/subscription_set.h"

/* A group has at most this many class records, retired ones included. Slot 0 belongs to the class
 * that is stored under the group's name. */
enum { CLASS_SLOTS = 32 };

/* A class remembers this many of the dropped classes that it has succeeded. */
enum { CLASS_PREDECESSORS = 16 };

/* A group remembers the subscriptions of this many push consumers. */
enum { CLASS_CLIENTS_MAX = 256 };

/* A group remembers this many consumers that have unregistered. */
enum { CLASS_UNREGISTERED_MAX = 32 };

/* A class remembers this many hosts of its members, and as many brokers that lack it. */
enum { CLASS_NAMES_MAX = 256 };

/* A consumer needs up to one heartbeat interval of 30 s to come back. */
enum { CLASS_RECONNECT_MS = 45000 };

/* The work on a group with several classes or variants repeats this often. */
enum { CLASS_TICK_MS = 1000 };

struct known_client {
    struct list_node node;
    uint64_t class_id; /* 0: it has been in several classes */
    char id[];
};

/* The compiled form of one filter of a class. */
struct class_matcher {
    struct subscription tags; /* `type` and `expression` are set for SQL92 too */
    struct filter *sql;       /* NULL for tags, and for an expression that does not compile */
};

/* A gone class's queues are handed to its heirs in rounds, one batch of each queue at a time. */
struct heir_round {
    size_t next_queue;            /* 0: no round is in progress */
    int64_t due_ms;               /* monotonic; when the next round begins */
    bool has_more;                /* a queue has another batch ready */
    bool is_last;                 /* the class is retired, and so far nothing is left */
    bool is_stuck;                /* without an heir: only the class subscribes to a message */
    bool lacks_heir, lacked_heir; /* for a message of this round; of the previous one */
};

/* Where the queues of waiting messages ended when a class began to wait for them. */
struct arrivals {
    int64_t since_ms; /* 0: it has not begun */
    int64_t level_ends[DELAY_LEVELS_MAX];
    int64_t half_end;
    int64_t settled_ms; /* monotonic */
};

struct subscription_class {
    struct storage_name entry; /* in b->storage_names, unless `slot` is 0 */
    struct class_group *group;
    struct subscription_set *set;
    struct class_matcher *matchers; /* one for each filter of the set */
    struct arena arena;             /* of the matchers */
    struct variant *variants;       /* in mode share; `set` is their union */
    size_t variant_count;
    struct map queues; /* with several variants: queue id and topic -> struct shared_queue */
    bool is_ordered;   /* with several variants: its consumers lock their queues */
    char *stored_as;
    uint64_t token; /* marks its retries; unlike set->id it stays when the class gains a topic */
    int32_t slot;   /* the pop times of its receipt handles, modulo CLASS_SLOTS */
    int64_t slot_since_ms;
    int64_t created_ms;         /* when it got its subscription, here or where it came from */
    int64_t next_check_ms;      /* monotonic; when other brokers may be asked again */
    int64_t created_generation; /* the group's generation when the class was created */
    int64_t generation;         /* the same when it was created, returned or superseded another */
    int64_t seen_ms;            /* when it last had a consumer; may be in the future */
    int64_t needed_ms;  /* when it last had a message for an heir; at first, when it was loaded */
    int64_t retired_ms; /* when it was dropped, or else loaded */
    struct map hosts;   /* IP addresses from which members have joined it */
    struct map lacking_peers; /* names of broker groups that may still have to learn it */
    struct heir_round round;
    struct arrivals arrivals;
    size_t members;
    uint64_t successors[CLASS_SLOTS]; /* tokens of the classes that get its retries; 0: the group */
    size_t successor_count;
    uint64_t predecessors[CLASS_PREDECESSORS]; /* tokens of removed classes, oldest first */
    size_t predecessor_count;
    bool awaits_peers;    /* other brokers have not said yet whether it is older there */
    bool has_logged_peer; /* that it waits for one of `lacking_peers` */
    bool pops;          /* its last read was a pop; only its first pop causes a write of the file */
    bool popped;        /* it has popped since the broker started */
    bool lost_member;   /* a consumer has left it since its last pop */
    bool departed;      /* a consumer has left it in a way that may be temporary */
    bool gone;          /* it has had no consumer for the grace time */
    bool retired;       /* dropped; the record stays until its retries are handed over */
    bool keeps_heir;    /* it was dropped while the group had an heir */
    bool is_superseded; /* retired in mode share; share/absences.h keeps its backlog */
    bool merged;        /* retired, and all its pop retries go to the group's own name */
};

/* A gone class that only other brokers have. */
struct missed_class {
    struct subscription_set *set;
    int64_t created_ms, seen_ms;
};

struct ended_class {
    uint64_t id;
    int64_t at_ms;
};

struct unregistered_consumer {
    uint64_t conn_id;
    uint64_t class_id; /* 0: it may have the offsets of another class */
};

struct class_group {
    struct classes *table;
    char *name;
    struct subscription_class *classes[CLASS_SLOTS]; /* oldest first */
    size_t count;
    int64_t generation; /* grows each time a class is created or returns */
    int32_t last_slot;
    struct ended_class ended[CLASS_SLOTS]; /* a ring of the last ones that were retired */
    size_t ended_count;
    int64_t next_survey_ms; /* monotonic; when other brokers are asked for their classes */
    struct list clients;    /* struct known_client, oldest first */
    size_t client_count;
    struct unregistered_consumer unregistered[CLASS_UNREGISTERED_MAX]; /* a ring of the last ones */
    size_t unregistered_count;
    uint64_t version; /* the table's version at this group's last change */
    size_t unplaced;  /* members without subscription, which get a class when they use offsets */
    bool isolated;    /* false: only merged records are left */
    bool shares;      /* its classes were created in mode share */
    bool is_leaving;  /* its mode is another one, but a class is still needed */
    bool was_split;   /* it has had more than one class */
    bool awaits_name; /* slot 0 is kept free for the class that had it before the file was lost */
};

/* A consumer that pops without sending heartbeats to this broker. */
struct subscriber {
    char *client_id;
    const struct rpc_conn *conn; /* not referenced; the subscriber ends with it */
    struct subscription_set *set;
    int64_t expires_ms; /* monotonic */
    uint64_t class_id;  /* 0: it is in no class */
    bool partial;       /* it is known only by one pop's filter, and may have other topics */
    bool refused;
};

/* The writing of subscriptionClasses.json, which follows that of the offsets (invariant SC2). */
struct class_file {
    struct saver saver;
    struct saver_waiter step;
    struct timer start;
    struct buf next_text;       /* waits for the offsets to be on disk */
    struct buf text;            /* is what the saver writes */
    struct list waiters;        /* wait for the next write */
    struct list served;         /* wait for the write in progress */
    uint64_t version;           /* counts changes */
    uint64_t writing_version;   /* 0: no write is in progress */
    uint64_t attempted_version; /* of the last write that ended, successfully or not */
    uint64_t saved_version;
    int64_t held_until_ms; /* monotonic; the next write waits this long for peer checks */
};

/* One topic of a gone class, and who gets its messages. */
struct transfer {
    const struct subscription_class *from;
    const struct subscription_class *to; /* NULL: the group, without regard to classes */
    struct slice cursor;
    struct slice topic;
    struct slice origin; /* the subscribed topic; empty for %RETRY%group */
    bool inherits;       /* the topic is the group's own; `from` and `to` are the same class */
    /* For heirs: sets the receiver of a message, or NULL. If it returns false, the batch ends. */
    bool (*choose)(const struct transfer *t, const struct message *m, struct slice origin,
                   const struct subscription_class **out);
    /* For stranded retries, these replace `from`. The reader `cursor` keeps the messages, and `to`
     * is its class if the group was split. */
    struct classes *table;
    struct slice group;
    /* With those two, for the messages that a subscription has missed (share/catch_up.c). */
    const struct absence *absence;
    const struct read_filter *filter; /* may be NULL */
    int64_t end_offset;
};

/* A walk over the offset table in search of stranded retries. */
struct stranded_round {
    struct timer timer; /* armed while a round is in progress */
    int64_t opened_ms;  /* monotonic; the broker's start */
    size_t at;
    bool has_batch; /* the row at `at` has begun one */
};

/* The batch that is being copied to a successor or an heir. */
struct handover {
    struct disk_wait disk;
    struct disk_wait tier; /* Other batches go on meanwhile. */
    bool awaits_tier;
    struct buf topic;
    struct buf cursor;
    int32_t queue_id;
    bool is_move;                       /* the cursor is the reader's own offset */
    const struct class_group *moves_in; /* the classes of that reader, or NULL; only compared */
    int64_t first_offset, next_offset;
    size_t storing;
    bool busy;
    bool failed;
};

/* The ended subscriptions of all groups (share/absences.h). */
struct absences {
    struct list list; /* struct absence, oldest first */
    size_t count, bytes;
    uint64_t last_token;
};

struct classes {
    struct broker *broker;
    struct map groups;             /* group name -> struct class_group */
    struct map subscribers;        /* group name -> struct map of client id -> struct subscriber */
    struct map subscriber_conns;   /* ids of the open connections that have had a subscriber */
    struct map tool_conns;         /* ids of the open connections of tools */
    int64_t orphans_expire_ms;     /* monotonic */
    int64_t handled_disagreements; /* the broker's count when a group last got classes for one */
    size_t peer_checks;            /* in progress */
    size_t subscriber_count;
    size_t subscriber_bytes;
    struct class_file file;
    struct handover handover;
    struct stranded_round stranded;
    struct absences absences;
    class_read_watcher *read_watcher; /* may be NULL */
    struct timer tick;
    bool stopped;
};

static inline bool class_has_group_name(const struct subscription_class *class)
{
    return class->slot == 0;
}

static inline struct slice class_stored_as(const struct subscription_class *class)
{
    return slice_text(class->stored_as);
}

static inline struct broker *class_broker(const struct subscription_class *class)
{
    return class->group->table->broker;
}

/* Returns how long the pop may wait, at most one minute. */
static inline int64_t class_poll_ms(const struct pop_header *header)
{
    enum { POLL_MAX_MS = 60000 };
    if (header->poll_time < 0) return 0;
    return header->poll_time < POLL_MAX_MS ? header->poll_time : POLL_MAX_MS;
}

/* --- table.c: records --- */

/* Returns the group's record, or NULL. */
struct class_group *class_group_find(const struct classes *table, struct slice name);

/* Returns the group's record if the group is served by classes, else NULL. */
struct class_group *class_group_isolated(const struct classes *table, struct slice name);

/* Returns the group's record, which is created if there is none. */
struct class_group *class_group_ensure(struct classes *table, struct slice name);

/* Frees the group's record with all its classes. */
void class_group_free(struct class_group *group);

/* Returns how many classes of the group are not retired. */
size_t class_group_size(const struct class_group *group);

/* Returns the group's class if it has exactly one that is not retired, else NULL. */
struct subscription_class *class_group_only(const struct class_group *group);

/* Returns the class with this subscription id that is not retired, or NULL. */
struct subscription_class *class_by_id(const struct class_group *group, uint64_t id);

/* Returns the record, retired or not, with this token, or NULL. */
struct subscription_class *class_by_token(const struct class_group *group, uint64_t token);

/* Returns the record, retired or not, in this slot, or NULL. */
struct subscription_class *class_by_slot(const struct class_group *group, int32_t slot);

/* Returns the record, retired or not, with this storage name, or NULL. */
struct subscription_class *class_by_storage_name(const struct classes *table,
                                                 struct slice stored_as);

/* Adds a record with a copy of the set. The slot and the storage name are unused. */
struct subscription_class *class_add(struct class_group *group, const struct subscription_set *set,
                                     struct slice stored_as, int32_t slot);

/* Gives the class a copy of another set. */
void class_set_subscription(struct subscription_class *class, const struct subscription_set *set);

/* Moves the class to the group's own name and slot 0, which are unused. */
void class_take_group_name(struct subscription_class *class);

/* Adds a name to `hosts` or `lacking_peers`, in place of the one that was added longest ago if that
 * is full. Returns whether the name is new. */
bool class_names_add(struct map *names, struct slice name);

/* Removes the record from its group and frees it. */
void class_free(struct subscription_class *class);

/* Appends the storage name of the class with this token. */
void class_put_storage_name(struct slice group, uint64_t token, struct buf *out);

/* Returns the class with this storage name, or NULL. The group's own name is not looked up. */
struct subscription_class *class_by_own_name(const struct broker *b, struct slice stored_as);

/* Returns whether the name has the form that class_put_storage_name() produces. */
bool class_name_is_storage_name(struct slice name);

/* --- match.c: comparing subscriptions and messages --- */

/* Returns one matcher for each filter of the set, in a new arena. */
struct class_matcher *matchers_compile(const struct subscription_set *set, struct arena *out_arena);

/* Frees them and the arena. `matchers` may be NULL. */
void matchers_free(const struct subscription_set *set, struct class_matcher *matchers,
                   struct arena *arena);

/* Returns whether a message with these properties matches the filter. */
bool matcher_matches(const struct class_matcher *matcher, struct slice properties);

/* Returns whether it matches every message with this tag. SQL92 is never known to. */
bool matcher_takes_tag(const struct class_matcher *matcher, struct slice tag);

/* Returns whether the set subscribes to a message of the topic with these properties. */
bool matchers_match(const struct subscription_set *set, const struct class_matcher *matchers,
                    struct slice topic, struct slice properties);

/* Returns whether the filter `wide` matches every message that the matcher does. */
bool matcher_is_covered(const struct class_matcher *matcher, const struct class_filter *wide);

/* Returns whether `wide` subscribes to every message that the set subscribes to. */
bool matchers_are_covered(const struct subscription_set *set, const struct class_matcher *matchers,
                          const struct subscription_set *wide);

/* Builds class->matchers from class->set. */
void class_compile(struct subscription_class *class);

/* Frees class->matchers. */
void class_free_matchers(struct subscription_class *class);

/* Returns whether the class's offsets for the topic are in use. That holds for its topics, for
 * retry topics, and for any topic if the class declares no subscription. */
bool class_consumes(const struct subscription_class *class, struct slice topic);

/* Returns whether the class subscribes to a message of the topic with these properties. */
bool class_matches(const struct subscription_class *class, struct slice topic,
                   struct slice properties);

/* Returns class_matches(), or true for an inherited message of one of the class's topics. */
bool class_accepts(const struct subscription_class *class, struct slice topic,
                   struct slice properties);

/* Returns whether the class filters the topic by other tags than the message's. Clients and proxies
 * check the tags of popped messages again, so no pop can bring it, even if it is inherited. */
bool class_pop_discards(const struct subscription_class *class, struct slice topic,
                        struct slice properties);

/* Returns whether `wide` subscribes to every message that `narrow` subscribes to. */
bool class_covers(const struct subscription_set *wide, const struct subscription_class *narrow);

/* Does the same for one topic of `narrow`. */
bool class_covers_topic(const struct subscription_set *wide,
                        const struct subscription_class *narrow, struct slice topic);

/* Returns whether a message can match both. "*" and SQL92 overlap any filter of their topic. */
bool class_overlaps(const struct subscription_set *set, const struct subscription_class *class);

/* Returns whether `class` wants messages of the topic that `old` subscribes to, and that none of
 * the successors of `old` has taken over. */
bool class_inherits_topic(const struct subscription_class *class,
                          const struct subscription_class *old, struct slice topic);

/* Returns whether class_inherits_topic() holds for any topic. */
bool class_inherits(const struct subscription_class *class, const struct subscription_class *old);

/* --- class_offsets.c: offsets of whole classes --- */

/* Returns the number of queues that the topic is read or written with; 0 if it does not exist. */
int32_t class_queue_count(const struct broker *b, struct slice topic);

/* Returns how many messages of the topic and its retry topics are popped under the storage name and
 * not acknowledged. */
int64_t class_topic_in_flight(const struct broker *b, struct slice stored_as, struct slice topic,
                              bool ordered_only);

/* Deletes a pop retry topic with its messages and offsets. */
void class_delete_retry_topic(struct broker *b, struct slice topic);

/* Gives a new class its start offsets, where it has none. `pulls_retries`: it reads
 * %RETRY%group. */
void class_set_start_offsets(struct subscription_class *class, bool pulls_retries);

/* Commits offset 0 for each class in each queue where it has no offset and would start at 0 now.
 * The class then keeps that start, and shows its lag, when the queue has become cold. */
void class_group_pin_offsets(const struct class_group *group);

/* Returns whether a consumer without a committed offset is told to start the queue at 0. */
bool class_starts_at_zero(struct store *store, struct slice topic, int32_t queue_id);

/* Moves the group's own offsets to those of its slowest classes. */
void class_group_merge_offsets(struct class_group *group);

/* Replaces the group's own offsets by those of the class. */
void class_copy_offsets_to_group(const struct subscription_class *class);

/* Returns how many messages the class has popped and not acknowledged. */
int64_t class_in_flight(const struct subscription_class *class, bool ordered_only);

/* Deletes the pop state and pop retries of the class, and its offsets unless they are the group's.
 */
void class_delete_state(const struct subscription_class *class);

/* --- peer_start.c --- */

/* Asks the other brokers of a new class's topics whether it must start earlier. The next write of
 * the class file, and so the class's consumers, wait up to a second for the answers. */
void peer_start_begin(struct subscription_class *class);

/* Asks again if that has failed and the pause is over. */
void peer_start_continue(struct subscription_class *class);

/* --- peer_classes.c --- */

/* Asks the other brokers for the classes of a group with an heir, if the pause is over. */
void peer_classes_continue(struct class_group *group);

/* Keeps a class that has just been retired from being taken over from other brokers again. */
void peer_classes_note_end(const struct subscription_class *class);

/* --- listing.c --- */

/* Returns whether the cluster lists the class as dropped. */
bool class_listing_is_dropped(const struct class_group *group, uint64_t id);

/* Has the group's classes published after one has come or gone. Nothing waits for that. */
void class_listing_publish(const struct class_group *group);

/* Returns since when another broker group lists the class, or INT64_MAX. */
int64_t class_listing_since(const struct subscription_class *class);

/* Drops a class on all broker groups, and takes the call. Returns false, and does neither, unless
 * the cluster shares the group. */
bool class_listing_drop(struct broker *b, struct call *call, struct slice group, struct slice id);

/* --- arrivals.c --- */

/* Returns whether a message that was waiting at the first call may not be in its topic yet. */
bool arrivals_are_pending(struct subscription_class *class);

/* Returns an upper bound of the messages that wait now, or -1 if it is unknown. */
int64_t arrivals_at_most(const struct subscription_class *class);

/* Makes the next call the first one again. */
void arrivals_restart(struct subscription_class *class);

/* Returns whether the message was delayed or in a transaction, and so is older than its record. */
bool arrivals_has_waited(const struct message *m);

/* --- leaving.c --- */

/* Merges the classes of a group whose mode is no longer isolate, unless one is still needed. */
void class_group_leave(struct class_group *group);

/* --- drop_preview.c --- */

/* Takes the call, and answers with the group's classes and the counts for a drop of this one. */
void drop_preview_start(struct broker *b, struct call *call, struct slice group, uint64_t class_id);

/* --- report.c --- */

/* Returns the lag that tools show. It includes messages that the class's filter will skip. */
int64_t class_lag(const struct subscription_class *class);

/* Finds a class that an administrator may drop. Errors: NOT_FOUND, REFUSED. */
err_t class_find_droppable(struct broker *b, struct slice name, struct slice id,
                           struct subscription_class **out) MUST_CHECK;

/* --- known_clients.c --- */

/* Adds a client, and forgets the oldest one if the list is full. */
void known_clients_add(struct class_group *group, struct slice client_id, uint64_t class_id);

/* Records the member's class. Returns whether it has been in that class before, and in no other. */
bool known_clients_note(struct class_group *group, const struct member *member);

/* Returns whether a known client has had several subscriptions. */
bool known_clients_any_changed(const struct class_group *group);

/* Empties the list. */
void known_clients_done(struct class_group *group);

/* --- orphans.c: offsets without a class record --- */

/* Finds the orphans at the start, and deletes the cursors that no record needs. */
void orphans_find(struct classes *table);

/* Returns whether the storage name was an orphan, and makes it none. */
bool orphans_adopt(struct classes *table, struct slice stored_as);

/* Deletes the orphans of the group, with their pop retry topics. */
void orphans_delete(struct classes *table, struct slice group);

/* Deletes all orphans once subscriptionClassReservedMillis has passed since the start. */
void orphans_expire(struct classes *table);

/* --- lifecycle.c --- */

/* Returns the class for the set, which is created if need be. `from_id` is the class that the
 * consumer is in, or 0; `type` is CONSUME_NONE for a consumer without heartbeats.
 * Errors: REFUSED if the group has too many classes. */
err_t class_enter(struct classes *table, struct slice group, const struct subscription_set *set,
                  uint64_t from_id, enum consume_type type,
                  struct subscription_class **out) MUST_CHECK;

/* Gives a class of mode share another set, and start offsets in the topics that it gains. */
void class_change_subscription(struct subscription_class *class,
                               const struct subscription_set *set);

/* Adds the class to an isolated group, or logs that the group has too many. */
void class_create_gone(struct class_group *group, const struct missed_class *missed);

/* Records that the class has a consumer, until `until_ms` at least. */
void class_note_consumer(struct subscription_class *class, int64_t until_ms);

/* Returns whether `class` is a successor of `old`, or will be one when `old` is gone. */
bool class_will_succeed(const struct subscription_class *class,
                        const struct subscription_class *old);

/* Drops the class. Its record is removed once its retries are handed over. */
void class_retire(struct subscription_class *class, const char *reason);

/* Ends the group's classes, because its mode is not isolate any more or it is being deleted. */
void class_group_merge(struct class_group *group);

/* Schedules classes_tick() for no later than `delay_ms` from now. */
void classes_schedule(struct classes *table, int64_t delay_ms);

/* Marks classes as gone, expires and removes them, and starts the handover of retries. */
void classes_tick(void *table);

/* --- members.c: consumers with heartbeats --- */

/* The names of enum subscription_consistency, with NULL at the end. */
extern const char *const class_mode_names[];

/* Returns the mode that is set for the group, even if it has not left isolate yet. */
enum subscription_consistency class_configured_mode(const struct broker *b, struct slice name);

/* Counts the members of each class. A consumer has just moved from class `from_id` to `to`, unless
 * these are 0 and NULL. */
void class_group_recount(struct class_group *group, uint64_t from_id,
                         const struct subscription_class *to);

/* Puts all consumers of the group into classes, except those with this subscription id. */
void classes_place_consumers(struct classes *table, struct slice group, uint64_t except_id);

/* Takes all consumers of the group out of their classes. */
void classes_unplace_consumers(struct classes *table, struct slice group);

/* Returns whether a consumer with this set can stay in the class, which may be NULL. */
bool class_serves(const struct subscription_class *class, const struct subscription_set *set);

/* Builds the set of a member's subscriptions. Errors: INVALID. */
err_t class_member_subscription(const struct member *member,
                                struct subscription_set **out) MUST_CHECK;

/* Puts a member that declares no subscription into the class of such members. Errors: REFUSED. */
err_t class_place_unsubscribed(struct classes *table, struct member *member) MUST_CHECK;

/* --- subscribers.c: consumers without heartbeats --- */

/* Returns the group's map of client id -> struct subscriber, or NULL if it has none. */
struct map *subscribers_of(const struct classes *table, struct slice group);

/* Finds or registers the gRPC consumer that a proxy's pop names, and applies modes warn and reject
 * to it. *out is NULL if no more can be remembered.
 * Errors: SUBSCRIPTION_MISSING, ILLEGAL_OPERATION, INVALID. */
err_t subscriber_from_proxy(struct classes *table, const struct call *call,
                            const struct pop_header *header, struct subscriber **out) MUST_CHECK;

/* Applies mode reject to a pop of which only the filter is known. Errors: ILLEGAL_OPERATION. */
err_t subscriber_check_filter(struct classes *table, const struct call *call,
                              const struct pop_header *header) MUST_CHECK;

/* Compares a member's new subscription with the group's subscribers, and logs a difference.
 * Errors: REFUSED in mode reject. */
err_t subscribers_check_member(struct classes *table, const struct member *member,
                               const struct subscription_set *set) MUST_CHECK;

/* Forgets subscribers that have stopped popping and that no proxy lists. */
void subscribers_expire(struct classes *table);

/* Frees all subscribers. */
void subscribers_done(struct classes *table);

/* --- retries.c --- */

/* Makes the class the receiver of retries that still arrive with the token of a removed class. */
void class_add_predecessor(struct subscription_class *class, uint64_t token);

/* Passes that role from a class that is about to be removed to its successors. */
void class_pass_on_late_retries(const struct subscription_class *class);

/* --- heir.c --- */

/* Returns whether the group's gone classes have heirs. */
bool heir_is_enabled(const struct class_group *group);

/* Returns the class that would get a message of `from` with these properties now, or NULL. */
const struct subscription_class *heir_find(const struct subscription_class *from,
                                           struct slice topic, struct slice properties);

enum drop_effect { DROP_IS_HARMLESS, DROP_PASSES_ON, DROP_GIVES_UP };

/* Returns what the drop of t->from would do to a message that it has not read. */
enum drop_effect heir_effect_of_drop(const struct transfer *t, const struct message *m,
                                     struct slice origin);

/* Copies a batch of a gone class's messages to its heirs, if one is due. Its successors have got
 * theirs. Without an heir, it only moves the class past the messages that it no longer needs.
 * Returns whether the class's record is still needed. */
bool heir_continue(struct subscription_class *class);

/* Returns since when a gone class has had neither a consumer nor a message for an heir. */
int64_t class_unused_since_ms(const struct subscription_class *class);

/* --- resume.c --- */

/* Appends the name of the cursor that records where a gone class stopped. */
void resume_put_cursor_name(const struct subscription_class *class, struct buf *out);

/* Records the class's offset in the queue, unless one is recorded. */
void resume_note(const struct subscription_class *class, struct slice topic, int32_t queue_id);

/* Deletes the record of one queue, or of all. */
void resume_forget_queue(const struct subscription_class *class, struct slice topic,
                         int32_t queue_id);
void resume_forget(const struct subscription_class *class);

/* Chooses the offsets of a gone class whose consumers return. It still has its successors. */
void resume_class(const struct subscription_class *class);

/* --- handover.c --- */

enum batch_result { BATCH_AT_END, BATCH_HAS_MORE, BATCH_STOPPED, BATCH_COLD };

/* Has the tick run again when a cold read can succeed. No batch is in progress. */
enum batch_result handover_wait_for_disk(struct classes *table);

/* Begins to copy from this offset. No batch is in progress. */
enum batch_result handover_begin_batch(const struct transfer *t, int32_t queue_id, int64_t offset);

/* Appends the name under which offsets record how far the retries of `class` have been copied to
 * the successor with this token. With 0 it also records how far the class has inherited. */
void handover_put_cursor_name(const struct subscription_class *class, uint64_t successor,
                              struct buf *out);

/* Returns whether the topic has messages beyond the offsets of a storage name. */
bool handover_has_unread(const struct broker *b, struct slice group, struct slice topic);

/* Returns whether a name in the offset table is that of a cursor. */
bool handover_is_cursor_name(struct slice name);

/* Appends the name of a cursor that belongs to this storage name. */
void handover_put_cursor(struct slice stored_as, uint64_t token, struct buf *out);

/* Returns whether the class has retries that a successor has not been given yet, and starts to copy
 * some unless a batch is in progress. */
bool handover_continue(const struct subscription_class *class);

/* Lets a new class inherit the retries that are pending or in flight under the group's name. */
void handover_begin_inheritance(const struct subscription_class *class);

/* Copies inherited retries as handover_continue() does. Returns whether any can still come. */
bool handover_continue_inheritance(const struct subscription_class *class);

/* Ends the succession of the class by the one with this token, or by all if it is 0. */
void handover_forget(struct subscription_class *class, uint64_t successor);

/* --- stranded.c --- */

/* Begins to look for retries that their reader's consumers do not read, unless that is going on. */
void stranded_begin_round(struct broker *b);

/* The callback of the round's timer; `ctx` is the table. */
void stranded_continue(void *ctx);

/* Returns whether a message of the transfer's topic is a retry of its reader. */
bool stranded_is_owed(const struct transfer *t, const struct message *m);

/* Returns whether all messages of the queue have expired, but some can come back. A batch would
 * only pass them. */
bool stranded_is_hidden(struct broker *b, struct slice topic, int32_t queue_id);

/* --- class_file.c --- */

/* Reads the file into the table. Errors: IO, BODY. */
err_t class_file_open(struct classes *table) MUST_CHECK;

/* Schedules a write after a change of the group. */
void class_file_mark(struct class_group *group);

/* Does the same after a change that no consumer waits for. Returns the version that has it. */
uint64_t class_file_mark_table(struct classes *table);

/* Fails all waiters, and starts no more writes. */
void class_file_stop(struct classes *table);

/* Writes what is unsaved, blocking, provided that the offsets are on disk. */
err_t class_file_close(struct classes *table, bool offsets_saved) MUST_CHECK;

#endif
