/* Collects what `group scale` decides from. Every request here only reads. */
#include "admin/scale/scale.h"

#include "admin/refusals/survey.h"
#include "admin/summary/listing.h"
#include "admin/topic/logical.h"
#include "admin/topic/topic.h"
#include "base/config/properties_file.h"
#include "codec/body/body_classes.h"
#include "codec/body/body_guests.h"

static void ask_brokers(struct job *j, const struct request *r, job_phase *next)
{
    struct scale *s = j->state;
    for (size_t i = 0; i < s->brokers.count; i++)
        job_ask(j, &s->brokers.items[i].address, r, &s->brokers.items[i]);
    job_wait(j, next);
}

/* --- topics --- */

static bool is_pop_mode(struct job *j, const struct scale_broker *b, struct slice topic)
{
    const struct scale *s = j->state;
    for (size_t i = 0; i < b->modes.topics.count; i++) {
        const struct topic_modes *t = &b->modes.topics.items[i];
        for (size_t k = 0; slice_eq(t->topic, topic) && k < t->groups.count; k++)
            if (slice_eq(t->groups.items[k].group, s->group))
                return t->groups.items[k].mode == MODE_POP;
    }
    return b->pops_by_default;
}

static void add_part(struct job *j, const struct reply *r, struct scale_topic *t,
                     const struct scale_broker *b)
{
    struct mapped_topic found;
    if (r->code == ERR_TOPIC_NOT_FOUND || !job_read(j, r, &mapped_topic_bean, &found)) return;
    struct scale_part *part = SCALE_ADD(j, t->parts);
    if (!part) return;
    *part = (struct scale_part){
        .broker = b, .config = found.config, .pop_mode = is_pop_mode(j, b, t->name)};
    if (found.mapping) t->static_queues = found.mapping->total_queues;
}

struct probe {
    struct scale_topic *topic;
    struct slice group;
};

/* The diagnosis counts recent HTTP consumers as a member; remoting ones add `subscribers`. */
static bool shows_http_consumers(struct job *j, const struct reply *r)
{
    struct why why;
    if (r->code) return false; /* A Java broker does not know the request. */
    return job_read(j, r, &why_bean, &why) && why_find_fact(&why, "members") &&
           !why_find_fact(&why, "subscribers");
}

static void on_diagnoses(struct job *j)
{
    const struct scale *s = j->state;
    for (size_t i = 0; i < j->replies.list.count; i++) {
        const struct reply *r = j->replies.list.items[i];
        struct scale_topic *t = (struct scale_topic *)r->tag;
        t->has_http_consumers |= shows_http_consumers(j, r);
    }
    s->next(j);
}

/* HTTP consumers are in no connection list. The answer for one queue covers its whole topic. */
static void ask_diagnoses(struct job *j)
{
    const struct scale *s = j->state;
    for (size_t i = 0; !s->members.count && i < s->topics.count; i++) {
        const struct scale_topic *t = &s->topics.items[i];
        struct why_queue_header *h = job_take(j, sizeof *h);
        *h = (struct why_queue_header){.consumer_group = s->group, .topic = t->name};
        struct request r = {.code = REQUEST_WHY_QUEUE, .kind = &why_queue_kind, .header = h};
        for (size_t k = 0; k < t->parts.count; k++)
            job_ask(j, &t->parts.items[k].broker->address, &r, t);
    }
    job_wait(j, on_diagnoses);
}

static void read_layout(struct job *j, struct scale_topic *t, struct reply *const *replies)
{
    for (size_t i = 0; i < t->parts.count; i++) {
        struct layout_status status = order_read_status(j, replies[i]);
        if (!i) t->layout = status.layout;
        if (!order_find_group(t->layout, replies[i]->broker.name)) t->layout = NULL;
        order_note_risks(&t->risks, &status);
        t->risks.merges = status.can_merge && t->parts.count == 1;
    }
}

static void on_layouts(struct job *j)
{
    const struct scale *s = j->state;
    for (size_t i = 0, at = 0; i < s->topics.count; at += s->topics.items[i++].parts.count)
        read_layout(j, &s->topics.items[i], j->replies.list.items + at);
    ask_diagnoses(j);
}

static void ask_layouts(struct job *j)
{
    const struct scale *s = j->state;
    for (size_t i = 0; i < s->topics.count; i++) {
        const struct scale_topic *t = &s->topics.items[i];
        for (size_t k = 0; k < t->parts.count; k++)
            order_ask_status(j, &t->parts.items[k].broker->address, t->name, NULL);
    }
    job_wait(j, on_layouts);
}

static void on_probes(struct job *j)
{
    for (size_t i = 0; i < j->replies.list.count; i++) {
        const struct reply *r = j->replies.list.items[i];
        const struct probe *probe = r->tag;
        struct consumer_connections c;
        if (r->code == ERR_NOT_ONLINE || !job_read(j, r, &consumer_connections_bean, &c)) continue;
        if (c.model != MODEL_BROADCASTING) continue;
        probe->topic->skip_risk =
            job_text(j, "its group %.*s is broadcasting", SLICE_ARG(probe->group));
    }
    ask_layouts(j);
}

/* Broadcasting consumers store their own offsets, so no start offset can be set for them. */
static void probe_group(struct job *j, const struct admin_broker *broker, struct probe probe)
{
    struct scale *s = j->state;
    if (s->probes++ >= SCALE_PROBES_MAX) {
        probe.topic->skip_risk = SLICE("it has too many groups to check for broadcasting ones");
        return;
    }
    struct probe *tag = job_take(j, sizeof *tag);
    struct consumer_connections_header *h = job_take(j, sizeof *h);
    *tag = probe;
    h->consumer_group = probe.group;
    struct request r = {.code = REQUEST_GET_CONSUMER_CONNECTION_LIST,
                        .kind = &consumer_connections_kind,
                        .header = h};
    job_ask(j, broker, &r, tag);
}

static void read_topic_groups(struct job *j, const struct reply *r, struct scale_topic *t)
{
    const struct scale *s = j->state;
    struct group_list list;
    if (!job_read(j, r, &group_list_bean, &list)) return;
    for (size_t i = 0; i < list.groups.count; i++) {
        const struct group_config *g = scale_find_group(r->tag, list.groups.items[i]);
        if (!g || slice_eq(g->name, s->group)) continue;
        t->has_other_groups = true;
        t->has_fifo_group |= g->consume_orderly;
        if (g->consume_broadcast_enable) probe_group(j, &r->broker, (struct probe){t, g->name});
    }
}

static void on_topic_groups(struct job *j)
{
    const struct scale *s = j->state;
    size_t reply = 0;
    for (size_t i = 0; i < s->topics.count; i++)
        for (size_t k = 0; k < s->topics.items[i].parts.count; k++)
            read_topic_groups(j, j->replies.list.items[reply++], &s->topics.items[i]);
    job_wait(j, on_probes);
}

/* More queues affect every group of a topic. */
static void ask_topic_groups(struct job *j)
{
    const struct scale *s = j->state;
    for (size_t i = 0; i < s->topics.count; i++) {
        const struct scale_topic *t = &s->topics.items[i];
        struct topic_consume_by_who_header *h = job_take(j, sizeof *h);
        h->topic = t->name;
        struct request r = {.code = REQUEST_QUERY_TOPIC_CONSUME_BY_WHO,
                            .kind = &topic_consume_by_who_kind,
                            .header = h};
        for (size_t k = 0; k < t->parts.count; k++)
            job_ask(j, &t->parts.items[k].broker->address, &r, t->parts.items[k].broker);
    }
    job_wait(j, on_topic_groups);
}

static void on_topic_configs(struct job *j)
{
    struct scale *s = j->state;
    size_t kept = 0;
    for (size_t i = 0; i < s->topics.count; i++) {
        struct scale_topic *t = &s->topics.items[kept];
        *t = s->topics.items[i];
        for (size_t k = 0; k < s->brokers.count; k++)
            add_part(j, j->replies.list.items[i * s->brokers.count + k], t, &s->brokers.items[k]);
        kept += t->parts.count > 0;
    }
    s->topics.count = kept;
    const struct admin_failure *failed = j->failures.list.items;
    if (kept)
        ask_topic_groups(j);
    else if (j->failures.list.count)
        job_fail(j, err_new(ERR_REFUSED, "no topic of the group could be read: broker %.*s: %.*s",
                            SLICE_ARG(failed->broker.name.n ? failed->broker.name
                                                            : failed->broker.address),
                            SLICE_ARG(failed->text)));
    else if (s->only_topic.n)
        job_fail(j, err_new(ERR_TOPIC_NOT_FOUND, "topic \"%.*s\" does not exist on any broker",
                            SLICE_ARG(s->only_topic)));
    else
        job_fail(j, err_new(ERR_NOT_FOUND,
                            "group \"%.*s\" has no subscription or offset on an existing topic; "
                            "start a consumer, or name a topic with --topic",
                            SLICE_ARG(s->group)));
}

/* Stops one past the limit, which ask_topic_configs() then reports. */
static void add_topic(struct job *j, struct slice name)
{
    struct scale *s = j->state;
    if (s->only_topic.n ? !slice_eq(name, s->only_topic) : topic_is_of_group(name)) return;
    for (size_t i = 0; i < s->topics.count; i++)
        if (slice_eq(s->topics.items[i].name, name)) return;
    struct scale_topic *t = s->topics.count <= SCALE_TOPICS_MAX ? SCALE_ADD(j, s->topics) : NULL;
    if (t) t->name = name;
}

static void ask_topic_configs(struct job *j)
{
    struct scale *s = j->state;
    if (s->topics.count > SCALE_TOPICS_MAX) {
        job_fail(j, err_new(ERR_USAGE, "the group has more than %d topics; name one with --topic",
                            SCALE_TOPICS_MAX));
        return;
    }
    for (size_t i = 0; i < s->topics.count; i++)
        for (size_t k = 0; k < s->brokers.count; k++)
            logical_ask_mapping(j, &s->brokers.items[k].address, s->topics.items[i].name);
    job_wait(j, on_topic_configs);
}

static void on_offsets(struct job *j)
{
    const struct scale *s = j->state;
    for (size_t i = 0; i < j->replies.list.count; i++) {
        struct consume_stats stats;
        if (!job_read(j, j->replies.list.items[i], &consume_stats_bean, &stats)) continue;
        for (size_t k = 0; k < stats.queues.count; k++)
            add_topic(j, stats.queues.items[k].queue.topic);
    }
    if (s->only_topic.n) add_topic(j, s->only_topic);
    ask_topic_configs(j);
}

/* --- members --- */

static struct scale_member *find_member(const struct scale *s, struct slice id)
{
    for (size_t i = 0; i < s->members.count; i++)
        if (slice_eq(s->members.items[i].id, id)) return &s->members.items[i];
    return NULL;
}

/* A broker without subscription classes refuses the request, which is no failure. */
static void on_classes(struct job *j)
{
    const struct scale *s = j->state;
    for (size_t i = 0; i < j->replies.list.count; i++) {
        const struct reply *r = j->replies.list.items[i];
        struct class_list list;
        if ((r->code && !r->silent) || !job_read(j, r, &class_list_bean, &list)) continue;
        for (size_t k = 0; k < list.classes.count; k++) {
            const struct class_report *c = &list.classes.items[k];
            for (size_t n = 0; n < c->clients.count; n++) {
                struct scale_member *m = find_member(s, c->clients.items[n]);
                if (m) m->class_id = c->id;
            }
        }
    }
    struct consume_stats_header *h = job_take(j, sizeof *h);
    h->consumer_group = s->group;
    struct request r = {
        .code = REQUEST_GET_CONSUME_STATS, .kind = &consume_stats_kind, .header = h};
    ask_brokers(j, &r, on_offsets);
}

static bool has_property(const struct client_running *info, const char *key, const char *value)
{
    for (size_t i = 0; i < info->properties.count; i++)
        if (slice_eq(info->properties.items[i].key, slice_text(key)))
            return slice_eq(info->properties.items[i].value, slice_text(value));
    return false;
}

/* A proxy answers for a gRPC consumer, without properties. The Java client reports every field of
 * its consumer object; it ignores clientRebalance=false for an orderly listener. */
static enum scale_client classify_client(const struct client_running *info)
{
    if (!info->properties.count || has_property(info, "PROP_CONSUME_TYPE", "CONSUME_POP"))
        return CLIENT_ALWAYS_POPS;
    if (has_property(info, "PROP_CONSUMEORDERLY", "true")) return CLIENT_ORDERLY;
    if (has_property(info, "clientRebalance", "false")) return CLIENT_FOLLOWS_BROKER;
    if (has_property(info, "clientRebalance", "true")) return CLIENT_REBALANCES;
    return CLIENT_ONLY_PULLS;
}

/* A proxy says so itself. A Java consumer that pops lists what it has not acknowledged. */
static bool is_idle(struct job *j, const struct reply *r, const struct client_running *info)
{
    struct running_info of_proxy;
    for (size_t i = 0; i < info->popped.count; i++)
        if (info->popped.items[i].state.cached > 0) return false;
    if (info->properties.count) return info->popped.count > 0;
    return reply_peek(j, r, &running_info_bean, &of_proxy) && of_proxy.is_idle;
}

static void on_running_info(struct job *j)
{
    struct scale *s = j->state;
    for (size_t i = 0; i < j->replies.list.count; i++) {
        const struct reply *r = j->replies.list.items[i];
        struct scale_member *m = &s->members.items[i];
        struct client_running info;
        if (r->code) continue;
        err_t e = bean_decode(&client_running_bean, r->body, job_arena(j), "running info", &info);
        if (e) {
            err_drop(e, "the consumer counts as silent");
            continue;
        }
        m->info = info;
        m->kind = classify_client(&info);
        m->is_idle = is_idle(j, r, &info);
        for (size_t k = 0; k < info.subscriptions.count; k++)
            add_topic(j, info.subscriptions.items[k].topic);
    }
    struct get_classes_header *h = job_take(j, sizeof *h);
    h->consumer_group = s->group;
    struct request r = {
        .code = REQUEST_GET_SUBSCRIPTION_CLASSES, .kind = &get_classes_kind, .header = h};
    ask_brokers(j, &r, on_classes);
}

static void add_members(struct job *j, const struct reply *r)
{
    struct scale *s = j->state;
    struct consumer_connections c;
    if (r->code == ERR_NOT_ONLINE || !job_read(j, r, &consumer_connections_bean, &c)) return;
    s->broadcasting |= c.model == MODEL_BROADCASTING;
    for (size_t i = 0; i < c.subscriptions.count; i++)
        add_topic(j, c.subscriptions.items[i].topic);
    for (size_t i = 0; i < c.connections.count && s->members.count <= SCALE_MEMBERS_MAX; i++) {
        struct slice id = c.connections.items[i].client_id;
        struct scale_member *m = find_member(s, id) ? NULL : SCALE_ADD(j, s->members);
        if (m) *m = (struct scale_member){.id = id, .via = r->broker, .kind = CLIENT_SILENT};
    }
}

static void on_member_states(struct job *j)
{
    const struct scale *s = j->state;
    scale_drop_absent_members(j);
    for (size_t i = 0; i < s->members.count; i++) {
        const struct scale_member *m = &s->members.items[i];
        struct running_info_header *h = job_take(j, sizeof *h);
        *h = (struct running_info_header){.client_id = m->id, .consumer_group = s->group};
        header_set(h, running_info, jstack_enable);
        struct request r = {
            .code = REQUEST_GET_CONSUMER_RUNNING_INFO, .kind = &running_info_kind, .header = h};
        job_ask(j, &m->via, &r, NULL);
    }
    job_wait(j, on_running_info);
}

static void on_connections(struct job *j)
{
    const struct scale *s = j->state;
    for (size_t i = 0; i < j->replies.list.count; i++)
        add_members(j, j->replies.list.items[i]);
    if (s->members.count > SCALE_MEMBERS_MAX) {
        job_fail(j, err_new(ERR_REFUSED, "this command handles groups of up to %d consumers",
                            SCALE_MEMBERS_MAX));
        return;
    }
    struct group_queues_header *h = job_take(j, sizeof *h);
    h->consumer_group = s->group;
    struct request r = {.code = REQUEST_GET_GROUP_QUEUES, .kind = &group_queues_kind, .header = h};
    ask_brokers(j, &r, on_member_states);
}

/* --- brokers --- */

/* A broker without pop mode refuses the request. */
static void on_request_modes(struct job *j)
{
    struct scale *s = j->state;
    for (size_t i = 0; i < j->replies.list.count; i++) {
        const struct reply *r = j->replies.list.items[i];
        struct request_mode_table modes;
        if (r->heard.code == RESPONSE_REQUEST_CODE_NOT_SUPPORTED)
            s->brokers.items[i].refuses_pops = true;
        else if (job_read(j, r, &request_mode_table_bean, &modes))
            s->brokers.items[i].modes = modes;
    }
    struct consumer_connections_header *h = job_take(j, sizeof *h);
    h->consumer_group = s->group;
    struct request r = {.code = REQUEST_GET_CONSUMER_CONNECTION_LIST,
                        .kind = &consumer_connections_kind,
                        .header = h};
    ask_brokers(j, &r, on_connections);
}

static void read_broker_config(struct job *j, struct slice text, struct scale_broker *b)
{
    struct properties file;
    struct slice key;
    struct slice value;
    properties_file_begin(&file, text);
    while (properties_file_next(&file, job_arena(j), &key, &value)) {
        if (slice_eq(key, SLICE("timerWheelEnable")))
            b->refuses_pops = slice_eq(value, SLICE("false"));
        if (slice_eq(key, SLICE("defaultMessageRequestMode")))
            b->pops_by_default = slice_eq(value, SLICE("POP"));
    }
}

static void on_broker_configs(struct job *j)
{
    struct scale *s = j->state;
    for (size_t i = 0; i < j->replies.list.count; i++)
        if (job_good(j, j->replies.list.items[i]))
            read_broker_config(j, j->replies.list.items[i]->body, &s->brokers.items[i]);
    struct request r = {.code = REQUEST_GET_ALL_MESSAGE_REQUEST_MODE};
    ask_brokers(j, &r, on_request_modes);
}

const struct group_config *scale_find_group(const struct scale_broker *b, struct slice name)
{
    for (size_t i = 0; i < b->groups.groups.count; i++)
        if (slice_eq(b->groups.groups.items[i].name, name)) return &b->groups.groups.items[i];
    return NULL;
}

static void on_groups(struct job *j)
{
    struct scale *s = j->state;
    bool exists = false;
    for (size_t i = 0; i < j->replies.list.count; i++) {
        const struct reply *r = j->replies.list.items[i];
        struct scale_broker found = {.address = r->broker};
        if (!job_read(j, r, &group_table_bean, &found.groups)) continue;
        struct scale_broker *b = SCALE_ADD(j, s->brokers);
        if (b) *b = found;
        const struct group_config *g = scale_find_group(&found, s->group);
        if (g) s->fifo_group |= g->consume_orderly;
        exists |= g != NULL;
    }
    struct request r = {.code = REQUEST_GET_BROKER_CONFIG};
    if (exists)
        ask_brokers(j, &r, on_broker_configs);
    else
        group_fail_unknown(j);
}

static void ask_groups(struct job *j)
{
    group_ask_all_configs(j, on_groups);
}

void scale_survey(struct job *j, job_phase *next)
{
    struct scale *s = j->state;
    s->next = next;
    job_brokers(j, ask_groups);
}
