#include "admin/definitions_file/requests.h"

#include "admin/definitions_file/wire.h"
#include "admin/rollout.h"
#include "admin/topic/topic.h"
#include "base/config/properties_file.h"
#include "codec/body/body_bridges.h"
#include "codec/body/body_group_config.h"

#include <inttypes.h>
#include <stdlib.h>

struct builder {
    struct job *job;
    const struct file_plan *plan;
    struct arena *arena;
    struct file_requests *out;
    struct slice change_id;
    bool is_trial;
    struct file_request next; /* The item, the receiver and the step of the next request. */
};

/* A request whose header has these initializers. */
#define REQUEST(b, code, name, ...)                                                                \
    ((struct request){REQUEST_##code, &name##_kind,                                                \
                      memcpy(job_take((b)->job, sizeof(struct name##_header)),                     \
                             &(struct name##_header){__VA_ARGS__}, sizeof(struct name##_header))})

static struct file_request *add(struct builder *b, enum file_stage stage, struct request request)
{
    struct file_request *r = DECL_APPEND(b->arena, b->out->list);
    *r = b->next;
    r->stage = stage;
    r->request = request;
    r->position = b->out->list.count;
    return r;
}

static void add_field(const struct builder *b, struct request *r, struct frame_field field)
{
    r->extra = memcpy(job_take(b->job, sizeof field), &field, sizeof field);
    r->extra_count = 1;
}

/* --- settings, topics and groups --- */

/* A shorter retention comes after the topics that the file exempts from it. */
static void put_setting(struct builder *b, const struct file_change *c)
{
    const struct decl *setting = c->after;
    struct buf line = BUF_EMPTY;
    properties_file_put(&line, setting->name, decl_text(setting, "value", b->arena));
    struct request r = {REQUEST_UPDATE_BROKER_CONFIG, .body = decl_take(&line, b->arena)};
    if (file_setting_keeps_less(b->plan, c))
        add(b, STAGE_DELETE, r);
    else
        add(b, STAGE_SETTINGS, r)->list_entry = r.body;
}

/* Returns the copy that the edits of attributes apply to, which may be on another broker. */
static const struct decl *find_base(const struct builder *b, const struct file_change *c)
{
    return c->before ?: file_find_shared(b->plan, c->holder->writer, c->after);
}

static struct request create_topic(const struct builder *b, const struct topic_config *config)
{
    struct attributes edits = {{config->attributes.items, config->attributes.count}};
    struct create_topic_header *h = job_take(b->job, sizeof *h);
    *h = (struct create_topic_header){
        .topic = config->name,
        .default_topic = SLICE("TBW102"),
        .read_queue_nums = config->read_queues,
        .write_queue_nums = config->write_queues,
        .perm = config->perm,
        .order = config->order,
        .topic_sys_flag = config->sys_flag,
        .topic_filter_type = slice_text(topic_filter_names[config->filter]),
        .attributes = decl_write_edits(edits, "", b->arena),
    };
    header_set(h, create_topic, topic_sys_flag);
    return (struct request){REQUEST_UPDATE_AND_CREATE_TOPIC, &create_topic_kind, h};
}

static void put_topic(struct builder *b, const struct file_change *c)
{
    const struct decl *base = find_base(b, c);
    const struct topic_config *old = base ? base->original : NULL;
    struct attributes edits = decl_attribute_edits(base, c->after, b->arena);
    struct topic_config config;
    decl_write_bean(c->after, &topic_config_bean, b->arena, &config);
    config.name = c->after->name;
    config.sys_flag = old ? old->sys_flag : 0;
    config.filter = old && old->filter != TOPIC_FILTER_NONE ? old->filter : TOPIC_FILTER_SINGLE_TAG;
    config.attributes.items = edits.pairs.items;
    config.attributes.count = edits.pairs.count;
    struct file_request *r = add(b, STAGE_TOPICS, create_topic(b, &config));
    if (r->is_scoped && r->item->is_ordered && !b->plan->resizes)
        add_field(b, &r->request, (struct frame_field){KEEP_FIELD, SLICE("none")});
    else
        r->list_entry = job_encode(b->job, &topic_config_bean, &config);
}

static void put_group(struct builder *b, const struct file_change *c)
{
    const struct decl *base = find_base(b, c);
    const struct group_config *old = base ? base->original : &group_config_default;
    struct attributes edits = decl_attribute_edits(base, c->after, b->arena);
    struct group_config config;
    decl_write_bean(c->after, &group_config_bean, b->arena, &config);
    config.name = c->after->name;
    config.sys_flag = old->sys_flag;
    config.subscriptions = old->subscriptions;
    config.attributes.items = edits.pairs.items;
    config.attributes.count = edits.pairs.count;
    struct request r = {REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP,
                        .body = job_encode(b->job, &group_config_bean, &config)};
    add(b, STAGE_GROUPS, r)->list_entry = r.body;
}

/* The writer may lack the topic. */
static void put_mode(struct builder *b, const struct file_change *c)
{
    struct request r = {REQUEST_SET_MESSAGE_REQUEST_MODE,
                        .body = decl_write_members(c->after, NULL, b->arena)};
    add(b, STAGE_MODES, r)->to = c->holder;
}

/* --- users --- */

static void add_user_step(struct builder *b, struct request request, struct slice body)
{
    request.body = body;
    add(b, STAGE_USERS, request);
    b->next.step++;
}

static bool has_resource(const struct acl_info *acl, struct slice type, struct slice resource)
{
    for (size_t p = 0; p < acl->policies.count; p++) {
        const struct acl_policy_info *policy = &acl->policies.items[p];
        for (size_t i = 0; slice_eq(policy->policy_type, type) && i < policy->entries.count; i++) {
            if (slice_eq(policy->entries.items[i].resource, resource)) return true;
        }
    }
    return false;
}

static void delete_entries(struct builder *b, const struct acl_info *old,
                           const struct acl_info *wanted, struct slice decision)
{
    for (size_t p = 0; p < old->policies.count; p++) {
        const struct acl_policy_info *policy = &old->policies.items[p];
        for (size_t i = 0; i < policy->entries.count; i++) {
            const struct acl_entry_info *entry = &policy->entries.items[i];
            if (!slice_eq(entry->decision, decision) ||
                has_resource(wanted, policy->policy_type, entry->resource))
                continue;
            add_user_step(b,
                          REQUEST(b, AUTH_DELETE_ACL, delete_acl, .subject = old->subject,
                                  .policy_type = policy->policy_type, .resource = entry->resource),
                          (struct slice){0});
        }
    }
}

/* The entries that stay are never absent, and a Deny outlasts the Allow that it restricts. */
static void put_acl(struct builder *b, const struct file_change *c)
{
    struct acl_info wanted = decl_acl(c->after, b->arena);
    if (!wanted.policies.count) {
        add_user_step(b, REQUEST(b, AUTH_DELETE_ACL, delete_acl, .subject = wanted.subject),
                      (struct slice){0});
        return;
    }
    add_user_step(b, REQUEST(b, AUTH_CREATE_ACL, create_acl, .subject = wanted.subject),
                  job_encode(b->job, &acl_info_bean, &wanted));
    if (!c->before) return;
    struct acl_info old = decl_acl(c->before, b->arena);
    delete_entries(b, &old, &wanted, SLICE("Allow"));
    delete_entries(b, &old, &wanted, SLICE("Deny"));
}

static void put_user(struct builder *b, const struct file_change *c)
{
    struct slice name = c->after->name, old_acl = {0};
    struct user_info user;
    decl_write_bean(c->after, &user_info_bean, b->arena, &user);
    user.username = name;
    if (c->before) old_acl = *decl_value(c->before, "acl");
    /* A write of the same password would end the grace time of the previous one. */
    if (c->before &&
        slice_eq(*decl_value(c->before, "password"), *decl_value(c->after, "password")))
        user.password = (struct slice){0};
    struct slice body = job_encode(b->job, &user_info_bean, &user);
    if (!c->before)
        add_user_step(b, REQUEST(b, AUTH_CREATE_USER, create_user, .username = name), body);
    if (!slice_eq(old_acl, *decl_value(c->after, "acl"))) put_acl(b, c);
    if (c->before)
        add_user_step(b, REQUEST(b, AUTH_UPDATE_USER, update_user, .username = name), body);
}

/* --- bridges --- */

static void put_bridge(struct builder *b, const struct file_change *c)
{
    const struct decl *existing = b->next.item->existing;
    struct put_bridge_header *h = job_take(b->job, sizeof *h);
    *h = (struct put_bridge_header){
        .action = slice_text(c->before ? "update" : "create"),
        .change_id = b->change_id,
        .dry_run = b->is_trial,
        .kind = slice_text(decl_schemas[c->after->kind].noun),
        .name = c->after->name,
        .paused = slice_eq(*decl_value(c->after, "paused"), SLICE("true")),
    };
    header_set(h, put_bridge, paused);
    if (b->is_trial) header_set(h, put_bridge, dry_run);
    struct request r = {REQUEST_PUT_BRIDGE, &put_bridge_kind, h,
                        decl_write_members(c->after, c->before, b->arena)};
    if (existing) {
        const struct bridge_definition *first = existing->original;
        struct slice created = job_text(b->job, "%" PRId64, first->created_ms);
        add_field(b, &r, (struct frame_field){SLICE("createdMs"), created});
    }
    add(b, STAGE_BRIDGES, r);
}

/* --- quotas --- */

static struct request quota_request(const struct builder *b, int32_t code, struct quota_entry entry)
{
    return (struct request){code, .body = job_encode(b->job, &quota_change_bean, &entry)};
}

/* --- deletions, and the name servers --- */

static void delete_definition(struct builder *b, enum decl_kind kind, struct slice name)
{
    if (kind == DECL_TOPIC) {
        add(b, STAGE_DELETE, REQUEST(b, DELETE_TOPIC_IN_BROKER, delete_topic, .topic = name));
    } else if (kind == DECL_GROUP) {
        struct delete_group_header *h = job_take(b->job, sizeof *h);
        *h = (struct delete_group_header){.group_name = name, .clean_offset = true};
        header_set(h, delete_group, clean_offset);
        add(b, STAGE_DELETE,
            (struct request){REQUEST_DELETE_SUBSCRIPTIONGROUP, &delete_group_kind, h});
    } else if (kind == DECL_USER) {
        add(b, STAGE_DELETE, REQUEST(b, AUTH_DELETE_USER, delete_user, .username = name));
    } else if (kind == DECL_QUOTA) {
        add(b, STAGE_DELETE, quota_request(b, REQUEST_DELETE_QUOTA, (struct quota_entry){name}));
    } else {
        add(b, STAGE_DELETE_BRIDGES,
            REQUEST(b, DELETE_BRIDGE, delete_bridge, .name = name,
                    .kind = slice_text(decl_schemas[kind].noun)));
    }
}

static void delete_route(struct builder *b, struct slice topic)
{
    struct slice cluster = b->plan->inventory.first->member.broker.cluster;
    add(b, STAGE_CLEAN_UP,
        REQUEST(b, DELETE_TOPIC_IN_NAMESRV, delete_topic_route, .topic = topic,
                .cluster_name = cluster))
        ->step = 1;
}

/* Managed brokers delete these together with the group. */
static void delete_topic_of_group(struct builder *b, const char *prefix)
{
    const struct file_item *item = b->next.item;
    struct slice topic = job_text(b->job, "%s%.*s", prefix, SLICE_ARG(item->name));
    for (size_t i = 0; i < item->changes.count; i++) {
        const struct holder *h = item->changes.items[i].holder;
        if (definitions_report_is_managed(&h->report)) continue;
        add(b, STAGE_CLEAN_UP, REQUEST(b, DELETE_TOPIC_IN_BROKER, delete_topic, .topic = topic))
            ->to = h;
    }
    delete_route(b, topic);
}

/* Returns the topic as a broker group will have it, or NULL. */
static const struct decl *future_topic(const struct builder *b, const struct file_item *item,
                                       struct slice broker)
{
    bool is_managed = false;
    for (size_t i = 0; i < item->changes.count; i++) {
        const struct file_change *c = &item->changes.items[i];
        if (slice_eq(c->holder->member.broker.name, broker) && !c->why_skipped) return c->after;
    }
    INVENTORY_EACH(&b->plan->inventory, h) {
        if (holder_lists(h, DECL_TOPIC) && slice_eq(h->member.broker.name, broker))
            return decl_find(&h->set, DECL_TOPIC, item->name);
        is_managed |= definitions_report_is_managed(&h->report);
    }
    /* The group is down. */
    return is_managed && !item->wanted.items->brokers.count ? item->wanted.items : NULL;
}

/* Returns "a:8;b:8", the write queues that the topic will have. */
static struct slice list_queues(const struct builder *b, const struct file_item *item)
{
    struct rollout_names groups = rollout_group_names(b->job);
    struct buf text = BUF_EMPTY;
    for (size_t i = 0; i < groups.count; i++) {
        const struct decl *topic = future_topic(b, item, groups.items[i]);
        if (!topic) continue;
        buf_printf(&text, "%s%.*s:%.*s", text.n ? ";" : "", SLICE_ARG(groups.items[i]),
                   SLICE_ARG(*decl_value(topic, "writeQueueNums")));
    }
    return decl_take(&text, b->arena);
}

static void put_order(struct builder *b, struct slice topic, struct slice queues)
{
    add(b, STAGE_ORDER,
        REQUEST(b, PUT_KV_CONFIG, put_kv, .key = topic, .namespace = KV_ORDER_TOPICS,
                .value = queues));
}

static void update_order(struct builder *b, const struct file_item *item)
{
    if (file_has_order(item->existing) && !file_has_order(item->wanted.items))
        add(b, item->wanted.count ? STAGE_UNORDER : STAGE_CLEAN_UP,
            REQUEST(b, DELETE_KV_CONFIG, delete_kv, .key = item->name,
                    .namespace = KV_ORDER_TOPICS));
    if (file_item_writes_order(b->plan, item)) put_order(b, item->name, list_queues(b, item));
}

/* --- items --- */

static bool is_first_for_writer(const struct file_item *item, const struct file_change *change)
{
    for (const struct file_change *c = item->changes.items; c < change; c++) {
        if (!c->why_skipped && c->holder->writer == change->holder->writer) return false;
    }
    return true;
}

static void add_change(struct builder *b, const struct file_item *item, const struct file_change *c)
{
    b->next = (struct file_request){.item = item, .is_scoped = file_is_scoped(item, c->holder)};
    b->next.to = b->next.is_scoped ? c->holder->writer : c->holder;
    if (b->next.is_scoped && !is_first_for_writer(item, c)) return;
    if (!c->after) {
        delete_definition(b, item->kind, item->name);
        return;
    }
    switch (item->kind) {
    case DECL_SETTING: put_setting(b, c); break;
    case DECL_TOPIC: put_topic(b, c); break;
    case DECL_GROUP: put_group(b, c); break;
    case DECL_MODE: put_mode(b, c); break;
    case DECL_USER: put_user(b, c); break;
    case DECL_QUOTA:
        add(b, STAGE_QUOTAS, quota_request(b, REQUEST_PUT_QUOTA, decl_quota(c->after)));
        break;
    default: put_bridge(b, c); break;
    }
}

static void add_item(struct builder *b, const struct file_item *item)
{
    size_t made = 0;
    for (size_t i = 0; i < item->changes.count; i++) {
        if (item->changes.items[i].why_skipped) continue;
        add_change(b, item, &item->changes.items[i]);
        made++;
    }
    bool is_gone = !item->wanted.count && made == item->changes.count;
    b->next = (struct file_request){.item = item};
    if (item->kind == DECL_TOPIC && made) update_order(b, item);
    if (item->kind == DECL_TOPIC && is_gone) delete_route(b, item->name);
    if (item->kind != DECL_GROUP || !is_gone) return;
    delete_topic_of_group(b, "%RETRY%");
    delete_topic_of_group(b, "%DLQ%");
}

static int by_turn(const void *a, const void *b)
{
    const struct file_request *x = a, *y = b;
    if (x->stage != y->stage) return x->stage < y->stage ? -1 : 1;
    if (x->step != y->step) return x->step < y->step ? -1 : 1;
    if (x->to != y->to) return (uintptr_t)x->to < (uintptr_t)y->to ? -1 : 1;
    if (x->is_scoped != y->is_scoped) return x->is_scoped ? -1 : 1;
    return (x->position > y->position) - (x->position < y->position);
}

struct file_requests *file_build_requests(struct job *j, bool is_trial)
{
    const struct file_plan *plan = j->state;
    struct file_requests *out = job_take(j, sizeof *out);
    struct slice id = job_text(j, "%016" PRIx64, random_u64(&j->random));
    struct builder b = {j, plan, plan->arena, out, id, is_trial};
    for (size_t i = 0; !is_trial && i < plan->order_repairs.count; i++) {
        const struct order_repair *repair = &plan->order_repairs.items[i];
        if (!repair->why_skipped) put_order(&b, repair->topic, repair->value);
    }
    for (size_t i = 0; i < plan->items.count; i++) {
        const struct file_item *item = &plan->items.items[i];
        if (!is_trial || (item->kind >= DECL_MIRROR && item->wanted.count)) add_item(&b, item);
    }
    if (out->list.count) qsort(out->list.items, out->list.count, sizeof *out->list.items, by_turn);
    return out;
}
