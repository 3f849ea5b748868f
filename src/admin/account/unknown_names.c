#include "admin/account/unknown_names.h"

#include "admin/loss/loss.h"
#include "admin/rollout.h"
#include "base/edit_distance.h"
#include "base/map.h"
#include "base/text.h"
#include "meta/names.h"

enum { BYTES_PER_EDIT = 3, EDITS_MAX = 2, SIMILAR_MAX = 3 };

/* The topics or the groups that the resources name. */
struct named {
    bool is_topic;
    struct account_texts names;
};

struct name_check {
    struct named topics, groups;
    struct replies replies;
    void *state;
    job_phase *next;
};

/* Prefixes and MQTT filters are no valid names, and light queues are in no table. */
static bool is_literal(struct slice name, bool is_topic)
{
    err_t e = is_topic ? topic_name_check(name) : group_name_check(name);
    bool is_valid = !e;
    err_free(e);
    return is_valid && !slice_starts(name, SLICE("%LMQ%")) && !topic_name_is_retry(name);
}

static struct named find_named(struct job *j, struct slice resources, bool is_topic)
{
    struct named named = {is_topic, account_split(j, resources)};
    size_t kept = 0;
    for (size_t i = 0; i < named.names.count; i++) {
        struct slice name = named.names.items[i], type;
        if (slice_split(&name, ':', &type) && text_eq_nocase(type, is_topic ? "Topic" : "Group") &&
            is_literal(name, is_topic))
            named.names.items[kept++] = name;
    }
    named.names.count = kept;
    return named;
}

/* Returns false if the reply is not a whole table. */
static bool read_table(struct job *j, struct reply *r, bool is_topic, struct map *existing)
{
    struct topic_table topics = {0};
    struct group_table groups = {0};
    if (r->code || r->heard.gap.n) return false;
    err_t e = is_topic ? bean_decode(&topic_table_bean, r->body, job_arena(j), "topics", &topics)
                       : bean_decode(&group_table_bean, r->body, job_arena(j), "groups", &groups);
    if (e) {
        err_drop(e, "the change stands without the note");
        return false;
    }
    for (size_t i = 0; i < topics.topics.count; i++)
        map_put(existing, topics.topics.items[i].name, r);
    for (size_t i = 0; i < groups.groups.count; i++)
        map_put(existing, groups.groups.items[i].name, r);
    return true;
}

static void put_similar(const struct map *existing, struct slice name, struct buf *out)
{
    size_t edits = name.n / BYTES_PER_EDIT < EDITS_MAX ? name.n / BYTES_PER_EDIT : EDITS_MAX;
    const struct map_entry *entry;
    for (size_t at = 0, count = 0; count < SIMILAR_MAX && (entry = map_next(existing, &at));) {
        struct slice other = entry->key;
        if (other.n > name.n + edits || name.n > other.n + edits) continue;
        if (edit_distance(name, other) > edits) continue;
        buf_printf(out, "%s%.*s", count++ ? ", " : "; similar names: ", SLICE_ARG(other));
    }
}

static const char *describe_scope(struct job *j)
{
    if (admin_missing(j->admin)->ignores_groups) return " on this broker";
    bool has_cluster = param_has(j->params, "cluster") || param_has(j->params, "clusterName");
    return has_cluster ? " in this cluster" : "";
}

static void note_unknown(struct job *j, const struct named *named)
{
    struct map existing = MAP_EMPTY;
    bool is_whole = true;
    for (size_t i = 0; is_whole && i < j->replies.list.count; i++) {
        struct reply *r = j->replies.list.items[i];
        if (r->tag == named) is_whole = read_table(j, r, named->is_topic, &existing);
    }
    for (size_t i = 0; is_whole && i < named->names.count; i++) {
        struct slice name = named->names.items[i];
        if (map_get(&existing, name)) continue;
        struct buf text = BUF_EMPTY;
        buf_printf(&text, "%s %.*s does not exist%s", named->is_topic ? "topic" : "group",
                   SLICE_ARG(name), describe_scope(j));
        put_similar(&existing, name, &text);
        loss_note(j, (const char *)job_copy(j, buf_slice(&text)).p);
        buf_done(&text);
    }
    map_done(&existing);
}

static void on_tables(struct job *j)
{
    const struct name_check *check = j->state;
    note_unknown(j, &check->topics);
    note_unknown(j, &check->groups);
    missing_clear(j->admin, MISSING_REPLIES); /* No server was missing before these requests. */
    j->state = check->state;
    j->replies = check->replies;
    check->next(j);
}

static void ask_table(struct job *j, const struct admin_broker *broker, const struct named *named)
{
    struct request r = {.code = named->is_topic ? REQUEST_GET_ALL_TOPIC_CONFIG
                                                : REQUEST_GET_ALL_SUBSCRIPTIONGROUP_CONFIG,
                        .timeout_ms = job_probe_timeout_ms(j)};
    if (named->names.count) job_ask(j, broker, &r, named);
}

/* A broker group that was left out may have the name. */
static bool has_reached_all(struct job *j)
{
    for (size_t i = 0; i < j->replies.list.count; i++) {
        if (j->replies.list.items[i]->code) return false;
    }
    return !j->failures.list.count && !j->absent.list.count && !j->masterless.list.count &&
           !j->behind.count && !missing_list(j->admin, MISSING_ANY).list.count;
}

void account_note_unknown_names(struct job *j, struct slice resources, job_phase *next)
{
    struct members masters = rollout_masters(j);
    if (!loss_shows_notes(j) || j->has_layout || !masters.list.count || !has_reached_all(j)) {
        next(j);
        return;
    }
    struct name_check *check = job_take(j, sizeof *check);
    *check = (struct name_check){find_named(j, resources, true), find_named(j, resources, false),
                                 j->replies, j->state, next};
    j->state = check;
    for (size_t i = 0; i < masters.list.count; i++) {
        ask_table(j, &masters.list.items[i].broker, &check->topics);
        ask_table(j, &masters.list.items[i].broker, &check->groups);
    }
    job_wait(j, on_tables);
}
