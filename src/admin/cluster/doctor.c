/* Is all well: doctor. Each check is one row; the exit status is 1 when one of them says "wrong". */
#include "admin/broker/broker.h"

#include "admin/cluster/doctor.h"
#include "admin/group/group.h"
#include "admin/replica/survey.h"
#include "base/map.h"
#include "codec/subscription_set.h"

#include <stdlib.h>

enum { DISK_WARNS_PERCENT = 75, DISK_WRONG_PERCENT = 90 };

static const struct column columns[] = {{"verdict", CELL_TEXT}, {"check", CELL_TEXT}, {"of", CELL_TEXT}, {"finding", CELL_TEXT},
                                        {"help", CELL_TEXT}};

void doctor_put(struct job *j, enum verdict verdict, const char *check, struct slice of, struct slice finding, const char *help)
{
    static const char *const names[] = {"fine", "look", "wrong"};
    struct table *t = ((struct examination *)j->state)->checks;
    row_text(t, slice_text(names[verdict]));
    row_text(t, slice_text(check));
    row_text(t, of);
    row_text(t, finding);
    row_text(t, slice_text(verdict == VERDICT_FINE ? NULL : help));
    j->bad |= verdict == VERDICT_WRONG;
}

bool doctor_is_refused(struct job *j, const struct reply *r)
{
    bool is_refused = reply_is_refusal(r);
    ((struct examination *)j->state)->refused += is_refused;
    return is_refused;
}

static void fine(struct job *j, const char *check, struct slice of, struct slice finding) { doctor_put(j, VERDICT_FINE, check, of, finding, NULL); }

/* --- groups: behind and nobody there; dead letters --- */

struct behind {
    struct slice group;
    int64_t diff, members;
};

static void take_group(struct job *j, const struct reply *r)
{
    struct behind *b = (struct behind *)r->tag;
    struct consumer_connections c;
    struct consume_stats s;
    if (doctor_is_refused(j, r) || r->code) return;   /* nobody is online, or it never consumed */
    if (slice_starts(r->body, SLICE("{\"consumeTps\""))) {
        if (!job_read(j, r, &consume_stats_bean, &s)) return;
        for (size_t i = 0; i < s.queues.count; i++) b->diff += consume_lag(&s.queues.items[i]);
    } else if (job_read(j, r, &consumer_connections_bean, &c)) {
        b->members += (int64_t)c.connections.count;
    }
}

static void take_dead(struct job *j, const struct reply *r, struct slice group)
{
    struct topic_stats s;
    int64_t count = 0;
    if (doctor_is_refused(j, r) || !job_read(j, r, &topic_stats_bean, &s)) return;
    for (size_t i = 0; i < s.queues.count; i++) count += s.queues.items[i].max_offset - s.queues.items[i].min_offset;
    if (count) doctor_put(j, VERDICT_LOOK, "dead letters", group, job_text(j, "%lld at broker %.*s", (long long)count, SLICE_ARG(r->broker.name)),
                   "skylark admin dlq show GROUP");
}

static void on_groups(struct job *j)
{
    struct behind *last = NULL;
    size_t groups = 0, lonely = 0;
    for (size_t i = 0; i < j->replies.list.count; i++) {
        struct behind *b = (struct behind *)j->replies.list.items[i]->tag;
        if (slice_starts(b->group, SLICE("%DLQ%"))) take_dead(j, j->replies.list.items[i], slice_skip(b->group, 5));
        else take_group(j, j->replies.list.items[i]);
    }
    for (size_t i = 0; i < j->replies.list.count; i++) {
        struct behind *b = (struct behind *)j->replies.list.items[i]->tag;
        if (b == last || slice_starts(b->group, SLICE("%DLQ%"))) continue;
        last = b;
        groups++;
        if (b->members) doctor_ask_causes(j, &j->replies.list.items[i]->broker, b->group);
        if (b->members || b->diff <= 0) continue;
        lonely++;
        doctor_put(j, VERDICT_LOOK, "consumer group", b->group,
            job_text(j, "lag of %lld messages, and no consumer is online", (long long)b->diff),
            "skylark admin group describe GROUP");
    }
    if (!lonely) fine(j, "consumer groups", SLICE("all"),
        job_text(j, "%zu, none has lag without an online consumer", groups));
    job_wait(j, doctor_causes);
}

static void ask_group(struct job *j, const struct admin_broker *broker, struct behind *b)
{
    struct consumer_connections_header *c = job_take(j, sizeof *c);
    struct consume_stats_header *s = job_take(j, sizeof *s);
    *c = (struct consumer_connections_header){.consumer_group = b->group};
    *s = (struct consume_stats_header){.consumer_group = b->group};
    struct request members = {.code = REQUEST_GET_CONSUMER_CONNECTION_LIST, .kind = &consumer_connections_kind, .header = c};
    struct request progress = {.code = REQUEST_GET_CONSUME_STATS, .kind = &consume_stats_kind, .header = s};
    job_ask(j, broker, &members, b);
    job_ask(j, broker, &progress, b);
}

static void ask_dead(struct job *j, const struct admin_broker *broker, struct slice topic)
{
    struct behind *b = job_take(j, sizeof *b);
    *b = (struct behind){.group = topic};
    job_ask_offsets(j, broker, topic, b);
}

/* --- brokers --- */

static void check_disk(struct job *j, struct slice name, const struct kv_table *kv)
{
    struct slice text = kv_value(kv, "commitLogDiskRatio");
    char copy[24] = "";
    if (!text.n || text.n >= sizeof copy) return;
    memcpy(copy, text.p, text.n);
    int percent = (int)(strtod(copy, NULL) * 100 + 0.5);
    struct slice finding = job_text(j, "%d %% full", percent);
    const char *help =
        "free disk space: lower fileReservedTime, then skylark admin deleteExpiredCommitLog";
    if (percent >= DISK_WRONG_PERCENT) doctor_put(j, VERDICT_WRONG, "disk", name, finding, help);
    else if (percent >= DISK_WARNS_PERCENT) doctor_put(j, VERDICT_LOOK, "disk", name, finding, help);
    else fine(j, "disk", name, finding);
}

static void check_broker(struct job *j, const struct reply *r, struct slice *version)
{
    struct kv_table kv;
    struct slice name = r->broker.name.p ? r->broker.name : r->broker.address, its;
    if (r->code) {
        doctor_put(j, VERDICT_WRONG, "broker", name, r->text,
            reply_is_refusal(r) ? "run doctor as a Super user"
                                : "check that the broker is running, and read its log");
        return;
    }
    if (bean_decode(&kv_table_bean, r->body, job_arena(j), "runtime", &kv)) {
        doctor_put(j, VERDICT_WRONG, "broker", name, SLICE("invalid response"), NULL);
        return;
    }
    its = kv_value(&kv, "brokerVersionDesc");
    fine(j, "broker", name, job_text(j, "reachable, %.*s", SLICE_ARG(its)));
    if (version->p && !slice_eq(*version, its))
        doctor_put(j, VERDICT_LOOK, "version", name,
            job_text(j, "%.*s, but another broker runs %.*s", SLICE_ARG(its), SLICE_ARG(*version)), NULL);
    if (!version->p) *version = its;
    if (slice_eq(kv_value(&kv, "brokerActive"), SLICE("false")))
        doctor_put(j, VERDICT_LOOK, "broker", name, SLICE("is not active"), "skylark admin why send TOPIC");
    check_disk(j, name, &kv);
}

/* Each name server must know each topic of a broker, except the pop retry topics of classes. */
static void check_routes(struct job *j, const struct reply *broker, const struct topic_table *has)
{
    const struct replies *lists = &((struct examination *)j->state)->topic_lists;
    for (size_t i = 0; broker->broker.name.p && i < lists->list.count; i++) {
        const struct reply *r = lists->list.items[i];
        struct arena arena = ARENA_EMPTY;
        struct map known = MAP_EMPTY;
        struct topic_list list;
        size_t routed = 0, expected = 0;
        if (r->code) continue;
        err_t e = bean_decode(&topic_list_bean, r->body, &arena, "topics", &list);
        for (size_t k = 0; !e && k < list.topics.count; k++)
            if (list.topics.items[k].n) map_put(&known, list.topics.items[k], j);
        for (size_t k = 0; k < has->topics.count; k++) {
            if (class_name_in_retry_topic(has->topics.items[k].name).n) continue;
            expected++;
            routed += map_get(&known, has->topics.items[k].name) != NULL;
        }
        doctor_put(j, routed == expected ? VERDICT_FINE : VERDICT_LOOK, "routes",
                   broker->broker.name,
                   job_text(j, "%.*s knows %zu of %zu topics", SLICE_ARG(r->broker.address), routed,
                            expected),
                   "check the broker's namesrvAddr; skylark admin route diff");
        err_free(e);   /* it knows none then, which the row says */
        map_done(&known);
        arena_done(&arena);
    }
}

static void ask_about_groups(struct job *j, const struct reply *r)
{
    struct group_table groups;
    struct topic_table topics;
    if (doctor_is_refused(j, r) || r->code) return;
    if (slice_starts(r->body, SLICE("{\"dataVersion\"")) && memmem(r->body.p, r->body.n, "subscriptionGroupTable", 22)) {
        if (!job_read(j, r, &group_table_bean, &groups)) return;
        for (size_t i = 0; i < groups.groups.count; i++) {
            struct behind *b = job_take(j, sizeof *b);
            b->group = groups.groups.items[i].name;
            ask_group(j, &r->broker, b);
        }
    } else if (job_read(j, r, &topic_table_bean, &topics)) {
        check_routes(j, r, &topics);
        for (size_t i = 0; i < topics.topics.count; i++)
            if (slice_starts(topics.topics.items[i].name, SLICE("%DLQ%"))) ask_dead(j, &r->broker, topics.topics.items[i].name);
    }
}

/* Each broker says how it is, in the answer with a tag. A master also lists its groups and topics. */
static void on_brokers(struct job *j)
{
    struct slice version = {NULL, 0};
    struct replies all = j->replies;
    for (size_t i = 0; i < all.list.count; i++)
        if (all.list.items[i]->tag) check_broker(j, all.list.items[i], &version);
        else ask_about_groups(j, all.list.items[i]);
    job_wait(j, on_groups);
}

void doctor_brokers(struct job *j)
{
    struct all_groups_header *g = job_take(j, sizeof *g);
    struct all_topics_header *t = job_take(j, sizeof *t);
    struct request how = {.code = REQUEST_GET_BROKER_RUNTIME_INFO};
    struct request groups = {.code = REQUEST_GET_ALL_SUBSCRIPTIONGROUP_CONFIG, .kind = &all_groups_kind, .header = g};
    struct request topics = {.code = REQUEST_GET_ALL_TOPIC_CONFIG, .kind = &all_topics_kind, .header = t};
    for (size_t i = 0; i < j->brokers.list.count; i++) {
        const struct admin_broker *b = &j->brokers.list.items[i].broker;
        job_ask(j, b, &how, b);
        if (j->brokers.list.items[i].id) continue;   /* A slave has its master's groups. */
        job_ask(j, b, &groups, NULL);
        job_ask(j, b, &topics, NULL);
    }
    job_wait(j, on_brokers);
}

/* --- name servers --- */

static size_t count_brokers(struct job *j, const struct reply *r)
{
    struct cluster_info info;
    err_t e = bean_decode(&cluster_info_bean, r->body, job_arena(j), "cluster", &info);
    size_t n = e ? 0 : info.brokers.count;
    err_free(e);   /* none then, which the row says */
    return n;
}

static void ask_replicas(struct job *j) { replica_survey_ask(j, doctor_replicas); }

static void on_topic_lists(struct job *j)
{
    ((struct examination *)j->state)->topic_lists = j->replies;
    job_replicas(j, ask_replicas);
}

static void on_names(struct job *j)
{
    bool well = false;
    struct examination *x = j->state = job_take(j, sizeof *x);
    x->checks = OUTCOME_TABLE(&j->outcome, "checks", columns);
    x->checks->has_prose = true;
    for (size_t i = 0; i < j->replies.list.count; i++) {
        const struct reply *r = j->replies.list.items[i];
        size_t n = r->code ? 0 : count_brokers(j, r);
        if (r->code) doctor_put(j, VERDICT_WRONG, "name server", r->broker.address, r->text,
            "check that it is running, or give its address with -n");
        else if (!n)
            doctor_put(j, VERDICT_WRONG, "name server", r->broker.address,
                SLICE("no broker is registered"),
                "check namesrvAddr in the brokers' configuration");
        else fine(j, "name server", r->broker.address, job_text(j, "registered brokers: %zu", n));
        well |= n > 0;
    }
    if (well) {
        job_ask_names(j, &(struct request){.code = REQUEST_GET_ALL_TOPIC_LIST_FROM_NAMESERVER});
        job_wait(j, on_topic_lists);
        return;
    }
    outcome_flag(&j->outcome, "healthy", false);
    job_end(j);
}

static void examine(struct job *j)
{
    struct request r = {.code = REQUEST_GET_BROKER_CLUSTER_INFO};
    job_ask_names(j, &r);
    job_wait(j, on_names);
}

const struct command doctor_commands[] = {
    {.name = "doctor", .start = examine, .timeout_ms = 15000,
     .summary = "Check name servers, brokers, disks and groups; exit status 1 on a problem.",
     .help = "Check all name servers, brokers and consumer groups. Each finding is rated\n"
             "fine, look (a warning) or wrong (an error); the exit status is 1 if any is\n"
             "wrong. Routes, address and disk space are checked on every broker. On Skylark\n"
             "brokers, so are open files, kernel settings, disk sync time, clock, VIP port\n"
             "and the certificate of the gRPC port in the same process, and each online\n"
             "group is diagnosed as by 'why group'. Replication is checked as by 'replica\n"
             "status'. Authentication that is off or only reports, TLS that is not enforced\n"
             "and brokers with different users are warnings. The last column says what to do.\n\n"
             "Example:\n"
             "  skylark admin doctor\n"},
    {.name = NULL},
};
