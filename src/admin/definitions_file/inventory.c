#include "admin/definitions_file/inventory.h"

#include "admin/definitions_file/file.h"
#include "admin/definitions_file/wire.h"
#include "admin/import/account_set.h"
#include "admin/rollout.h"
#include "base/config/properties_file.h"
#include "codec/body/body_assignment.h"
#include "codec/body/body_bridges.h"
#include "codec/body/body_group_config.h"
#include "codec/body/body_lists.h"
#include "meta/exclusions.h"

void inventory_init(struct job *j, struct inventory *inventory, size_t capacity)
{
    inventory->first = inventory->end = job_take(j, (capacity + 1) * sizeof *inventory->first);
}

void inventory_ask_reports(struct job *j, const struct inventory *inventory, job_phase *next)
{
    INVENTORY_EACH(inventory, h) {
        if (!h->member.id) rollout_ask_report(j, &h->member.broker, h->writer == h, h);
    }
    job_wait(j, next);
}

void inventory_read_reports(struct job *j)
{
    for (size_t i = 0; i < j->replies.list.count; i++) {
        struct reply *r = j->replies.list.items[i];
        struct holder *h = (struct holder *)r->tag;
        if (!rollout_read_report(j, r, &h->report) && r->silent) h->failure = r;
    }
}

bool holders_share(const struct holder *a, const struct holder *b)
{
    return a == b || (definitions_report_is_managed(&a->report) &&
                      slice_eq(a->report.source_id, b->report.source_id));
}

/* --- the readers of the tables --- */

struct reading {
    struct holder *holder;
    const struct decl_set *known_settings;
    struct arena *arena;
    struct reply *const *replies; /* To the table's one or two requests. */
};

static struct decl *add(const struct reading *r, enum decl_kind kind, struct slice name)
{
    return decl_add(&r->holder->set, kind, name, r->arena);
}

static err_t read_settings(const struct reading *r)
{
    struct properties reader;
    struct slice key, value;
    properties_file_begin(&reader, r->replies[0]->body);
    while (properties_file_next(&reader, r->arena, &key, &value)) {
        const struct decl *known = decl_find(r->known_settings, DECL_SETTING, key);
        struct decl *setting = add(r, DECL_SETTING, key);
        setting->values[0] = decl_quote(value, r->arena);
        setting->is_unlisted = !known || known->is_unlisted;
        r->holder->is_skylark |= slice_eq(key, SLICE("dataFolder"));
    }
    return NULL;
}

static err_t read_topics(const struct reading *r)
{
    struct holder *h = r->holder;
    struct topic_table table;
    struct topic_list system;
    err_t e = bean_decode(&topic_table_bean, r->replies[0]->body, r->arena, "topics", &table);
    if (!e) e = bean_decode(&topic_list_bean, r->replies[1]->body, r->arena, "topics", &system);
    if (e) return e;
    struct decl_names system_names = {system.topics.items, system.topics.count};
    for (size_t i = 0; i < table.details.count; i++) {
        *DECL_APPEND(r->arena, h->static_topics) = table.details.items[i].topic;
    }
    for (size_t i = 0; i < table.topics.count; i++) {
        const struct topic_config *config = &table.topics.items[i];
        if (decl_name_is_reserved(DECL_TOPIC, config->name)) continue;
        struct decl *topic = add(r, DECL_TOPIC, config->name);
        topic->original = config;
        topic->is_unlisted = decl_names_have(system_names, config->name) ||
                             decl_names_have(h->static_topics, config->name);
        decl_read_bean(topic, &topic_config_bean, config, r->arena);
        decl_set_attributes(topic, config->attributes.items, config->attributes.count, r->arena);
    }
    return NULL;
}

/* An exclusion is about one process, so no file holds it, and applying a file leaves it alone. */
static void read_group_attributes(const struct reading *r, const struct group_config *config,
                                  struct decl *group)
{
    struct attributes kept = {{NULL, 0}};
    for (size_t i = 0; i < config->attributes.count; i++) {
        if (exclusion_is_key(config->attributes.items[i].key)) continue;
        *DECL_APPEND(r->arena, kept.pairs) = config->attributes.items[i];
    }
    decl_set_attributes(group, kept.pairs.items, kept.pairs.count, r->arena);
}

static err_t read_groups(const struct reading *r)
{
    struct group_table table;
    err_t e = bean_decode(&group_table_bean, r->replies[0]->body, r->arena, "groups", &table);
    for (size_t i = 0; !e && i < table.groups.count; i++) {
        const struct group_config *config = &table.groups.items[i];
        if (decl_name_is_reserved(DECL_GROUP, config->name)) continue;
        struct decl *group = add(r, DECL_GROUP, config->name);
        group->original = config;
        decl_read_bean(group, &group_config_bean, config, r->arena);
        read_group_attributes(r, config, group);
    }
    return e;
}

/* A broker keeps the modes of topics and groups that are gone. */
static err_t read_modes(const struct reading *r)
{
    struct decl_set *set = &r->holder->set;
    struct request_mode_table table;
    err_t e = bean_decode(&request_mode_table_bean, r->replies[0]->body, r->arena, "modes", &table);
    decl_sort(set);
    for (size_t t = 0; !e && t < table.topics.count; t++) {
        for (size_t i = 0; i < table.topics.items[t].groups.count; i++) {
            const struct request_mode *m = &table.topics.items[t].groups.items[i];
            if (!decl_find(set, DECL_TOPIC, m->topic) || !decl_find(set, DECL_GROUP, m->group))
                continue;
            struct decl *mode = add(r, DECL_MODE, m->group);
            decl_read_bean(mode, &request_mode_bean, m, r->arena);
            decl_name_mode(mode, r->arena);
        }
    }
    return e;
}

static err_t read_users(const struct reading *r)
{
    struct account_set all = {.arena = r->arena};
    err_t e =
        account_set_read_lists(&all, SLICE("users"), r->replies[0]->body, r->replies[1]->body);
    for (size_t i = 0; !e && i < all.accounts.count; i++) {
        const struct imported_account *account = &all.accounts.items[i];
        struct decl *user = add(r, DECL_USER, account->user.username);
        decl_read_bean(user, &user_info_bean, &account->user, r->arena);
        if (!account->user.password.n) *decl_value(user, "password") = SLICE(DECL_KEPT);
        *decl_value(user, "acl") = decl_encode_acl(&account->acl, r->arena);
    }
    return e;
}

static err_t read_quotas(const struct reading *r)
{
    struct quota_list list;
    err_t e = bean_decode(&quota_list_bean, r->replies[0]->body, r->arena, "quotas", &list);
    if (!e && list.is_partial)
        e = err_new(ERR_NO_PERMISSION, "reading all quotas needs Get on the cluster");
    for (size_t i = 0; !e && i < list.quotas.count; i++) {
        const struct quota_entry *entry = &list.quotas.items[i];
        struct decl *quota = add(r, DECL_QUOTA, entry->key);
        for (enum quota_limit limit = 0; limit < QUOTA_LIMITS; limit++)
            quota->values[limit] = decl_encode_limit(entry->values.of[limit], r->arena);
    }
    return e;
}

/* The second reply has the secrets, if the caller may see them. */
static err_t read_bridges(const struct reading *r)
{
    struct bridge_list list;
    bool has_secrets = !r->replies[1]->code;
    err_t e = bridge_list_decode(r->replies[has_secrets]->body, r->arena, &list);
    for (size_t i = 0; !e && i < list.count; i++) {
        const struct bridge_definition *d = &list.items[i].definition;
        struct decl *bridge = add(r, (enum decl_kind)(DECL_MIRROR + (int)d->kind), d->name);
        const struct decl_schema *schema = &decl_schemas[bridge->kind];
        bridge->original = d;
        decl_read_members(bridge, d->spec, r->arena);
        *decl_value(bridge, "paused") = slice_text(d->paused ? "true" : "false");
        for (size_t k = 0; !has_secrets && k < schema->field_count; k++) {
            if (decl_is_secret(&schema->fields[k]) && bridge->values[k].p)
                bridge->values[k] = SLICE(DECL_KEPT);
        }
    }
    return e;
}

static const struct broker_table {
    unsigned kinds, needed_by;
    err_t (*read)(const struct reading *r);
    int32_t code, second_code;
} tables[] = {
    {1 << DECL_SETTING, DECL_ALL, read_settings, REQUEST_GET_BROKER_CONFIG},
    {1 << DECL_TOPIC, 1 << DECL_MODE, read_topics, REQUEST_GET_ALL_TOPIC_CONFIG,
     REQUEST_GET_SYSTEM_TOPIC_LIST_FROM_BROKER},
    {1 << DECL_GROUP, 1 << DECL_MODE, read_groups, REQUEST_GET_ALL_SUBSCRIPTIONGROUP_CONFIG},
    {1 << DECL_MODE, 0, read_modes, REQUEST_GET_ALL_MESSAGE_REQUEST_MODE},
    {1 << DECL_USER, 0, read_users, REQUEST_AUTH_LIST_USER, REQUEST_AUTH_LIST_ACL},
    {1 << DECL_QUOTA, 0, read_quotas, REQUEST_GET_QUOTAS},
    {DECL_BRIDGES, 0, read_bridges, REQUEST_GET_BRIDGES, REQUEST_GET_BRIDGES},
    {0},
};

/* --- asking --- */

static bool is_needed(const struct holder *h, const struct broker_table *table)
{
    return h->asked & (table->kinds | table->needed_by);
}

void inventory_ask_tables(struct job *j, const struct inventory *inventory, job_phase *next)
{
    struct get_bridges_header *with_secrets = job_take(j, sizeof *with_secrets);
    with_secrets->as_file = true;
    header_set(with_secrets, get_bridges, as_file);
    admin_restart_deadline(j->admin);
    INVENTORY_EACH(inventory, h) {
        for (const struct broker_table *t = tables; !h->failure && t->read; t++) {
            if (!is_needed(h, t)) continue;
            struct request second = {t->second_code};
            if (t->kinds == DECL_BRIDGES)
                second = (struct request){t->second_code, &get_bridges_kind, with_secrets};
            job_ask(j, &h->member.broker, &(struct request){t->code}, NULL);
            if (second.code) job_ask(j, &h->member.broker, &second, NULL);
        }
    }
    job_wait(j, next);
}

/* A Java broker without a metadata provider answers requests about users with an error. */
static bool is_unsupported(const struct holder *h, const struct broker_table *table,
                           const struct reply *failed)
{
    if (failed->code == ERR_NOT_SUPPORTED) return true;
    if (h->is_skylark || failed->silent) return false;
    return table->kinds == DECL_BRIDGES || table->kinds == 1 << DECL_QUOTA ||
           (table->kinds == 1 << DECL_USER && failed->heard.code == RESPONSE_SYSTEM_ERROR);
}

static void read_table(struct job *j, const struct reading *r, const struct broker_table *table)
{
    struct reply *reply = r->replies[0];
    if (!reply->code && table->second_code && table->kinds != DECL_BRIDGES) reply = r->replies[1];
    if (reply->code && is_unsupported(r->holder, table, reply)) return;
    err_t e = reply->code ? NULL : table->read(r);
    if (e) {
        reply->code = err_code(e);
        reply->text = job_copy(j, slice_text(err_text(e)));
        err_free(e);
    }
    if (reply->code) r->holder->failure = reply;
    r->holder->set.kinds |= table->kinds & r->holder->asked;
}

void inventory_read_tables(struct job *j, struct inventory *inventory)
{
    struct reading r = {NULL, &inventory->known_settings, job_arena(j), j->replies.list.items};
    r.arena->limit = SIZE_MAX;
    if (!inventory->known_settings.lists[DECL_SETTING].count)
        decl_list_settings(r.arena, &inventory->known_settings);
    INVENTORY_EACH(inventory, h) {
        if (h->failure) continue;
        r.holder = h;
        h->set = (struct decl_set){0};
        for (const struct broker_table *t = tables; t->read; t++) {
            if (!is_needed(h, t)) continue;
            if (!h->failure) read_table(j, &r, t);
            r.replies += t->second_code ? 2 : 1;
        }
        /* A Skylark slave copies the users from its master. */
        if (h->failure || (h->member.id && h->is_skylark)) h->set = (struct decl_set){0};
        decl_sort(&h->set);
    }
}

struct decl_names inventory_names(const struct inventory *inventory, enum decl_kind kind,
                                  struct arena *arena)
{
    struct decl_names names = {0};
    INVENTORY_EACH(inventory, h) {
        const struct decl_list *list = &h->set.lists[kind];
        for (size_t i = 0; holder_lists(h, kind) && i < list->count; i++) {
            if (!list->items[i].is_unlisted) *DECL_APPEND(arena, names) = list->items[i].name;
        }
    }
    decl_names_sort(&names);
    return names;
}
