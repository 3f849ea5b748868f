#include "admin/summary/states.h"

#include "admin/group/group.h"
#include "admin/reader.h"
#include "admin/refusals/survey.h"
#include "admin/topic/topic.h"
#include "base/shell_word.h"
#include "base/text.h"
#include "meta/names.h"

#include <stdlib.h>

enum {
    DIAGNOSIS_TIMEOUT_MS = 3000, /* A broker waits 2 s for its consumers. */
    FINDINGS_MAX = 200,
    READ_WRITE = PERM_READ | PERM_WRITE,
};

struct finding finding_of_unattended_lag(struct job *job, struct slice group, int64_t lag)
{
    struct why_cause cause = {
        SLICE("no_consumer"), true,
        .finding = job_text(job, "lag of %lld message%s, and no consumer is online", (long long)lag,
                            lag == 1 ? "" : "s"),
        .remedy = job_text(job, "skylark admin why group %s", SHELL_WORD(group))};
    struct finding finding = finding_of_cause(&cause, ABOUT_GROUP, group);
    finding.is_consequence = true; /* Of a refusal, if there is one. */
    return finding;
}

struct finding finding_of_closed_topic(struct job *job, struct slice topic, int32_t perm,
                                       bool is_restoring)
{
    struct why_cause cause = {
        SLICE("topic_permission"), true,
        .finding = SLICE("not writable until its restore is finished"),
        .remedy = SLICE("if the restore has stopped, repeat its command or delete the topic")};
    if (!is_restoring) {
        cause.finding = job_text(job, "not %s on any broker that answers (perm=%d)",
                                 perm & PERM_WRITE ? "readable" : "writable", perm);
        cause.remedy =
            job_text(job, "unless that is intended, run 'skylark admin topic update %s --perm RW'",
                     SHELL_WORD(topic));
    }
    struct finding finding = finding_of_cause(&cause, ABOUT_TOPIC, topic);
    finding.is_known_to_why = !(perm & PERM_WRITE);
    return finding;
}

/* --- any subject --- */

static void begin(struct job *job, struct states *states, enum finding_subject about, size_t count,
                  job_phase *next)
{
    *states =
        (struct states){.rows = {job_take(job, (count + 1) * sizeof *states->rows.items), count},
                        .findings = {job_arena(job)},
                        .about = about,
                        .job = job,
                        .job_state = job->state,
                        .next = next};
    job->state = states;
}

static struct subject_state *find_row(const struct states *states, struct slice name)
{
    return bsearch(&name, states->rows.items, states->rows.count, sizeof *states->rows.items,
                   text_order);
}

/* Without a subject, it concerns every row. */
static void add_unchecked(struct states *states, struct slice subject, struct slice why)
{
    struct why_cause cause = {SLICE("not_checked"), .finding = why};
    finding_list_add(&states->findings,
                     finding_of_cause(&cause, subject.p ? states->about : ABOUT_CLUSTER, subject));
}

/* The findings are applied from the mildest on, so the worst has the last word. That a group is
 * offline says more than that a server was not asked. */
static void assign_states(struct job *job)
{
    struct states *states = job->state;
    struct finding_list *findings = &states->findings;
    bool is_partial = false;
    finding_list_rank(findings);
    for (size_t i = findings->all.count; i-- > 0;) {
        const struct finding *finding = &findings->all.items[i];
        struct subject_state *row = find_row(states, finding->subject);
        is_partial |= finding->about == ABOUT_CLUSTER;
        if (row && finding->state != FOUND_OK) row->state = finding->state;
    }
    for (size_t i = 0; is_partial && i < states->rows.count; i++) {
        if (states->rows.items[i].state == FOUND_OK) states->rows.items[i].state = FOUND_UNCHECKED;
    }
    if (findings->all.count > FINDINGS_MAX) findings->all.count = FINDINGS_MAX;
}

static void finish(struct job *job)
{
    const struct states *states = job->state;
    job->state = states->job_state;
    states->next(job);
}

static void note_missing_servers(struct states *states, const struct refusal_survey *survey)
{
    struct job *job = states->job;
    struct buf names = BUF_EMPTY;
    missing_describe(job->admin, &names);
    if (names.n) add_unchecked(states, (struct slice){0}, job_copy(job, buf_slice(&names)));
    buf_done(&names);
    for (size_t i = 0; i < survey->unread.count; i++) {
        const struct pair *server = &survey->unread.items[i];
        add_unchecked(states, (struct slice){0},
                      job_text(job, "refusals at %.*s (%.*s)", SLICE_ARG(server->key),
                               SLICE_ARG(server->value)));
    }
}

static void take_refusals(struct refusal_survey *survey)
{
    struct states *states = survey->ctx;
    for (size_t i = 0; i < survey->list.count && survey->list.items[i].refusal.is_finding; i++) {
        struct finding finding = refusal_finding(survey->admin, &survey->list.items[i]);
        if (finding.about == states->about && find_row(states, finding.subject))
            finding_list_add(&states->findings, finding);
    }
    note_missing_servers(states, survey);
    job_compute(states->job, assign_states, finish);
}

static void ask_refusals(struct job *job)
{
    admin_renew_deadline(job->admin); /* A silent broker has used it up. */
    refusal_survey_start(
        &(struct refusal_survey){job->admin, .done = take_refusals, .ctx = job->state});
}

static bool needs_states(const struct job *job)
{
    return job_reader(job) != READER_PIPE && !admin_options(job->admin)->skips_states;
}

void states_point_to_why(struct job *job, const struct states *states)
{
    const struct finding *worst = states->findings.all.items;
    if (!states->findings.all.count || !finding_is_trouble(worst)) return;
    if (!worst->is_known_to_why) {
        outcome_line(&job->outcome, "For the cause, run 'skylark admin doctor'.");
        return;
    }
    outcome_line(&job->outcome, "For the cause, run 'skylark admin %s %s'.",
                 states->about == ABOUT_GROUP ? "why group" : "why send",
                 SHELL_WORD(worst->subject));
}

static void put_headline(struct job *job, const struct states *states)
{
    const struct finding *worst = states->findings.all.items;
    struct outcome *outcome = &job->outcome;
    if (!states->findings.all.count) {
        bool is_ok = states->rows.items->state == FOUND_OK;
        outcome->headline = is_ok ? SLICE("No trouble found.") : SLICE("No consumer is online.");
        outcome->headline_tone = is_ok ? TONE_GOOD : TONE_PLAIN;
        return;
    }
    char label[FINDING_LABEL_MAX];
    outcome->headline =
        job_text(job, "%s: %.*s", finding_label(worst, label), SLICE_ARG(worst->text));
    outcome->headline_tone = worst->severity <= FINDING_AFFECTED ? TONE_BAD : TONE_WARNING;
    states_point_to_why(job, states);
}

static void end_description(struct job *job)
{
    const struct states *states = job->state;
    if (job_reader(job) == READER_TERMINAL) {
        put_headline(job, states);
    } else {
        outcome_text(&job->outcome, SLICE("state"),
                     slice_text(finding_state_names[states->rows.items->state]));
        finding_list_put(&states->findings, &job->outcome);
    }
    job_end(job);
}

/* Returns NULL if it has ended the job, whose reader gets no state. */
static struct states *begin_description(struct job *job, enum finding_subject about)
{
    if (!needs_states(job)) {
        job_end(job);
        return NULL;
    }
    struct states *states = job->state = job_take(job, sizeof *states);
    begin(job, states, about, 1, end_description);
    return states;
}

/* A broker without a group's topics need not know the group. One slow send is of no topic. */
static bool concerns_subject(const struct finding *finding)
{
    return finding_is_trouble(finding) && !slice_eq(finding->cause, SLICE("group_unknown")) &&
           !slice_eq(finding->cause, SLICE("slow_send"));
}

/* Adds the troubles in a broker's diagnosis. Returns false if it has given none. */
static bool take_causes(struct states *states, const struct reply *reply, struct slice subject,
                        struct why *out)
{
    struct job *job = states->job;
    if (!reply_peek(job, reply, &why_bean, out)) {
        add_unchecked(states, subject,
                      job_text(job, "broker %.*s gave no diagnosis: %.*s",
                               SLICE_ARG(reply->broker.address),
                               SLICE_ARG(reply->code ? reply->text : SLICE("invalid response"))));
        return false;
    }
    for (size_t i = 0; i < out->causes.count; i++) {
        struct finding finding = finding_of_cause(&out->causes.items[i], states->about, subject);
        if (job->brokers.list.count > 1) finding.broker = reply->broker.name;
        if (concerns_subject(&finding)) finding_list_add(&states->findings, finding);
    }
    return true;
}

/* --- groups --- */

static void ask_diagnosis(struct job *job, const struct admin_broker *broker, struct slice group)
{
    struct why_group_header *header = job_take(job, sizeof *header);
    header->consumer_group = group;
    struct request request = {REQUEST_WHY_GROUP, &why_group_kind, header,
                              .timeout_ms = DIAGNOSIS_TIMEOUT_MS};
    job_ask(job, broker, &request, header);
}

static bool has_consumers(const struct why *why)
{
    const struct pair *members = why_find_fact(why, "members");
    return members && !slice_eq(members->value, SLICE("0"));
}

static void take_diagnosis(struct states *states, const struct reply *reply)
{
    struct slice group = ((const struct why_group_header *)reply->tag)->consumer_group;
    struct why why;
    if (!take_causes(states, reply, group, &why)) return;
    if (has_consumers(&why)) find_row(states, group)->state = FOUND_OK;
    const struct pair *left_out = why_find_fact(&why, "notChecked");
    if (left_out && !why_find_fact(&why, "notCheckedIsUsual"))
        add_unchecked(states, group, left_out->value);
}

static void take_diagnoses(struct job *job)
{
    for (size_t i = 0; i < job->replies.list.count; i++)
        take_diagnosis(job->state, job->replies.list.items[i]);
    ask_refusals(job);
}

struct candidate {
    size_t row;
    int64_t priority;
};

static int most_urgent_first(const void *left, const void *right)
{
    const struct candidate *a = left, *b = right;
    if (a->priority != b->priority) return a->priority > b->priority ? -1 : 1;
    return (a->row > b->row) - (a->row < b->row);
}

/* A caller that pages by name shows the last of its first rows. */
static int64_t priority_of(const struct states *states, size_t row, int64_t lag)
{
    const struct admin_first_rows *first = &admin_options(states->job->admin)->first_rows;
    struct slice name_column = slice_text(finding_subject_names[states->about]);
    bool is_by_name =
        !first->sort.n || (slice_eq(first->sort, name_column) && !first->is_descending);
    return is_by_name && row < (size_t)first->count ? INT64_MAX - first->count + (int64_t)row : lag;
}

/* Rates what the listing shows. Returns for each row whether it is to be diagnosed. */
static const bool *choose_groups(struct states *states, const struct group_summaries *groups,
                                 size_t limit)
{
    struct job *job = states->job;
    struct candidate *online = job_take(job, (groups->rows.count + 1) * sizeof *online);
    size_t count = 0;
    for (size_t i = 0; i < groups->rows.count; i++) {
        const struct group_summary *group = &groups->rows.items[i];
        bool is_own = !group_is_internal(group->name) && !group_name_is_system(group->name);
        states->rows.items[i] =
            (struct subject_state){group->name, group->consumers ? FOUND_UNCHECKED : FOUND_OFFLINE};
        if (group->consumers > 0)
            online[count++] = (struct candidate){i, priority_of(states, i, group->lag)};
        else if (!group->consumers && group->lag > 0 && is_own)
            finding_list_add(&states->findings,
                             finding_of_unattended_lag(job, group->name, group->lag));
    }
    qsort(online, count, sizeof *online, most_urgent_first);
    bool *is_chosen = job_take(job, groups->rows.count + 1);
    for (size_t i = 0; i < count && i < limit; i++)
        is_chosen[online[i].row] = true;
    return is_chosen;
}

void states_of_groups(struct job *job, const struct listings *all,
                      const struct group_summaries *groups, size_t limit, struct states *out,
                      job_phase *next)
{
    begin(job, out, ABOUT_GROUP, groups->rows.count, next);
    const bool *is_chosen = choose_groups(out, groups, limit);
    admin_renew_deadline(job->admin);
    for (size_t i = 0; i < all->list.count; i++) {
        const struct listing *listing = &all->list.items[i];
        if (listing->reply->code) add_unchecked(out, (struct slice){0}, listing->reply->text);
        for (size_t k = 0; k < listing->groups.rows.count; k++) {
            const struct group_summary *part = &listing->groups.rows.items[k];
            if (part->consumers <= 0 && part->lag <= 0) continue;
            const struct subject_state *row = find_row(out, part->name);
            if (row && is_chosen[row - out->rows.items])
                ask_diagnosis(job, &listing->reply->broker, part->name);
        }
    }
    job_wait(job, take_diagnoses);
}

void states_end_with_group(struct job *job, const struct group_summary *group)
{
    struct states *states = begin_description(job, ABOUT_GROUP);
    if (!states) return;
    struct group_summary row = *group;
    size_t limit = param_has(job->params, "no-diagnosis") ? 0 : 1;
    const bool *is_chosen =
        choose_groups(states, &(struct group_summaries){.rows = {&row, 1}}, limit);
    admin_renew_deadline(job->admin);
    for (size_t i = 0; *is_chosen && i < job->brokers.list.count; i++)
        ask_diagnosis(job, &job->brokers.list.items[i].broker, group->name);
    job_wait(job, take_diagnoses);
}

/* --- topics --- */

static bool is_own_topic(struct slice name)
{
    return !topic_is_of_group(name) && !topic_is_internal(name);
}

bool states_can_diagnose_topic(const struct topic_summary *topic)
{
    return is_own_topic(topic->name) && !topic->hidden;
}

void states_ask_about_topic(struct job *job, const struct admin_broker *broker, struct slice topic)
{
    struct why_send_header *header = job_take(job, sizeof *header);
    header->topic = topic;
    header->is_brief = true;
    header_set(header, why_send, is_brief);
    struct request request = {REQUEST_WHY_SEND, &why_send_kind, header,
                              .timeout_ms = DIAGNOSIS_TIMEOUT_MS};
    job_ask(job, broker, &request, header);
}

static void take_topic_diagnoses(struct job *job)
{
    for (size_t i = 0; i < job->replies.list.count; i++) {
        const struct reply *reply = job->replies.list.items[i];
        struct why why;
        take_causes(job->state, reply, ((const struct why_send_header *)reply->tag)->topic, &why);
    }
    ask_refusals(job);
}

/* Returns whether the brokers have more to say about it. */
static bool rate_topic(struct states *states, size_t row, struct slice name, int32_t perm,
                       bool is_restoring)
{
    states->rows.items[row] = (struct subject_state){name, FOUND_OK};
    if (!is_own_topic(name)) return false;
    if ((perm & READ_WRITE) == READ_WRITE && !is_restoring) return true;
    finding_list_add(&states->findings,
                     finding_of_closed_topic(states->job, name, perm, is_restoring));
    return false;
}

/* Rates what the listing shows. Returns for each row whether it is to be diagnosed. */
static const bool *choose_topics(struct states *states, const struct topic_totals *topics)
{
    struct job *job = states->job;
    struct candidate *open = job_take(job, (topics->rows.count + 1) * sizeof *open);
    size_t count = 0;
    for (size_t i = 0; i < topics->rows.count; i++) {
        const struct topic_total *total = &topics->rows.items[i];
        const struct topic_summary *topic = &total->summary;
        if (!rate_topic(states, i, topic->name, topic->perm | total->perm_elsewhere,
                        topic->restoring.n > 0))
            continue;
        states->rows.items[i].state = FOUND_UNCHECKED;
        if (!topic->hidden)
            open[count++] = (struct candidate){i, priority_of(states, i, topic->in_tps > 0)};
    }
    qsort(open, count, sizeof *open, most_urgent_first);
    bool *is_chosen = job_take(job, topics->rows.count + 1);
    for (size_t i = 0; i < count && i < STATES_DIAGNOSED_DEFAULT; i++) {
        is_chosen[open[i].row] = true;
        states->rows.items[open[i].row].state = FOUND_OK;
    }
    return is_chosen;
}

void states_of_topics(struct job *job, const struct listings *all,
                      const struct topic_totals *topics, struct states *out, job_phase *next)
{
    begin(job, out, ABOUT_TOPIC, topics->rows.count, next);
    const bool *is_chosen = choose_topics(out, topics);
    admin_renew_deadline(job->admin);
    for (size_t i = 0; i < all->list.count; i++) {
        const struct listing *listing = &all->list.items[i];
        for (size_t k = 0; k < listing->topics.rows.count; k++) {
            const struct subject_state *row = find_row(out, listing->topics.rows.items[k].name);
            if (row && is_chosen[row - out->rows.items])
                states_ask_about_topic(job, &listing->reply->broker, row->name);
        }
    }
    job_wait(job, take_topic_diagnoses);
}

void states_end_with_topic(struct job *job, struct slice topic, int32_t perm, bool is_restoring)
{
    struct states *states = begin_description(job, ABOUT_TOPIC);
    if (!states) return;
    bool is_open = rate_topic(states, 0, topic, perm, is_restoring);
    admin_renew_deadline(job->admin);
    for (size_t i = 0; is_open && i < job->brokers.list.count; i++) {
        const struct admin_broker *broker = &job->brokers.list.items[i].broker;
        if (!missing_is_silent(job->admin, broker->address))
            states_ask_about_topic(job, broker, topic);
    }
    job_wait(job, take_topic_diagnoses);
}
