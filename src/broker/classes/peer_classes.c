/* The brokers ask each other for the classes of a group with an heir, create the gone ones, and
 * keep each for as long as another broker needs it (SC14; peer_rule.c has the reasons).
 *
 * A class is created with the age that it has on the other broker. If neither etcd nor a name
 * server knows the broker groups that are down, the class file has the names of those that lacked
 * it.
 */
#include "broker/classes/classes_state.h"

#include "base/log.h"
#include "broker/classes/peer_rule.h"
#include "broker/cluster_client.h"
#include "broker/definitions/definitions.h"
#include "broker/replicated/replicated.h"
#include "broker/topic_peers.h"
#include "codec/remoting/requests.h"

#include <assert.h>
#include <stdlib.h>

enum { PAUSE_MS = 10000 };

struct survey {
    struct classes *table;
    char *group;
    int64_t began_ms;
    size_t pending;
    struct missed_class missed[CLASS_SLOTS];
    size_t missed_count;
    struct map peers;  /* broker name -> struct surveyed_peer */
    bool needs_routes; /* Some peer's verdict is PEER_CHECK_ROUTES. */
};

struct surveyed_peer {
    struct survey *survey;
    struct peer_facts facts;
    char name[];
};

static struct class_group *find_group(const struct survey *survey)
{
    if (survey->table->broker->stopping) return NULL;
    return class_group_isolated(survey->table, slice_text(survey->group));
}

/* --- classes that must not come back --- */

void peer_classes_note_end(const struct subscription_class *class)
{
    struct class_group *group = class->group;
    group->ended[group->ended_count++ % CLASS_SLOTS] =
        (struct ended_class){class->set->id, class->retired_ms};
}

static bool has_ended(const struct class_group *group, const struct missed_class *missed)
{
    for (size_t i = 0; i < CLASS_SLOTS; i++) {
        const struct ended_class *ended = &group->ended[i];
        if (ended->id == missed->set->id && ended->at_ms >= missed->created_ms) return true;
    }
    return class_listing_is_dropped(group, missed->set->id);
}

/* --- answers --- */

/* The time until the class expires counts from `needed_ms` at the earliest. */
static void keep_class(const struct survey *survey, struct subscription_class *class,
                       int64_t needed_ms)
{
    assert(needed_ms <= survey->began_ms); /* Else brokers could keep it for each other for ever. */
    if (needed_ms > class->needed_ms) class->needed_ms = needed_ms;
}

static void keep_listed(const struct survey *survey, struct subscription_class *class,
                        const struct class_report *report)
{
    int64_t reserved_ms = class_broker(class)->cfg->broker.class_reserved_ms;
    int64_t age_ms =
        report->expires_in_ms < 0 ? report->empty_ms : reserved_ms - report->expires_in_ms;
    keep_class(survey, class, peer_rule_time_before(survey->began_ms, age_ms));
}

static void keep_for_peer(struct survey *survey, const struct class_group *group,
                          const struct peer_facts *facts)
{
    enum peer_verdict verdict = peer_rule_decide(facts);
    survey->needs_routes |= verdict == PEER_CHECK_ROUTES;
    for (size_t i = 0; verdict == PEER_NEEDS_ALL && i < group->count; i++)
        keep_class(survey, group->classes[i], survey->began_ms);
}

static bool has_living_class(const struct class_group *group)
{
    for (size_t i = 0; i < group->count; i++) {
        if (!group->classes[i]->gone) return true;
    }
    return false;
}

static err_t note_missed(struct survey *survey, const struct class_report *report)
{
    struct missed_class missed = {
        .created_ms = peer_rule_time_before(survey->began_ms, report->age_ms),
        .seen_ms = peer_rule_time_before(survey->began_ms, report->empty_ms),
    };
    for (size_t i = 0; i < survey->missed_count; i++) {
        struct missed_class *known = &survey->missed[i];
        if (known->set->id != subscription_id_parse(report->id)) continue;
        if (missed.created_ms < known->created_ms) known->created_ms = missed.created_ms;
        return NULL;
    }
    if (survey->missed_count == CLASS_SLOTS) return NULL;
    err_t e = subscription_set_new(report->filters.items, report->filters.count, &missed.set);
    if (!e) survey->missed[survey->missed_count++] = missed;
    return e;
}

static bool is_wanted(const struct class_group *group, const struct missed_class *missed)
{
    if (class_by_id(group, missed->set->id) || has_ended(group, missed)) return false;
    for (size_t i = 0; i < missed->set->count; i++) {
        if (class_queue_count(group->table->broker, missed->set->filters[i].topic)) return true;
    }
    return false;
}

static bool lists_class(const struct class_list *list, const struct subscription_class *class)
{
    for (size_t i = 0; i < list->classes.count; i++) {
        if (subscription_id_parse(list->classes.items[i].id) == class->set->id) return true;
    }
    return false;
}

static bool lacks_gone_class(const struct class_group *group, const struct class_list *list)
{
    for (size_t i = 0; i < group->count; i++) {
        const struct subscription_class *class = group->classes[i];
        if (class->gone && !class->retired && !lists_class(list, class)) return true;
    }
    return false;
}

/* Java name servers forget a broker group that is down. Without etcd, each class must remember it.
 */
static bool must_remember_peers(const struct broker *b)
{
    bool has_etcd = definitions_are_managed(b) && replicated_is_on(b);
    return !has_etcd && !broker_name_servers(b)->know_absent_groups;
}

/* `list` is NULL for a broker that has no classes at all. */
static void note_lacking(struct class_group *group, struct slice peer,
                         const struct class_list *list)
{
    bool remembers = list && must_remember_peers(group->table->broker);
    for (size_t i = 0; i < group->count; i++) {
        struct subscription_class *class = group->classes[i];
        bool has_changed = remembers && !class->retired && !lists_class(list, class)
                               ? class_names_add(&class->lacking_peers, peer)
                               : map_remove(&class->lacking_peers, peer) != NULL;
        if (has_changed) class_file_mark(group);
    }
}

/* A peer that the name servers have forgotten counts as down, for the classes that it lacked. */
static void keep_for_unlisted(const struct survey *survey, struct subscription_class *class)
{
    char id[SUBSCRIPTION_ID_TEXT];
    const struct map_entry *entry;
    if (!class->gone || class->retired) return;
    for (size_t at = 0; (entry = map_next(&class->lacking_peers, &at));) {
        if (map_get(&survey->peers, entry->key)) continue;
        keep_class(survey, class, survey->began_ms);
        if (class->has_logged_peer) return;
        class->has_logged_peer = true;
        subscription_id_format(class->set->id, id);
        log_warn(
            "class.awaits_broker group=\"%s\" class=%s broker=\"%.*s\" text=\"the class does not "
            "expire until that broker is back; if it is gone for good, run 'group drop-class'\"",
            survey->group, id, SLICE_ARG(entry->key));
    }
}

static void on_topic_peer(void *ctx, struct slice broker_name)
{
    struct survey *survey = ctx;
    struct surveyed_peer *peer = map_get(&survey->peers, broker_name);
    const struct class_group *group = find_group(survey);
    if (!group || !peer) return;
    peer->facts.has_topic = true;
    keep_for_peer(survey, group, &peer->facts);
}

static void finish_step(void *ctx, bool has_succeeded);

static void check_routes(struct survey *survey, const struct class_group *group)
{
    struct topic_peers_visitor visitor = {on_topic_peer, finish_step, survey};
    survey->needs_routes = false;
    for (size_t i = 0; i < group->count; i++) {
        const struct subscription_class *class = group->classes[i];
        if (!class->gone || class->retired) continue;
        survey->pending += class->set->count;
        for (size_t k = 0; k < class->set->count; k++)
            topic_peers_visit(survey->table->broker, class->set->filters[k].topic, visitor);
    }
}

static void finish_step(void *ctx, bool has_succeeded)
{
    struct survey *survey = ctx;
    struct class_group *group = find_group(survey);
    if (group && !has_succeeded)
        keep_for_peer(survey, group, &(struct peer_facts){.has_failed = true});
    if (group && survey->pending == 1 && survey->needs_routes) check_routes(survey, group);
    if (--survey->pending) return;
    for (size_t i = 0; group && i < group->count; i++)
        keep_for_unlisted(survey, group->classes[i]);
    for (size_t i = 0; i < survey->missed_count; i++) {
        const struct missed_class *missed = &survey->missed[i];
        if (group && is_wanted(group, missed)) class_create_gone(group, missed);
        free(missed->set);
    }
    map_done_with(&survey->peers, free);
    free(survey->group);
    free(survey);
}

static void on_classes(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct surveyed_peer *peer = ctx;
    struct survey *survey = peer->survey;
    struct class_group *group = find_group(survey);
    struct arena arena = ARENA_EMPTY;
    struct class_list list = {0};
    if (!e && reply->frame->code == RESPONSE_SUCCESS)
        e = bean_decode(&class_list_bean, reply->frame->body, &arena, "classes", &list);
    for (size_t i = 0; !e && group && i < list.classes.count; i++) {
        const struct class_report *report = &list.classes.items[i];
        struct subscription_class *class = class_by_id(group, subscription_id_parse(report->id));
        if (class) keep_listed(survey, class, report);
        if (!class && report->gone) e = note_missed(survey, report);
    }
    if (group) {
        peer->facts = (struct peer_facts){
            .has_failed = e,
            .lacks_feature = !e && reply->frame->code == RESPONSE_REQUEST_CODE_NOT_SUPPORTED,
            .class_count = (int64_t)list.classes.count,
            .class_limit = list.limit,
            .lacks_gone_class = lacks_gone_class(group, &list),
            .own_count = (int64_t)class_group_size(group),
            .has_living_class = has_living_class(group),
        };
        keep_for_peer(survey, group, &peer->facts);
        note_lacking(group, slice_text(peer->name), peer->facts.lacks_feature ? NULL : &list);
    }
    arena_done(&arena);
    finish_step(survey, true);
    err_drop(e, "the next survey asks the broker again");
}

/* --- asking --- */

static void ask_peer(void *ctx, struct slice broker_name)
{
    struct survey *survey = ctx;
    struct get_classes_header header = {.consumer_group = slice_text(survey->group)};
    bool is_self = slice_eq(broker_name, slice_text(survey->table->broker->cfg->broker.name));
    if (is_self || map_get(&survey->peers, broker_name)) return;
    struct surveyed_peer *peer = must_zero(sizeof *peer + broker_name.n + 1);
    peer->survey = survey;
    if (broker_name.n) memcpy(peer->name, broker_name.p, broker_name.n);
    map_put(&survey->peers, broker_name, peer);
    survey->pending++;
    broker_ask_sibling(survey->table->broker, broker_name,
                       &(struct rpc_request){.code = REQUEST_GET_SUBSCRIPTION_CLASSES,
                                             .kind = &get_classes_kind,
                                             .header = &header,
                                             .done = on_classes,
                                             .ctx = peer});
}

void peer_classes_continue(struct class_group *group)
{
    struct broker *b = group->table->broker;
    int64_t now_ms = tasks_mono_ms(b->tasks);
    if (!group->isolated || now_ms < group->next_survey_ms || !heir_is_enabled(group)) return;
    group->next_survey_ms = now_ms + PAUSE_MS;
    struct survey *survey = must_alloc(sizeof *survey);
    *survey = (struct survey){.table = group->table,
                              .group = must_strdup(group->name),
                              .began_ms = tasks_wall_ms(b->tasks),
                              .pending = 1};
    definitions_each_member(b, ask_peer, survey);
    topic_peers_visit_known(b, (struct topic_peers_visitor){ask_peer, finish_step, survey});
}
