/* Consumers that pop without sending heartbeats to this broker: the gRPC clients of proxies, and,
 * in mode reject, the senders of bare pops. Applies the modes warn and reject to them. */
#include "broker/classes/classes_state.h"
#include "base/memory_budget.h"
#include "broker/classes/share/share_state.h"
#include "broker/feature.h"

#include "base/log.h"

#include <stdlib.h>

enum {
    SUBSCRIBERS_MAX = 200000,
    SUBSCRIBER_BYTES_MAX = 64 << 20, /* of all client ids and subscriptions */
    COMPARED_MAX = 1024,             /* subscribers that one newcomer is compared with */
    UNLISTED_LIFE_MS = 60000,
};

/* --- the table --- */

struct map *subscribers_of(const struct classes *table, struct slice group)
{
    return table->subscribers.count ? map_get(&table->subscribers, group) : NULL;
}

static struct subscriber *find(const struct classes *table, struct slice group, struct slice key)
{
    const struct map *subscribers = subscribers_of(table, group);
    return subscribers ? map_get(subscribers, key) : NULL;
}

/* The client id counts twice, because it is also the key. */
static size_t bytes_of(struct slice client_id, const struct subscription_set *set)
{
    return 2 * client_id.n + set->text.n + set->count * sizeof *set->filters;
}

/* Takes the set. Returns NULL if the table is full. */
static struct subscriber *add(struct classes *table, struct slice group, struct slice key,
                              struct slice client_id, struct subscription_set *set)
{
    if (table->subscriber_count >= SUBSCRIBERS_MAX ||
        table->subscriber_bytes + bytes_of(client_id, set) >
            memory_budget_cap(SUBSCRIBER_BYTES_MAX, 16)) {
        free(set);
        return NULL;
    }
    struct map *subscribers = subscribers_of(table, group);
    if (!subscribers) {
        subscribers = must_zero(sizeof *subscribers);
        map_put(&table->subscribers, group, subscribers);
    }
    struct subscriber *subscriber = must_zero(sizeof *subscriber);
    subscriber->client_id = must_dup(client_id);
    subscriber->set = set;
    map_put(subscribers, key, subscriber);
    table->subscriber_bytes += bytes_of(slice_text(subscriber->client_id), set);
    table->subscriber_count++;
    classes_schedule(table, UNLISTED_LIFE_MS);
    return subscriber;
}

typedef bool subscriber_test(const struct classes *table, struct slice group,
                             const struct subscriber *subscriber, const void *ctx);

static void remove_where(struct classes *table, subscriber_test *has_left, const void *ctx)
{
    struct map_entry *group, *entry;
    for (size_t at = 0; (group = map_next(&table->subscribers, &at));) {
        struct map *subscribers = group->value;
        size_t before = subscribers->count;
        for (size_t k = 0; (entry = map_next(subscribers, &k));) {
            struct subscriber *subscriber = entry->value;
            if (has_left && !has_left(table, group->key, subscriber, ctx)) continue;
            map_remove(subscribers, entry->key);
            table->subscriber_count--;
            table->subscriber_bytes -= bytes_of(slice_text(subscriber->client_id), subscriber->set);
            free(subscriber->client_id);
            free(subscriber->set);
            free(subscriber);
        }
        if (subscribers->count < before) classes_members_changed(table->broker, group->key);
        if (subscribers->count) continue;
        map_remove(&table->subscribers, group->key);
        map_done(subscribers);
        free(subscribers);
    }
}

static bool is_same(const struct classes *table, struct slice group,
                    const struct subscriber *subscriber, const void *other)
{
    (void)table;
    (void)group;
    return subscriber == other;
}

/* Takes the set. If it does not fit, the subscriber is removed and NULL is returned. */
static struct subscriber *change_set(struct classes *table, struct subscriber *subscriber,
                                     struct subscription_set *set)
{
    struct slice id = slice_text(subscriber->client_id);
    size_t bytes = table->subscriber_bytes - bytes_of(id, subscriber->set) + bytes_of(id, set);
    if (bytes > memory_budget_cap(SUBSCRIBER_BYTES_MAX, 16)) {
        free(set);
        remove_where(table, is_same, subscriber);
        return NULL;
    }
    table->subscriber_bytes = bytes;
    free(subscriber->set);
    subscriber->set = set;
    subscriber->partial = false;
    return subscriber;
}

static bool is_listed(const struct classes *table, struct slice group,
                      const struct subscriber *subscriber)
{
    return guests_find(&table->broker->guests, group, slice_text(subscriber->client_id));
}

/* A client that has changed to topics of other brokers sends no pop that would say so. */
static bool is_listed_unchanged(const struct classes *table, struct slice group,
                                const struct subscriber *subscriber)
{
    const struct guest *guest =
        guests_find(&table->broker->guests, group, slice_text(subscriber->client_id));
    if (!guest) return false;
    struct slice id = guest->row.subscription_id;
    return !id.n || subscription_id_parse(id) == subscriber->set->id;
}

static bool has_expired(const struct classes *table, struct slice group,
                        const struct subscriber *subscriber, const void *ctx)
{
    (void)ctx;
    return subscriber->expires_ms <= tasks_mono_ms(table->broker->tasks) &&
           !is_listed_unchanged(table, group, subscriber);
}

static bool has_left_proxy(const struct classes *table, struct slice group,
                           const struct subscriber *subscriber, const void *conn)
{
    if (subscriber->conn != conn) return false;
    return !rpc_conn_open(conn) || (!subscriber->partial && !is_listed(table, group, subscriber));
}

void subscribers_expire(struct classes *table)
{
    remove_where(table, has_expired, NULL);
}

void classes_guests_changed(struct broker *b, const struct rpc_conn *conn)
{
    /* Few connections have subscribers; for the others a close must not walk the table. */
    uint64_t id = rpc_conn_id(conn);
    struct slice key = slice_of(&id, sizeof id);
    if (!feature_classes(b) || !map_get(&feature_classes(b)->subscriber_conns, key)) return;
    remove_where(feature_classes(b), has_left_proxy, conn);
    if (!rpc_conn_open(conn)) map_remove(&feature_classes(b)->subscriber_conns, key);
}

void subscribers_done(struct classes *table)
{
    remove_where(table, NULL, NULL);
    map_done(&table->subscribers);
    map_done(&table->subscriber_conns);
}

static void note_pop(struct classes *table, struct subscriber *subscriber,
                     const struct rpc_conn *conn, int64_t life_ms)
{
    uint64_t id = rpc_conn_id(conn);
    subscriber->expires_ms = tasks_mono_ms(table->broker->tasks) + life_ms;
    if (subscriber->conn == conn) return;
    subscriber->conn = conn;
    map_put(&table->subscriber_conns, slice_of(&id, sizeof id), table);
}

/* --- comparing --- */

/* One side of a comparison. */
struct party {
    const char *client_id;
    const struct subscription_set *set;
    bool partial;
};

/* Returns the first topic on which they are known to differ; its `p` is NULL if there is none. */
static struct slice find_difference(const struct party *a, const struct party *b)
{
    struct slice none = {NULL, 0};
    if (a->set->id == b->set->id || !a->set->count || !b->set->count) return none;
    if (!a->partial && !b->partial) return subscription_set_difference(a->set, b->set);
    const struct party *other = a->partial ? b : a;
    const struct class_filter *filter = &(a->partial ? a : b)->set->filters[0];
    if (other->partial && !subscription_set_find(other->set, filter->topic)) return none;
    return subscription_set_has(other->set, filter) ? none : filter->topic;
}

static struct class_filter filter_of(const struct party *party, struct slice topic)
{
    const struct class_filter *filter = subscription_set_find(party->set, topic);
    return filter ? *filter : (struct class_filter){topic, SLICE("(none)"), SLICE("(none)")};
}

struct comparison {
    struct classes *table;
    struct slice group;
    struct party newcomer;
    bool quiet;    /* the difference has been logged and counted before */
    bool with_all; /* COMPARED_MAX does not apply */
    enum err_code code;
};

static err_t compare(const struct comparison *c, const struct party *other)
{
    struct broker *b = c->table->broker;
    struct slice topic = find_difference(&c->newcomer, other);
    if (!topic.p) return NULL;
    struct class_filter ours = filter_of(&c->newcomer, topic), theirs = filter_of(other, topic);
    if (!c->quiet) {
        char advice[MEMBERS_ADVICE_MAX];
        b->members.disagreements++;
        LOG_LIMITED(
            members_difference_level(&b->members, c->group),
            "subscription.inconsistent group=\"%.*s\" topic=\"%.*s\" client=\"%s\" "
            "expression=\"%.*s\" other_client=\"%s\" other_expression=\"%.*s\" type=\"%.*s\" "
            "other_type=\"%.*s\" text=\"%s\"",
            SLICE_ARG(c->group), SLICE_ARG(topic), c->newcomer.client_id,
            SLICE_ARG(ours.expression), other->client_id, SLICE_ARG(theirs.expression),
            SLICE_ARG(ours.type), SLICE_ARG(theirs.type),
            members_advice(&b->members, c->group, advice));
    }
    return err_new(c->code,
                   "inconsistent subscriptions in consumer group \"%.*s\": topic \"%.*s\", client "
                   "\"%s\" asks for \"%.*s\", client \"%s\" for \"%.*s\"; use the same "
                   "subscriptions in the whole group",
                   SLICE_ARG(c->group), SLICE_ARG(topic), c->newcomer.client_id,
                   SLICE_ARG(ours.expression), other->client_id, SLICE_ARG(theirs.expression));
}

static err_t compare_with_subscribers(const struct comparison *c)
{
    const struct map *subscribers = subscribers_of(c->table, c->group);
    const struct map_entry *entry;
    size_t compared = 0;
    err_t e = NULL;
    for (size_t at = 0; !e && subscribers && (entry = map_next(subscribers, &at));) {
        const struct subscriber *other = entry->value;
        if (other->refused || (other->partial && has_expired(c->table, c->group, other, NULL))) {
            continue;
        }
        if (!c->with_all && ++compared > COMPARED_MAX) break;
        e = compare(c, &(struct party){other->client_id, other->set, other->partial});
    }
    return e;
}

/* One member stands for all: their differences among each other are found by their heartbeats. */
static err_t compare_with_members(const struct comparison *c)
{
    struct member_group *members = members_consumers(&c->table->broker->members, c->group);
    if (!members) return NULL;
    LIST_EACH(&members->members, node) {
        struct subscription_set *set = NULL;
        err_drop(class_member_subscription(MEMBER_OF(node), &set), "another member is compared");
        bool has_topics = set && set->count;
        struct party member = {MEMBER_OF(node)->client->id, set, false};
        err_t e = has_topics ? compare(c, &member) : NULL;
        free(set);
        if (has_topics) return e;
    }
    return NULL;
}

static err_t unless_tolerated(const struct comparison *c, err_t e)
{
    if (!e || classes_mode(c->table->broker, c->group) == CONSISTENCY_REJECT) return e;
    err_drop(e, "it was logged, and the group's mode accepts it");
    return NULL;
}

err_t subscribers_check_member(struct classes *table, const struct member *member,
                               const struct subscription_set *set)
{
    struct comparison c = {
        .table = table,
        .group = slice_text(member->group->name),
        .newcomer = {member->client->id, set, false},
        .code = ERR_REFUSED,
    };
    return unless_tolerated(&c, compare_with_subscribers(&c));
}

err_t classes_disagreement(struct broker *b, struct slice group)
{
    if (classes_mode(b, group) == CONSISTENCY_ISOLATE && !share_is_active(b, group)) return NULL;
    struct member_group *members = members_consumers(&b->members, group);
    err_t difference = members ? members_disagreement(members) : NULL;
    if (difference) return difference;
    const struct map *subscribers = subscribers_of(feature_classes(b), group);
    const struct map_entry *entry;
    for (size_t at = 0; subscribers && (entry = map_next(subscribers, &at));) {
        const struct subscriber *first = entry->value;
        if (first->partial) continue;
        struct comparison c = {
            .table = feature_classes(b),
            .group = group,
            .newcomer = {first->client_id, first->set, false},
            .quiet = true,
            .with_all = true,
            .code = ERR_REFUSED,
        };
        err_t e = compare_with_subscribers(&c);
        return e ? e : compare_with_members(&c);
    }
    return NULL;
}

static err_t check_subscriber(struct classes *table, struct slice group,
                              struct subscriber *subscriber, bool is_new)
{
    struct comparison c = {
        .table = table,
        .group = group,
        .newcomer = {subscriber->client_id, subscriber->set, subscriber->partial},
        .quiet = !is_new,
        .code = ERR_ILLEGAL_OPERATION,
    };
    err_t e = compare_with_subscribers(&c);
    e = unless_tolerated(&c, e ? e : compare_with_members(&c));
    subscriber->refused = e;
    if (e && is_new) {
        log_warn("member.refused group=\"%.*s\" client=\"%s\" text=\"its subscription differs from "
                 "that of the group's other consumers, and the group's mode is reject\"",
                 SLICE_ARG(group), subscriber->client_id);
    }
    return e;
}

/* --- pops --- */

static err_t read_subscription(const struct pop_header *header, struct subscription_set **out)
{
    if (!header->subscription.n) {
        return err_new(ERR_SUBSCRIPTION_MISSING,
                       "the broker does not know the subscription of client \"%.*s\" yet",
                       SLICE_ARG(header->client_id));
    }
    err_t e = members_check_name("client id", header->client_id);
    return e ? e : subscription_set_parse(header->subscription, out);
}

static bool accepts_any(const struct broker *b, struct slice group)
{
    enum subscription_consistency mode = classes_mode(b, group);
    return mode == CONSISTENCY_WARN || mode == CONSISTENCY_SHARE || share_is_active(b, group);
}

err_t subscriber_from_proxy(struct classes *table, const struct call *call,
                            const struct pop_header *header, struct subscriber **out)
{
    struct slice group = header->consumer_group;
    struct subscriber *subscriber = find(table, group, header->client_id);
    bool is_new = !subscriber || subscriber->partial ||
                  subscriber->set->id != subscription_id_parse(header->subscription_id);
    if (is_new) {
        struct subscription_set *set = NULL;
        err_t e = read_subscription(header, &set);
        *out = NULL;
        if (err_code(e) == ERR_INVALID && accepts_any(table->broker, group)) {
            err_drop(e, "the client is not compared, and the group's mode accepts it");
            return NULL;
        }
        if (!set) return e;
        subscriber = subscriber ? change_set(table, subscriber, set)
                                : add(table, group, header->client_id, header->client_id, set);
        if (!subscriber) return NULL;
    }
    note_pop(table, subscriber, call->conn, UNLISTED_LIFE_MS);
    bool must_check = is_new || subscriber->refused;
    err_t e = must_check ? check_subscriber(table, group, subscriber, is_new) : NULL;
    if (is_new && subscribers_of(table, group)->count == 1) share_begin_if_listed(table, group);
    if (is_new) share_begin_if_different(table, group, subscriber->set->id);
    if (!e) *out = subscriber;
    return e;
}

/* A proxy of Apache RocketMQ sends the pops of all its clients over one connection, so each filter
 * on a connection counts as a consumer of its own. */
err_t subscriber_check_filter(struct classes *table, const struct call *call,
                              const struct pop_header *header)
{
    struct class_filter filter = {header->topic, header->exp_type, header->exp};
    struct slice group = header->consumer_group;
    struct subscription_set *set = NULL;
    char address[ADDR_TEXT_MAX];
    if (!filter.expression.n) filter.type = SLICE("TAG");
    err_t e = subscription_set_new(&filter, 1, &set);
    if (e) return e;
    const uint64_t ids[] = {rpc_conn_id(call->conn), set->id};
    struct subscriber *subscriber = find(table, group, slice_of(ids, sizeof ids));
    bool is_new = !subscriber;
    if (is_new) {
        addr_format(rpc_conn_remote(call->conn), address);
        subscriber = add(table, group, slice_of(ids, sizeof ids), slice_text(address), set);
    } else {
        free(set);
    }
    if (!subscriber) return NULL;
    bool must_check = is_new || subscriber->refused || has_expired(table, group, subscriber, NULL);
    subscriber->partial = true;
    note_pop(table, subscriber, call->conn,
             class_poll_ms(header) + table->broker->cfg->broker.class_grace_ms);
    return must_check ? check_subscriber(table, group, subscriber, is_new) : NULL;
}
