/* Finds the class that a request of a consumer belongs to. */
#include "broker/classes/classes_state.h"
#include "broker/classes/share/share_state.h"
#include "broker/feature.h"

#include "codec/remoting/requests.h"
#include "meta/names.h"

#include <stdlib.h>

/* --- members --- */

static bool is_same_host(const struct addr *a, const struct addr *b)
{
    struct addr host = *a;
    host.port = b->port;
    return addr_eq(&host, b);
}

/* A client that uses the VIP channel sends its heartbeats over another connection. It can be told
 * apart only by its host. */
static struct member *find_by_host(struct member_group *members, const struct rpc_conn *conn)
{
    struct member *found = NULL;
    LIST_EACH(&members->members, node) {
        struct member *member = MEMBER_OF(node);
        if (!is_same_host(rpc_conn_remote(member->client->conn), rpc_conn_remote(conn))) continue;
        if (found && found->class_id != member->class_id) return NULL;
        found = member;
    }
    return found;
}

/* Returns whether the connection may belong to a client of another class whose main connection is
 * closed. No wait rules that out, because the client may be unable to reach the main port. */
static bool may_be_neighbor(struct broker *b, const struct class_request *request,
                            const struct member *found)
{
    const struct class_group *group = class_group_isolated(feature_classes(b), request->group);
    char host[ADDR_TEXT_MAX];
    addr_format_ip(rpc_conn_remote(request->conn), host);
    for (size_t i = 0; group && i < group->count; i++) {
        const struct subscription_class *class = group->classes[i];
        bool may_have_host =
            class->hosts.count == CLASS_NAMES_MAX || map_get(&class->hosts, slice_text(host));
        if (may_have_host && class->set->id != found->class_id) return true;
    }
    return false;
}

struct member *classes_find_member(struct broker *b, const struct class_request *request)
{
    struct members *all = &b->members;
    struct member *member = request->conn ? members_find(all, request->conn, request->group) : NULL;
    if (member) return member;
    if (request->client_id.n) {
        struct client *client = members_consumer_by_id(all, request->group, request->client_id);
        return client ? members_find(all, client->conn, request->group) : NULL;
    }
    if (!request->conn || rpc_conn_tag(request->conn) != PORT_FAST) return NULL;
    struct member_group *members = members_consumers(all, request->group);
    member = members ? find_by_host(members, request->conn) : NULL;
    return member && !request->may_guess && may_be_neighbor(b, request, member) ? NULL : member;
}

uint64_t classes_sender_class(struct broker *b, const struct class_request *request)
{
    if (!class_group_isolated(feature_classes(b), request->group)) return 0;
    const struct member *member = classes_find_member(b, request);
    return member ? member->class_id : 0;
}

/* --- senders that are known only by their request --- */

static bool could_have_sent(const struct subscription_class *class,
                            const struct class_filter *filter)
{
    if (class->retired) return false;
    if (!filter->topic.n || topic_name_is_retry(filter->topic)) return true;
    if (!filter->expression.n) return class_consumes(class, filter->topic);
    return subscription_set_has(class->set, filter) || variants_find_filter(class, filter);
}

/* Returns how many classes could have sent the request; *out is the last of them. */
static size_t find_candidates(const struct class_group *group, const struct class_filter *filter,
                              struct subscription_class **out)
{
    size_t count = 0;
    for (size_t i = 0; i < group->count; i++) {
        if (!could_have_sent(group->classes[i], filter)) continue;
        *out = group->classes[i];
        count++;
    }
    return count;
}

struct slice classes_resolve(struct broker *b, const struct class_request *request)
{
    struct class_group *group = class_group_isolated(feature_classes(b), request->group);
    if (!group || (!group->was_split && !group->unplaced)) return request->group;
    struct member *member = classes_find_member(b, request);
    if (member && member->model == MODEL_BROADCASTING) return request->group;
    if (member && !member->class_id && !topic_name_is_retry(request->filter.topic)) {
        err_drop(class_place_unsubscribed(feature_classes(b), member), "the refusal was logged");
    }
    struct subscription_class *class = member ? class_by_id(group, member->class_id) : NULL;
    if (!member && request->client_id.n) {
        /* Another broker asks for a gRPC consumer that pops a static topic. */
        const struct map *subscribers = subscribers_of(feature_classes(b), request->group);
        const struct subscriber *subscriber =
            subscribers ? map_get(subscribers, request->client_id) : NULL;
        if (subscriber) class = class_by_id(group, subscriber->class_id);
    }
    if (!class) class = class_group_only(group);
    if (class) return class_stored_as(class);
    size_t candidates = find_candidates(group, &request->filter, &class);
    if (candidates == 1) return class_stored_as(class);
    /* No class keeps offsets for the topic, so the group's own can do no harm. */
    if (!candidates && !classes_subscribe_to(b, request->group, request->filter.topic)) {
        return request->group;
    }
    return (struct slice){NULL, 0};
}

/* A consumer that changes its class and then reconnects has the offsets of its former filter. Until
 * its next heartbeat it cannot be told from the others, even if only one class reads the topic. */
static bool may_have_changed_class(struct broker *b, const struct class_request *request)
{
    const struct class_group *group = class_group_isolated(feature_classes(b), request->group);
    if (!group || !group->was_split || group->shares) return false;
    if (request->client_id.n || classes_is_tool(b, request->conn)) return false;
    return known_clients_any_changed(group) &&
           classes_subscribe_to(b, request->group, request->filter.topic);
}

/* The Java client sends its last commits one-way, and its request to unregister overtakes them.
 * A member that has changed class may still have offsets from its former filter (invariant SC5). */
void classes_note_unregister(struct broker *b, struct rpc_conn *conn, struct slice name)
{
    struct class_group *group = class_group_isolated(feature_classes(b), name);
    const struct member *member = group ? members_find(&b->members, conn, name) : NULL;
    if (!member) return;
    bool has_changed_class = member->offset_check == OFFSET_CHECK_COMMITTED;
    group->unregistered[group->unregistered_count++ % CLASS_UNREGISTERED_MAX] =
        (struct unregistered_consumer){rpc_conn_id(conn), has_changed_class ? 0 : member->class_id};
}

static const struct subscription_class *find_former_class(const struct class_group *group,
                                                          const struct rpc_conn *conn)
{
    size_t count = group->unregistered_count;
    for (size_t age = 1; age <= count && age <= CLASS_UNREGISTERED_MAX; age++) {
        const struct unregistered_consumer *consumer =
            &group->unregistered[(count - age) % CLASS_UNREGISTERED_MAX];
        if (consumer->conn_id == rpc_conn_id(conn)) return class_by_id(group, consumer->class_id);
    }
    return NULL;
}

static struct slice resolve_last_commit(struct broker *b, const struct class_request *request,
                                        int64_t offset)
{
    const struct class_group *group = class_group_isolated(feature_classes(b), request->group);
    const struct subscription_class *class = group ? find_former_class(group, request->conn) : NULL;
    if (!class || members_find(&b->members, request->conn, request->group))
        return (struct slice){NULL, 0};
    struct slice stored_as = class_stored_as(class);
    const struct queue_offsets *known =
        offsets_of_queue(b->offsets, request->filter.topic, stored_as, request->queue_id);
    return known && offset <= known->pulled ? stored_as : (struct slice){NULL, 0};
}

/* This also covers a neighbor that has never reached the main port. */
struct slice classes_resolve_commit(struct broker *b, const struct class_request *request,
                                    int64_t offset)
{
    struct slice stored_as = classes_resolve(b, request);
    if (!stored_as.p) return resolve_last_commit(b, request, offset);
    if (members_find(&b->members, request->conn, request->group)) return stored_as;
    const struct queue_offsets *known =
        offsets_of_queue(b->offsets, request->filter.topic, stored_as, request->queue_id);
    if (known && (offset <= known->pulled || offset <= known->committed)) return stored_as;
    if (may_have_changed_class(b, request)) return (struct slice){NULL, 0};
    if (rpc_conn_tag(request->conn) != PORT_FAST) return stored_as;
    struct class_request without_host = *request;
    without_host.conn = NULL;
    return classes_resolve(b, &without_host);
}

err_t classes_unknown_sender(struct slice group)
{
    return err_new(ERR_SUBSCRIPTION_MISSING,
                   "group \"%.*s\" has several subscription classes, and no heartbeat on this "
                   "connection has named one; the request works after the client's next heartbeat",
                   SLICE_ARG(group));
}

/* --- offsets of a member that has changed class --- */

static int64_t check_offset(const struct subscription_class *class, enum offset_check check,
                            const struct class_request *request, int64_t offset)
{
    struct broker *b = class_broker(class);
    struct slice topic = request->filter.topic;
    const struct queue_offsets *known =
        offsets_of_queue(b->offsets, topic, class_stored_as(class), request->queue_id);
    int64_t committed = known ? known->committed : -1;
    if (offset <= committed || offset <= 0) return -1;
    if (known && check == OFFSET_CHECK_PULLED && offset <= known->pulled) return -1;
    if (committed >= 0) return committed;
    return class_starts_at_zero(b->store, topic, request->queue_id) ? 0 : -1;
}

static int64_t find_rewind(struct subscription_class *class, struct member *member,
                           const struct class_request *request, int64_t offset, bool is_pull)
{
    struct broker *b = class_broker(class);
    struct slice topic = request->filter.topic;
    if (is_pull && !topic_name_is_retry(topic)) class->pops = false;
    if (member->offset_check == OFFSET_CHECK_NONE) return -1;
    struct buf *key = &b->scratch;
    buf_clear(key);
    buf_put_be32(key, (uint32_t)request->queue_id);
    buf_put_slice(key, topic);
    if (map_get(&member->checked_queues, buf_slice(key))) return -1;
    int64_t rewound = check_offset(class, member->offset_check, request, offset);
    if (rewound < 0 && is_pull) map_put(&member->checked_queues, buf_slice(key), member);
    return rewound;
}

/* Its pull is checked like that of a member that has just connected. A refusal would stop for good
 * a consumer whose heartbeats end at a Java proxy. */
static int64_t find_rewind_without_heartbeat(struct broker *b, const struct class_request *request,
                                             int64_t offset)
{
    if (!may_have_changed_class(b, request)) return -1;
    const struct subscription_class *class =
        class_by_storage_name(feature_classes(b), classes_resolve(b, request));
    return class ? check_offset(class, OFFSET_CHECK_PULLED, request, offset) : -1;
}

/* A push consumer commits its start offset only some seconds after its first pull. A class that is
 * created meanwhile, or after the consumer has died, must know that offset. */
static void note_start(const struct subscription_class *class, const struct class_request *request,
                       int64_t offset)
{
    struct broker *b = class_broker(class);
    struct slice topic = request->filter.topic, name = class_stored_as(class);
    int32_t id = request->queue_id;
    if (offsets_query(b->offsets, topic, name, id) >= 0) return;
    if (offset < 0 || offset > store_max_offset(b->store, topic, id)) return;
    if (classes_is_later_segment(b, topic, id)) return;
    if (offset && class_starts_at_zero(b->store, topic, id)) offset = 0;
    offsets_commit(b->offsets, SLICE("classes"), topic, name, id, offset);
}

int64_t classes_rewind_offset(struct broker *b, const struct class_request *request, int64_t offset,
                              bool is_pull)
{
    const struct class_group *group = class_group_isolated(feature_classes(b), request->group);
    struct member *member = group ? classes_find_member(b, request) : NULL;
    if (group && !member && is_pull) return find_rewind_without_heartbeat(b, request, offset);
    struct subscription_class *class = member ? class_by_id(group, member->class_id) : NULL;
    if (!class) return -1;
    int64_t rewound = group->was_split ? find_rewind(class, member, request, offset, is_pull) : -1;
    if (rewound < 0 && is_pull && member->type == CONSUME_PASSIVELY) {
        note_start(class, request, offset);
    }
    return rewound;
}

/* --- pops --- */

/* A pop without expression takes everything. A notification, or a pop that only registers its
 * group, leaves the expression open. */
static struct class_filter filter_of_pop(int32_t code, const struct pop_header *header)
{
    struct class_filter filter = {header->topic, header->exp_type, header->exp};
    if (!header->exp.n && code == REQUEST_POP_MESSAGE && header->max_msg_nums) {
        filter.type = SLICE("TAG");
        filter.expression = SLICE("*");
    }
    return filter;
}

/* A refusal must reach a gRPC client as its own fault, not as an internal error. */
static err_t as_pop_refusal(err_t e)
{
    if (err_code(e) != ERR_REFUSED) return e;
    err_t refusal = err_new(ERR_ILLEGAL_OPERATION, "%s", err_text(e));
    err_free(e);
    return refusal;
}

static err_t place_subscriber(struct classes *table, struct slice name,
                              struct subscriber *subscriber, struct subscription_class **out)
{
    const struct class_group *group = class_group_isolated(table, name);
    uint64_t from_id = subscriber->class_id;
    struct subscription_class *class = group ? class_by_id(group, from_id) : NULL;
    if (!class || !class_serves(class, subscriber->set)) {
        err_t e = class_enter(table, name, subscriber->set, from_id, CONSUME_NONE, &class);
        subscriber->class_id = e ? 0 : class->set->id;
        if (e) {
            classes_members_changed(table->broker, name);
            return e;
        }
        class_group_recount(class->group, from_id, class);
    }
    *out = class;
    return NULL;
}

/* *out stays NULL for a request without expression that fits no class. */
static err_t place_bare_pop(struct classes *table, const struct class_request *request,
                            const struct pop_header *header, struct subscription_class **out)
{
    const struct class_group *group = class_group_isolated(table, request->group);
    struct subscription_class *class = NULL;
    struct subscription_set *set = NULL;
    size_t candidates = group ? find_candidates(group, &request->filter, &class) : 0;
    if (!request->filter.expression.n) {
        struct slice slowest = classes_slowest(table->broker, request->group, header->topic, -1);
        *out = candidates ? class_by_storage_name(table, slowest) : NULL;
        return NULL;
    }
    if (candidates > 1) return classes_unknown_sender(request->group);
    if (!class || (group->shares && !variants_find_filter(class, &request->filter))) {
        class = NULL;
        err_t e = subscription_set_new(&request->filter, 1, &set);
        if (!e) e = class_enter(table, request->group, set, 0, CONSUME_NONE, &class);
        free(set);
        if (!class) return e;
    }
    class->departed = true;
    class_note_consumer(class, tasks_wall_ms(table->broker->tasks) + class_poll_ms(header));
    int64_t until_ms = tasks_mono_ms(table->broker->tasks) + class_poll_ms(header);
    struct variant *variant = variants_find_filter(class, &request->filter);
    if (variant && variant->seen_ms < until_ms) variant->seen_ms = until_ms;
    *out = class;
    return NULL;
}

/* Popping with another filter would skip messages of the class. */
static err_t check_filter(const struct subscription_class *class, const struct class_filter *filter)
{
    if (!filter->expression.n || could_have_sent(class, filter)) return NULL;
    /* The messages of the class's variants are copied for them, whatever this filter passes. */
    if (class->variant_count > 1) return NULL;
    return err_new(ERR_SUBSCRIPTION_OLD,
                   "the filter of this pop is not the one that the client last declared for topic "
                   "\"%.*s\"; the request works after the client's next heartbeat",
                   SLICE_ARG(filter->topic));
}

static err_t find_pop_class(struct broker *b, const struct class_request *request,
                            const struct pop_header *header, struct subscriber *subscriber,
                            struct subscription_class **out)
{
    const struct class_group *group = class_group_isolated(feature_classes(b), request->group);
    const struct member *member = group && !subscriber ? classes_find_member(b, request) : NULL;
    struct subscription_class *class = member ? class_by_id(group, member->class_id) : NULL;
    if (!subscriber && !class) return place_bare_pop(feature_classes(b), request, header, out);
    err_t e = subscriber ? place_subscriber(feature_classes(b), request->group, subscriber, &class)
                         : NULL;
    if (!e) e = check_filter(class, &request->filter);
    if (e && member) members_outdated(&b->members, member->client->conn, request->group);
    if (!e) *out = class;
    return e;
}

/* After a kill, the class file must still say that the class reads its pop retries. Otherwise a new
 * class would inherit them. */
static void note_pop(struct subscription_class *class)
{
    if (!class->pops && !class->popped) class_file_mark(class->group);
    class->pops = class->popped = true;
    class->lost_member = false;
}

err_t classes_resolve_pop(struct broker *b, const struct call *call,
                          const struct pop_header *header, struct slice *out_stored_as)
{
    struct class_request request = {
        .conn = call->conn,
        .group = header->consumer_group,
        .filter = filter_of_pop(call->code, header),
    };
    struct subscriber *subscriber = NULL;
    struct subscription_class *class = NULL;
    err_t e = NULL;
    /* A retry topic is no part of a subscription. */
    bool is_subscribed = !topic_name_is_retry(header->topic);
    if (header->client_id.n)
        e = subscriber_from_proxy(feature_classes(b), call, header, &subscriber);
    enum subscription_consistency mode = classes_mode(b, request.group);
    if (!e && mode == CONSISTENCY_ISOLATE && is_subscribed) {
        e = find_pop_class(b, &request, header, subscriber, &class);
    } else if (!e && mode == CONSISTENCY_REJECT && is_subscribed && !subscriber &&
               request.filter.expression.n && !classes_find_member(b, &request)) {
        e = subscriber_check_filter(feature_classes(b), call, header);
    }
    if (e) return as_pop_refusal(e);
    if (class) note_pop(class);
    *out_stored_as = class ? class_stored_as(class) : request.group;
    return NULL;
}

bool classes_may_pop(const struct broker *b, const struct call *call, struct slice group_name,
                     const struct pop_header *header)
{
    const struct class_group *group = class_group_isolated(feature_classes(b), group_name);
    struct class_filter filter = filter_of_pop(call->code, header);
    bool has_group_name = slice_eq(header->consumer_group, group_name);
    if (!group) return has_group_name;
    if (has_group_name && (!filter.expression.n || topic_name_is_retry(header->topic))) return true;
    const struct subscription_class *class =
        class_by_storage_name(feature_classes(b), header->consumer_group);
    return class && could_have_sent(class, &filter);
}

/* --- receipt handles --- */

int64_t classes_pop_time(const struct broker *b, struct slice stored_as, int64_t ms)
{
    if (!b->storage_names.stored.count) return ms;
    const struct subscription_class *class = class_by_own_name(b, stored_as);
    if (!class) {
        const struct class_group *group = class_group_find(feature_classes(b), stored_as);
        if (!group || group->count == (class_by_slot(group, 0) ? 1 : 0)) return ms;
    } else if (ms <= class->slot_since_ms) {
        ms = class->slot_since_ms + 1;
    }
    int64_t slot = class ? class->slot : 0;
    return ms + (slot - ms % CLASS_SLOTS + CLASS_SLOTS) % CLASS_SLOTS;
}

bool classes_need_handle(const struct broker *b, struct slice group)
{
    return b->storage_names.stored.count && class_group_find(feature_classes(b), group);
}

struct slice classes_resolve_handle(const struct broker *b, struct slice name, int64_t pop_ms)
{
    if (!b->storage_names.stored.count) return name;
    const struct class_group *group = class_group_find(feature_classes(b), name);
    const struct subscription_class *class =
        group ? class_by_slot(group, (int32_t)(pop_ms % CLASS_SLOTS)) : NULL;
    return class && pop_ms > class->slot_since_ms ? class_stored_as(class) : name;
}
