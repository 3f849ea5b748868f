/* classes.h: subscription classes, and the consistency mode of each consumer group.
 *
 * In mode isolate, the consumers of a group that have the same subscription form a class, and each
 * class consumes like a group of its own. A class keeps its offsets, queue locks and pop state
 * under a *storage name*, which the rest of the broker uses in place of the group's name. One class
 * has the group's own name as its storage name. README.md has the rules and invariants.
 *
 * A returned slice is valid until the group's classes change; do not keep it beyond the current
 * request handler. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_CLASSES_H
#define SKYLARK_BROKER_CLASSES_H

#include "broker/state.h"
#include "codec/body/body_classes.h"

struct classes;

/* --- life --- */

/* --- the mode --- */

/* Returns the group's own mode, or else the broker's subscriptionConsistency; but isolate while it
 * has classes, also those of mode share. A slave has none, and returns warn for these two modes. */
enum subscription_consistency classes_mode(const struct broker *b, struct slice group);

/* Returns whether the group has mode isolate, or classes, on the master. */
bool classes_is_isolated(struct broker *b, struct slice group);

/* Returns whether the topic is %RETRY%group, and this is one of its classes that pops. Until that
 * has an offset there, the topic holds only the retries of other classes. */
bool classes_pops_beside(const struct broker *b, struct slice stored_as, struct slice topic);

/* Refuses a change of a group that asks for a mode which the group cannot have. Errors: INVALID. */
err_t classes_check_group(const struct broker *b, const struct group_config *wanted) MUST_CHECK;

/* Splits the group into classes, or merges them, after its mode may have changed. */
void classes_apply_mode(struct broker *b, struct slice group);

/* Calls classes_apply_mode() for every group that has consumers or classes. */
void classes_apply_modes(struct broker *b);

/* --- consumers --- */

/* Puts the member on this connection into its class, after members_consumer() has accepted its
 * heartbeat. On an error it is no member any more. Errors: REFUSED, INVALID. */
err_t classes_admit_member(struct broker *b, struct rpc_conn *conn, struct slice group) MUST_CHECK;

/* Call before the member on this connection leaves at its own request. */
void classes_note_unregister(struct broker *b, struct rpc_conn *conn, struct slice group);

/* Recounts the members of the group's classes after one has joined or left. */
void classes_members_changed(struct broker *b, struct slice group);

/* Forgets the gRPC consumers of the proxy on this connection that b->guests does not list. */
void classes_guests_changed(struct broker *b, const struct rpc_conn *conn);

/* Returns, as an error, how the subscriptions of the group's consumers differ. Returns NULL if they
 * are equal, or if the group has mode isolate. It is neither logged nor counted. */
err_t classes_disagreement(struct broker *b, struct slice group) MUST_CHECK;

/* Returns whether all classes of the group are on disk, or the attempt to write them has failed.
 * Until then a heartbeat is not answered and a pop takes nothing (invariant SC3). */
bool classes_are_saved(const struct broker *b, struct slice group);

/* Returns whether the start offsets of a new class of the group may still move back, because other
 * brokers are being asked. classes_when_saved() ends that wait. */
bool classes_await_peers(const struct broker *b, struct slice group);

/* Runs `waiter` when all changes so far are on disk, or with the error that prevented it. */
void classes_when_saved(struct broker *b, struct saver_waiter *waiter);
/* Returns a number that grows with each change of the class file. */
uint64_t classes_file_version(const struct broker *b);

/* --- requests of consumers --- */

/* Refuses a storage name that a client gives as a group's name (SC7). Errors: INVALID. */
err_t classes_check_name(const struct broker *b, struct slice group) MUST_CHECK;

/* Applies classes_check_name() to each header field that names a consumer group. */
err_t classes_check_header(const struct broker *b, const struct frame *frame) MUST_CHECK;

/* Describes the sender of a request. */
struct class_request {
    struct rpc_conn *conn;
    struct slice group;
    struct slice client_id;     /* empty unless the request names its client */
    struct class_filter filter; /* `expression` is empty unless the request carries one */
    int32_t queue_id;
    bool may_guess; /* Taking it for that of another class on its host skips no message. */
};

/* Returns the member that sent the request, or NULL. */
struct member *classes_find_member(struct broker *b, const struct class_request *request);

/* Returns the id of the class of the member that sent the request, or 0. */
uint64_t classes_sender_class(struct broker *b, const struct class_request *request);

/* Returns the storage name of the sender's class, or the group's name if it has no classes. `p` is
 * NULL if the group has several classes and the sender could be in more than one. */
struct slice classes_resolve(struct broker *b, const struct class_request *request);

/* Does the same for the commit of `offset`. The sender's host alone names a class only for offsets
 * that this class has reached. Once a consumer of the group has changed class, that also holds for
 * a sender without a heartbeat whose topic only one class reads. A consumer that has
 * just unregistered still has its class, for the offsets that this class has pulled. */
struct slice classes_resolve_commit(struct broker *b, const struct class_request *request,
                                    int64_t offset);

/* Returns the error for a request that classes_resolve() could not resolve. */
err_t classes_unknown_sender(struct slice group) MUST_CHECK;

/* A member that changed class still reads at the offsets of its former class. Returns the offset
 * at which it must continue if `offset` is past it, else -1 (invariant SC5). `is_pull`: the member
 * is about to read at `offset`; otherwise it wants to commit that offset. A push consumer's pull
 * also gives its class a start offset, if it has none in the queue. Once a consumer of the group
 * has changed class, pulls without a heartbeat are checked too. */
int64_t classes_rewind_offset(struct broker *b, const struct class_request *request, int64_t offset,
                              bool is_pull);

/* Returns whether the queue belongs to a static topic and is not the first segment of its logical
 * queue. Any offset there, even 0, says that the earlier segments are consumed (invariant SC9). */
bool classes_is_later_segment(const struct broker *b, struct slice topic, int32_t queue_id);

/* Resolves a pop or notification, and applies the group's mode to a sender without heartbeats.
 * Errors: ILLEGAL_OPERATION (mode reject, too many classes), SUBSCRIPTION_MISSING (the sender must
 * state its subscription), SUBSCRIPTION_OLD, INVALID. */
err_t classes_resolve_pop(struct broker *b, const struct call *call,
                          const struct pop_header *header, struct slice *out_stored_as) MUST_CHECK;

/* Returns whether a pop that has waited may still take messages. Its header has the storage name
 * in place of the group. */
bool classes_may_pop(const struct broker *b, const struct call *call, struct slice group,
                     const struct pop_header *header);

/* Far more than classes_pop_time() adds; for checks against overflow. */
enum { CLASS_POP_SLACK_MS = 60000 };

/* Returns the first pop time from `ms` on that identifies the class in receipt handles (SC4). */
int64_t classes_pop_time(const struct broker *b, struct slice stored_as, int64_t ms);

/* Returns false if classes_resolve_handle() would return the group's name for any pop time. */
bool classes_need_handle(const struct broker *b, struct slice group);

/* Returns the storage name under which the messages with this pop time were popped. */
struct slice classes_resolve_handle(const struct broker *b, struct slice group, int64_t pop_ms);

/* --- retries in %RETRY%group --- */

/* The message property that names the class which failed the message. */
#define CLASS_PROPERTY SLICE("__SUBSCRIPTION_CLASS")

/* Appends CLASS_PROPERTY to the properties of a retry, unless the group has just one class.
 * `properties` has RETRY_TOPIC already, and no CLASS_PROPERTY. */
void classes_mark_retry(struct broker *b, struct rpc_conn *conn, struct slice group,
                        struct buf *properties);

/* Appends CLASS_PROPERTY for the class with this storage name, if its group has had several. */
void classes_mark_owner(const struct broker *b, struct slice stored_as, struct buf *properties);

/* Returns the id by which other brokers know the class with this storage name. It is 0 if the group
 * was never split, or if other classes have taken over from this one. */
uint64_t classes_id_of(const struct broker *b, struct slice stored_as);

/* Returns the storage name of the group's class with this id; empty if there is none. */
struct slice classes_name_of(const struct broker *b, struct slice group, uint64_t id);

enum { RETRY_RECEIVERS_MAX = 32 };

struct retry_receiver {
    struct slice stored_as;
    uint64_t token; /* for CLASS_PROPERTY; 0: none */
    bool pops;
};

/* Finds the classes that get a dead letter of `topic` back: the class that failed it, or else its
 * successors, or else all that subscribe to it. Returns false if the group was never split. */
bool classes_find_receivers(const struct broker *b, struct slice group, struct slice topic,
                            struct slice properties,
                            struct retry_receiver out[static RETRY_RECEIVERS_MAX],
                            size_t *out_count);

struct subscription_class;

/* Returns the class if reads of `topic` must be filtered by classes_gets_retry(), else NULL. */
const struct subscription_class *classes_retry_reader(const struct broker *b,
                                                      struct slice stored_as, struct slice topic);

/* Returns whether the retry with these properties is for the class. */
bool classes_gets_retry(const struct subscription_class *class, struct slice properties);

/* --- the group as tools see it --- */

/* What names a class on all brokers. Each part is 0 if the class or its filter is not known. */
struct class_identity {
    uint64_t id;
    uint64_t filter; /* a hash of its filter for one topic */
};

struct class_identity classes_identify(const struct broker *b, struct slice stored_as,
                                       struct slice topic);

/* Returns whether this is the storage name of a class that no longer exists. */
bool classes_was_dropped(const struct broker *b, struct slice name);

/* Walks the storage names of the classes that consume the topic, or of all classes if `topic.p` is
 * NULL: `for (size_t at = 0; classes_next_name(b, group, topic, &at, &name);)`. If there are none,
 * it yields the group's name. */
bool classes_next_name(const struct broker *b, struct slice group, struct slice topic, size_t *at,
                       struct slice *out_stored_as);

/* Returns false for a gone class of mode share, while the group goes on without it. */
bool classes_adds_to_lag(const struct broker *b, struct slice stored_as);

/* Returns the storage name of the class that is furthest behind in the queue, or in the whole topic
 * if `queue_id` is -1. Tools show this class's progress as the group's. */
struct slice classes_slowest(const struct broker *b, struct slice group, struct slice topic,
                             int32_t queue_id);

/* For a walk over b->offsets: returns the group that the entry stands for. `p` is NULL for an entry
 * to be skipped, so that each topic and group appears once. */
struct slice classes_listed_group(const struct broker *b, const struct group_offsets *offsets);

/* Returns false for a class's offsets in a topic that only other classes still subscribe to. */
bool classes_use_offsets(const struct broker *b, const struct group_offsets *offsets);

/* Returns whether the offsets of this name track a backlog that other classes are being given. */
bool classes_is_handover(struct slice stored_as);

/* Returns whether a class of the group, with or without members, subscribes to the topic. */
bool classes_subscribe_to(const struct broker *b, struct slice group, struct slice topic);

/* Returns whether the group has gRPC consumers, and all are known to lack the topic. */
bool classes_is_unsubscribed(const struct broker *b, struct slice group, struct slice topic);

/* Returns false for a topic to which the group's online consumers no longer subscribe. */
bool classes_is_consumed(struct broker *b, struct slice group, struct slice topic);

/* Calls `each` for the subscribed topics of each class, and for %RETRY%group. Returns the number of
 * classes, which is 0 unless the group has classes. */
size_t classes_each_topic(const struct broker *b, struct slice group,
                          void (*each)(void *ctx, struct slice stored_as, struct slice topic),
                          void *ctx);

/* Describes the group's mode and classes. Texts and lists are put into the arena. */
void classes_report(struct broker *b, struct slice group, struct arena *arena,
                    struct class_list *out);

/* Returns whether the group is served by its classes here. */
bool classes_serve(const struct broker *b, struct slice group);

/* Walks the groups that have classes. */
bool classes_next_group(const struct broker *b, size_t *at, struct slice *out_group);

/* Notes that the connection is a tool's, whose offset updates apply to all classes. */
void classes_note_tool(struct broker *b, const struct rpc_conn *conn);

/* Returns whether classes_note_tool() was called for this connection. */
bool classes_is_tool(const struct broker *b, const struct rpc_conn *conn);

/* Removes the classes of a group that is being deleted. The group's own name keeps the offsets of
 * the slowest class. */
void classes_group_deleted(struct broker *b, struct slice group);

#endif
