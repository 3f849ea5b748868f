#include "admin/rollout.h"

#include "base/config/config_rules.h"

#include <stdlib.h>

enum { PROBE_MAX_MS = 5000, FIRST_POLL_MS = 5, POLL_MAX_MS = 200 };

/* A registered broker. */
struct target {
    struct member member;
    bool is_chosen;  /* The change concerns it. */
    bool is_unknown; /* It has not said whether it is managed. */
    bool is_awaited;
    struct definitions_report report;
    struct target *writer; /* NULL unless it shares its definitions. */
    int64_t goal;          /* Of a writer: the sequence that the others must reach, or -1. */
};

struct rollout {
    struct rollout_choice choice;
    struct target *first, *end; /* Sorted by name. */
    job_phase *next;
    struct replies results;
    int64_t progress_ms, poll_ms;
};

static int64_t probe_timeout_ms(const struct job *j)
{
    return job_probe_timeout_ms(j) < PROBE_MAX_MS ? job_probe_timeout_ms(j) : PROBE_MAX_MS;
}

void rollout_ask_report(struct job *j, const struct admin_broker *broker, bool with_members,
                        const void *tag)
{
    struct get_definitions_status_header *h = job_take(j, sizeof *h);
    h->members = with_members;
    if (with_members) header_set(h, get_definitions_status, members);
    struct request r = {REQUEST_GET_DEFINITIONS_STATUS, &get_definitions_status_kind, h,
                        .timeout_ms = probe_timeout_ms(j)};
    job_ask(j, broker, &r, tag);
}

bool rollout_read_report(struct job *j, struct reply *r, struct definitions_report *out)
{
    struct definitions_report report;
    if (r->code) return false;
    err_t e = bean_decode(&definitions_report_bean, r->body, job_arena(j), "status", &report);
    r->code = err_code(e);
    if (e)
        r->text = job_copy(j, slice_text(err_text(e)));
    else
        *out = report;
    err_free(e); /* The reply has it. */
    return !r->code;
}

/* --- finding the writers --- */

static bool is_in_route(const struct job *j, struct slice name)
{
    for (size_t i = 0; i < j->route.brokers.count; i++)
        if (slice_eq(j->route.brokers.items[i].name, name)) return true;
    return false;
}

static bool is_concerned(const struct job *j, struct slice cluster)
{
    for (size_t i = 0; i < j->route.brokers.count; i++)
        if (slice_eq(j->route.brokers.items[i].cluster, cluster)) return true;
    return !j->rollout->choice.topic.p;
}

/* Returns the writer that lists this group as a member, or NULL. */
static struct target *writer_of_member(const struct job *j, const struct admin_broker *group)
{
    for (struct target *t = j->rollout->first; t < j->rollout->end; t++) {
        if (t->writer != t || !slice_eq(t->member.broker.cluster, group->cluster)) continue;
        for (size_t i = 0; i < t->report.members.count; i++)
            if (slice_eq(t->report.members.items[i].name, group->name)) return t;
    }
    return NULL;
}

/* Leaves the groups that the change concerns, and that will not catch up by themselves. */
static void keep_missed(struct job *j, struct admin_failures *groups, bool are_registered)
{
    size_t kept = 0;
    for (size_t i = 0; i < groups->list.count; i++) {
        const struct admin_broker *group = &groups->list.items[i].broker;
        if (are_registered && j->rollout->choice.topic.p && !is_in_route(j, group->name)) continue;
        if (is_concerned(j, group->cluster) && !writer_of_member(j, group))
            groups->list.items[kept++] = groups->list.items[i];
    }
    groups->list.count = kept;
}

static void keep_writers(struct job *j)
{
    for (size_t i = 0; i < j->replies.list.count; i++) {
        struct reply *r = j->replies.list.items[i];
        rollout_read_report(j, r, &((struct target *)r->tag)->report);
    }
    j->brokers.list.count = 0;
    for (struct target *t = j->rollout->first; t < j->rollout->end; t++) {
        if (t->is_unknown) t->writer = writer_of_member(j, &t->member.broker);
        if (t->writer ? t->writer == t : t->is_chosen)
            j->brokers.list.items[j->brokers.list.count++] = t->member;
    }
    keep_missed(j, &j->masterless, true);
    keep_missed(j, &j->absent, false);
    if (!j->brokers.list.count) {
        job_fail(j, err_new(ERR_NOT_FOUND, "no master of the cluster has topic \"%.*s\"",
                            SLICE_ARG(j->topic)));
        return;
    }
    /* A broker needs its own timeout to say that etcd does not answer. */
    if (j->replies.list.count) admin_restart_deadline(j->admin);
    j->rollout->next(j);
}

static bool have_same_source(const struct target *a, const struct target *b)
{
    return definitions_report_is_managed(&a->report) && a->report.mode == b->report.mode &&
           slice_eq(a->report.source_id, b->report.source_id);
}

/* Commands read from the writer what they change, so it should have the newest copy. */
static bool is_better_writer(const struct target *a, const struct target *b)
{
    if (!a->report.problem.n != !b->report.problem.n) return !a->report.problem.n;
    return a->report.sequence > b->report.sequence;
}

static void choose_writer(struct job *j, struct target *first)
{
    struct target *best = first;
    for (struct target *t = j->rollout->first; t < j->rollout->end; t++) {
        if (t->is_chosen && have_same_source(t, first) && is_better_writer(t, best)) best = t;
    }
    for (struct target *t = j->rollout->first; t < j->rollout->end; t++) {
        if (have_same_source(t, first)) t->writer = best;
    }
    rollout_ask_report(j, &best->member.broker, true, best);
}

static void choose_writers(struct job *j)
{
    for (size_t i = 0; i < j->replies.list.count; i++) {
        struct reply *r = j->replies.list.items[i];
        struct target *t = (struct target *)r->tag;
        t->is_unknown = !rollout_read_report(j, r, &t->report) && r->code != ERR_NOT_SUPPORTED;
        struct slice key = j->rollout->choice.key;
        if (key.n && config_is_of_machine(key, t->report.mode == DEFINITIONS_MODE_ETCD))
            t->report.mode = DEFINITIONS_MODE_LOCAL;
    }
    for (struct target *t = j->rollout->first; t < j->rollout->end; t++) {
        if (t->is_chosen && !t->writer && definitions_report_is_managed(&t->report))
            choose_writer(j, t);
    }
    job_wait(j, keep_writers);
}

static void ask_reports(struct job *j)
{
    struct rollout *rollout = j->rollout;
    rollout->first = rollout->end = job_take(j, j->brokers.list.count * sizeof *rollout->first);
    for (size_t i = 0; i < j->brokers.list.count; i++) {
        struct target *t = rollout->end++;
        const struct admin_broker *broker = &t->member.broker;
        t->member = j->brokers.list.items[i];
        t->is_chosen = !broker->name.p || !rollout->choice.topic.p || is_in_route(j, broker->name);
        if (!broker->name.p || t->member.id || rollout->choice.is_local) continue;
        if (is_concerned(j, broker->cluster)) rollout_ask_report(j, broker, false, t);
    }
    job_wait(j, choose_writers);
}

/* A master that does not answer, or fails, may have the topic, like one that is down. */
static void take_holder(struct job *j, const struct reply *r)
{
    if (r->code && r->code != ERR_TOPIC_NOT_FOUND && r->code != ERR_NO_PERMISSION) {
        struct admin_failure *slot = arena_list_add(job_arena(j), (void **)&j->absent.list.items,
                                                    &j->absent.list.count, sizeof *slot);
        if (slot) *slot = (struct admin_failure){r->broker, r->text, r->silent};
    }
    for (size_t i = 0; !r->code && i < j->cluster.brokers.count; i++) {
        if (slice_eq(j->cluster.brokers.items[i].name, r->broker.name))
            j->route.brokers.items[j->route.brokers.count++] = j->cluster.brokers.items[i];
    }
}

static void choose_brokers(struct job *j, job_phase *next)
{
    if (j->rollout->choice.with_slaves)
        job_all_brokers(j, next);
    else
        job_brokers(j, next);
}

static void find_brokers(struct job *j)
{
    choose_brokers(j, ask_reports);
}

static void add_holders(struct job *j)
{
    size_t routed = j->route.brokers.count;
    struct route_broker *all = job_take(j, (routed + j->cluster.brokers.count + 1) * sizeof *all);
    if (routed) memcpy(all, j->route.brokers.items, routed * sizeof *all);
    j->route.brokers.items = all;
    for (size_t i = 0; i < j->replies.list.count; i++)
        take_holder(j, j->replies.list.items[i]);
    if (j->replies.list.count) admin_restart_deadline(j->admin);
    if (j->route.brokers.count)
        ask_reports(j);
    else /* This fails with the name server's error, unless the topic has just been created. */
        job_topic_masters(j, j->topic, find_brokers);
}

/* A name server can have missed a registration, so the masters outside the route are asked.
 * RocketMQ 4 has no request for one topic's configuration. */
static void ask_other_masters(struct job *j)
{
    struct topic_stats_header *h = job_take(j, sizeof *h);
    h->topic = j->topic;
    struct request r = {REQUEST_GET_TOPIC_STATS_INFO, &topic_stats_kind, h,
                        .timeout_ms = probe_timeout_ms(j)};
    for (size_t i = 0; i < j->brokers.list.count; i++) {
        const struct member *member = &j->brokers.list.items[i];
        if (!member->id && !is_in_route(j, member->broker.name))
            job_ask(j, &member->broker, &r, NULL);
    }
    job_wait(j, add_holders);
}

static void find_holders(struct job *j)
{
    if (j->brokers.list.items[0].broker.name.p)
        job_route(j, j->rollout->choice.topic, false, ask_other_masters);
    else
        ask_reports(j);
}

void rollout_find(struct job *j, struct rollout_choice choice, job_phase *next)
{
    j->rollout = job_take(j, sizeof *j->rollout);
    *j->rollout = (struct rollout){.choice = choice, .next = next};
    choose_brokers(j, choice.topic.p ? find_holders : ask_reports);
}

void rollout_find_writers(struct job *j, job_phase *next)
{
    rollout_find(j, (struct rollout_choice){0}, next);
}

void rollout_find_writers_and_slaves(struct job *j, job_phase *next)
{
    rollout_find(j, (struct rollout_choice){.with_slaves = true}, next);
}

static const struct target *find_master(const struct job *j, struct slice name)
{
    for (struct target *t = j->rollout->first; t < j->rollout->end; t++) {
        if (!t->member.id && slice_eq(t->member.broker.name, name)) return t;
    }
    return NULL;
}

bool rollout_is_shared(const struct job *j, const struct admin_broker *writer)
{
    const struct target *t = find_master(j, writer->name);
    return t && t->writer;
}

static int compare_names(const void *a, const void *b)
{
    return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

struct rollout_names rollout_group_names(struct job *j)
{
    size_t most = 0;
    for (struct target *t = j->rollout->first; t < j->rollout->end; t++) {
        most += 1 + t->report.members.count;
    }
    struct rollout_names names = {job_take(j, most * sizeof *names.items), 0};
    for (struct target *t = j->rollout->first; t < j->rollout->end; t++) {
        if (!t->member.id) names.items[names.count++] = t->member.broker.name;
        for (size_t i = 0; i < t->report.members.count; i++) {
            struct slice name = t->report.members.items[i].name;
            if (!find_master(j, name)) names.items[names.count++] = name;
        }
    }
    qsort(names.items, names.count, sizeof *names.items, compare_names);
    return names;
}

static void add_member(struct job *j, struct members *to, struct member member)
{
    struct member *slot =
        arena_list_add(job_arena(j), (void **)&to->list.items, &to->list.count, sizeof *slot);
    if (slot) *slot = member;
}

struct members rollout_masters(struct job *j)
{
    struct members masters = {0};
    for (struct target *t = j->rollout->first; t < j->rollout->end; t++) {
        if (!t->member.id && (t->is_chosen || t->writer)) add_member(j, &masters, t->member);
    }
    return masters;
}

struct members rollout_down_members(struct job *j)
{
    struct members down = {0};
    for (struct target *t = j->rollout->first; t < j->rollout->end; t++) {
        for (size_t i = 0; i < t->report.members.count; i++) {
            struct slice name = t->report.members.items[i].name;
            if (!find_master(j, name)) add_member(j, &down, (struct member){.broker.name = name});
        }
    }
    return down;
}

/* --- sending --- */

void rollout_ask(struct job *j, const struct admin_broker *writer, const struct request *r,
                 const void *tag)
{
    const struct target *t = find_master(j, writer->name);
    struct request scoped = *r;
    if (t && (t->writer || t->is_unknown)) {
        struct frame_field *fields = job_take(j, (r->extra_count + 2) * sizeof *fields);
        if (r->extra_count) memcpy(fields, r->extra, r->extra_count * sizeof *fields);
        fields[scoped.extra_count++] = (struct frame_field){SCOPE_FIELD, SCOPE_CLUSTER};
        if (j->rollout->choice.keep.p)
            fields[scoped.extra_count++] =
                (struct frame_field){KEEP_FIELD, j->rollout->choice.keep};
        scoped.extra = fields;
    }
    job_ask(j, writer, &scoped, tag);
}

void rollout_ask_all(struct job *j, const struct request *r, job_phase *next)
{
    for (size_t i = 0; i < j->brokers.list.count; i++)
        rollout_ask(j, &j->brokers.list.items[i].broker, r, &j->brokers.list.items[i]);
    rollout_wait(j, next);
}

/* --- waiting --- */

static void note_down(struct job *j, struct slice name)
{
    for (size_t i = 0; i < j->behind.count; i++)
        if (slice_eq(j->behind.items[i], name)) return;
    struct slice *slot =
        arena_list_add(job_arena(j), (void **)&j->behind.items, &j->behind.count, sizeof *slot);
    if (slot) *slot = name;
}

/* Keeps the results sorted by name, which decides the queues of an ordered topic. */
static void add_result(struct job *j, const struct target *t)
{
    struct replies *results = &j->rollout->results;
    for (size_t i = 0; i < results->list.count; i++)
        if (slice_eq(results->list.items[i]->broker.name, t->member.broker.name)) return;
    struct reply **slot = arena_list_add(job_arena(j), (void **)&results->list.items,
                                         &results->list.count, sizeof(struct reply *));
    if (!slot) return;
    for (; slot > results->list.items; slot--) {
        if (slice_compare(slot[-1]->broker.name, t->member.broker.name) <= 0) break;
        *slot = slot[-1];
    }
    *slot = job_take(j, sizeof **slot);
    (*slot)->broker = t->member.broker;
}

/* Returns whether the wait for this group goes on. */
static bool judge_progress(struct job *j, struct target *t, struct reply *r)
{
    int64_t before = t->report.sequence;
    bool has_report = rollout_read_report(j, r, &t->report);
    if (t->report.sequence > before) j->rollout->progress_ms = job_mono_ms(j);
    /* The caller was admitted before, so the change has ended the caller's own login there. */
    if (has_report ? t->report.sequence >= t->writer->goal
                   : reply_is_refusal(r) && !t->is_unknown) {
        if (t->is_chosen) add_result(j, t);
    } else if (r->silent) {
        note_down(j, t->member.broker.name);
    } else if (!reply_is_refusal(r) &&
               job_mono_ms(j) - j->rollout->progress_ms < 3 * probe_timeout_ms(j)) {
        return true;
    } else {
        struct slice why = has_report ? t->report.problem : r->text;
        job_note_failure(j, r,
                         job_text(j, "the change is saved, but is not in effect there yet%s%.*s",
                                  why.n ? ": " : "", SLICE_ARG(why)));
    }
    return false;
}

static void ask_progress(struct job *j);

static void read_progress(struct job *j)
{
    struct rollout *rollout = j->rollout;
    bool waits = false;
    for (size_t i = 0; i < j->replies.list.count; i++) {
        struct target *t = (struct target *)j->replies.list.items[i]->tag;
        t->is_awaited = judge_progress(j, t, j->replies.list.items[i]);
        waits |= t->is_awaited;
    }
    if (j->replies.list.count) admin_restart_deadline(j->admin);
    if (waits) {
        job_pause(j, rollout->poll_ms, ask_progress);
        if (rollout->poll_ms < POLL_MAX_MS) rollout->poll_ms += rollout->poll_ms / 2;
        return;
    }
    j->replies = rollout->results;
    rollout->next(j);
}

static void ask_progress(struct job *j)
{
    for (struct target *t = j->rollout->first; t < j->rollout->end; t++) {
        if (t->is_awaited) rollout_ask_report(j, &t->member.broker, false, t);
    }
    job_wait(j, read_progress);
}

static void read_goals(struct job *j)
{
    for (size_t i = 0; i < j->replies.list.count; i++) {
        struct reply *r = j->replies.list.items[i];
        struct target *writer = (struct target *)r->tag;
        /* If the writer cannot tell, the change has at least the next number. */
        struct definitions_report after = {.sequence = writer->report.sequence + 1};
        rollout_read_report(j, r, &after);
        writer->goal = after.sequence;
        for (size_t k = 0; k < writer->report.members.count; k++) {
            struct slice name = writer->report.members.items[k].name;
            if (!find_master(j, name)) note_down(j, name);
        }
    }
    for (struct target *t = j->rollout->first; t < j->rollout->end; t++) {
        t->is_awaited = t->writer && t->writer != t && t->writer->goal >= 0;
    }
    j->rollout->progress_ms = job_mono_ms(j);
    j->rollout->poll_ms = FIRST_POLL_MS;
    ask_progress(j);
}

/* Without any reply, the changes were those of earlier phases. */
static bool has_accepted(const struct replies *replies, const struct target *writer)
{
    for (size_t i = 0; i < replies->list.count; i++) {
        const struct reply *r = replies->list.items[i];
        if (!r->code && slice_eq(r->broker.name, writer->member.broker.name)) return true;
    }
    return !replies->list.count;
}

static void ask_goals(struct job *j)
{
    j->rollout->results = j->replies;
    for (struct target *t = j->rollout->first; t < j->rollout->end; t++) {
        t->goal = -1;
        if (t->writer != t || !has_accepted(&j->replies, t)) continue;
        admin_restart_deadline(j->admin);
        rollout_ask_report(j, &t->member.broker, false, t);
    }
    job_wait(j, read_goals);
}

void rollout_wait(struct job *j, job_phase *next)
{
    j->rollout->next = next;
    job_wait(j, ask_goals);
}
