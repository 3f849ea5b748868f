#include "admin/why_findings.h"

#include "admin/refusals/survey.h"
#include "base/text.h"

#define SUMMARY "summary"

struct collector {
    struct finding_list list;
    const struct admin_reasons *reasons;
    enum finding_subject about;
    struct slice subject;
    bool is_group_known; /* To any broker. */
};

static bool has_cause(const struct why *why, struct slice name)
{
    for (size_t i = 0; i < why->causes.count; i++) {
        if (slice_eq(why->causes.items[i].name, name)) return true;
    }
    return false;
}

static bool is_group_known(const struct admin_reasons *reasons)
{
    for (size_t i = 0; i < reasons->list.count; i++) {
        const struct why *why = &reasons->list.items[i].why;
        if (why_find_fact(why, "members") && !has_cause(why, SLICE("group_unknown"))) return true;
    }
    return false;
}

static void add_cause(struct collector *c, const struct admin_reason *reason,
                      const struct why_cause *cause)
{
    struct finding finding = finding_of_cause(cause, c->about, c->subject);
    struct slice broker = reason->broker.name.n ? reason->broker.name : reason->broker.address;
    /* A refusal names its own server, and is the same in every answer. */
    bool is_of_cluster = slice_starts(cause->name, SLICE("refused"));
    if (finding.state == FOUND_DOWN) {
        finding.about = ABOUT_BROKER;
        finding.subject = broker;
    }
    if (c->reasons->list.count > 1 && !is_of_cluster) finding.broker = broker;
    /* Two brokers' summaries may say opposite things. */
    if (slice_eq(cause->name, SLICE(SUMMARY))) finding.class_id = cause->finding;
    finding_list_add(&c->list, finding);
}

/* The first sentence is the observation, and the others are its remedy. */
static void add_sentence(struct collector *c, const struct admin_reason *reason, const char *name,
                         bool is_warning, struct slice sentence)
{
    struct why_cause cause = {slice_text(name), is_warning, .finding = sentence};
    const uint8_t *end = sentence.n ? memmem(sentence.p, sentence.n, ". ", 2) : NULL;
    if (end) {
        cause.finding.n = (size_t)(end - sentence.p);
        cause.remedy = slice_skip(sentence, cause.finding.n + 2);
    }
    if (sentence.n) add_cause(c, reason, &cause);
}

static bool repeats_cause(const struct why *why, struct slice sentence)
{
    for (size_t i = 0; i < why->causes.count; i++) {
        const struct why_cause *cause = &why->causes.items[i];
        if (cause->warning || slice_starts(sentence, cause->finding)) return true;
    }
    return false;
}

/* The answer about a message begins with its causes, and then says where the message is. */
static struct slice skip_causes(const struct why *why, struct slice sentence)
{
    for (size_t i = 0; i < why->causes.count; i++) {
        const struct why_cause *cause = &why->causes.items[i];
        size_t length = cause->finding.n + cause->remedy.n + 2 * strlen(". ");
        if (slice_starts(sentence, cause->finding) && length <= sentence.n)
            sentence = slice_skip(sentence, length);
    }
    return sentence;
}

/* A missing right is only in the sentence. So is an obstacle, at brokers up to 0.4.0. */
static void add_summary(struct collector *c, const struct admin_reason *reason)
{
    const struct why *why = &reason->why;
    struct slice sentence =
        why_strip_unchecked(reason->summary.p ? reason->summary : why->sentence);
    const struct pair *permission = why_find_fact(why, "permission");
    if (permission && slice_starts(sentence, permission->value) && !has_cause(why, permission->key))
        add_sentence(c, reason, "permission", true, permission->value);
    else if (why->copies.count && why->causes.count)
        add_sentence(c, reason, "message", false, skip_causes(why, sentence));
    else if (repeats_cause(why, sentence))
        return;
    else if (why_find_fact(why, "sendVerdict") && !why_accepts_sends(why))
        add_sentence(c, reason, "obstacle", true, sentence);
    else
        add_sentence(c, reason, SUMMARY, false, sentence);
}

/* Consumers register only with the brokers of their topics, so the others need not know them. */
static bool is_bystander(const struct collector *c, const struct why *why)
{
    return c->is_group_known && has_cause(why, SLICE("group_unknown")) &&
           !has_cause(why, SLICE("refused")) && !has_cause(why, SLICE("no_consumer"));
}

static void add_answer(struct collector *c, const struct admin_reason *reason)
{
    const struct why *why = &reason->why;
    if (reason->absence == BROKER_IS_DOWN) {
        add_sentence(c, reason, "broker_down", true, why->sentence);
        return;
    }
    if (reason->absence == BROKER_CANNOT_EXPLAIN) {
        add_cause(c, reason, &(struct why_cause){SLICE("not_checked"), .finding = why->sentence});
        return;
    }
    if (is_bystander(c, why)) return;
    add_summary(c, reason);
    for (size_t i = 0; i < why->causes.count; i++)
        add_cause(c, reason, &why->causes.items[i]);
    const struct pair *left_out = why_find_fact(why, "notChecked");
    if (left_out && !why_find_fact(why, "notCheckedIsUsual"))
        add_cause(c, reason, &(struct why_cause){SLICE("not_checked"), .finding = left_out->value});
}

bool why_explains_silence(struct slice cause)
{
    return slice_eq(cause, SLICE(WHY_NO_PRODUCER)) || slice_starts(cause, SLICE(WHY_GUESS));
}

/* That one broker has nothing to report is of no interest beside another's trouble. */
static void drop_summaries(struct finding_list *list)
{
    size_t kept = 0;
    for (size_t i = 0; i < list->all.count; i++) {
        struct slice cause = list->all.items[i].cause;
        bool is_summary =
            slice_eq(cause, SLICE(SUMMARY)) || slice_eq(cause, SLICE(WHY_TOPIC_NOT_CREATED));
        if (!is_summary && !why_explains_silence(cause))
            list->all.items[kept++] = list->all.items[i];
    }
    list->all.count = kept;
}

/* Dead letters may be old, and a broker that is down says nothing about the others. */
static bool explains_subject(const struct finding_list *list)
{
    for (size_t i = 0; i < list->all.count; i++) {
        const struct finding *finding = &list->all.items[i];
        if (finding->severity <= FINDING_AFFECTED && !finding->is_consequence &&
            finding->state != FOUND_DOWN)
            return true;
    }
    return false;
}

static void add_missing_servers(struct collector *c, struct admin *admin)
{
    for (size_t i = 0; i < c->reasons->list.count; i++) {
        if (c->reasons->list.items[i].absence == BROKER_IS_DOWN) return;
    }
    struct buf names = BUF_EMPTY;
    missing_describe(admin, &names);
    struct why_cause cause = {SLICE("not_checked"),
                              .finding = arena_copy(c->list.arena, buf_slice(&names))};
    if (names.n) finding_list_add(&c->list, finding_of_cause(&cause, c->about, c->subject));
    buf_done(&names);
}

struct finding_list why_list_findings(struct admin *admin, const struct admin_reasons *reasons,
                                      enum finding_subject about, struct slice subject)
{
    struct collector c = {{admin_arena(admin)}, reasons, about, subject, is_group_known(reasons)};
    for (size_t i = 0; i < reasons->list.count; i++)
        add_answer(&c, &reasons->list.items[i]);
    add_missing_servers(&c, admin);
    if (explains_subject(&c.list)) drop_summaries(&c.list);
    finding_list_rank(&c.list);
    return c.list;
}

/* --- the order of the answers --- */

/* A lower rank comes first. At one severity, a stuck consumer explains a lag better than another
 * broker's advice on capacity, and the broker that holds the lag knows more than the others. */
static int rank_answer(struct collector c, const struct admin_reason *reason)
{
    enum { STUCK, HAS_LAG, OTHER, RANKS };
    enum finding_severity worst = FINDING_INFO;
    add_answer(&c, reason);
    for (size_t i = 0; i < c.list.all.count; i++) {
        const struct finding *finding = &c.list.all.items[i];
        if (finding_is_trouble(finding) && !finding->is_consequence && finding->severity < worst)
            worst = finding->severity;
    }
    if (!c.list.all.count) worst = FINDING_SEVERITIES;
    const struct pair *lag = why_find_fact(&reason->why, "lag");
    int rank = lag && !slice_eq(lag->value, SLICE("0")) ? HAS_LAG : OTHER;
    if (has_cause(&reason->why, SLICE(WHY_CONSUMER_STUCK))) rank = STUCK;
    return (int)worst * RANKS + rank;
}

void why_rank_answers(struct admin *admin, const struct admin_reasons *reasons)
{
    struct collector c = {{admin_arena(admin)}, reasons, .is_group_known = is_group_known(reasons)};
    struct admin_reason *all = reasons->list.items;
    int *ranks = admin_take(admin, (reasons->list.count + 1) * sizeof *ranks);
    for (size_t i = 0; i < reasons->list.count; i++) { /* An insertion sort is stable. */
        struct admin_reason moved = all[i];
        int rank = rank_answer(c, &moved);
        size_t at = i;
        for (; at && ranks[at - 1] > rank; at--) {
            all[at] = all[at - 1];
            ranks[at] = ranks[at - 1];
        }
        all[at] = moved;
        ranks[at] = rank;
    }
}

/* --- the terminal --- */

/* Returns whether an earlier finding says the same more exactly. */
static bool is_repetition(const struct finding *all, size_t at)
{
    const struct finding *later = &all[at];
    for (const struct finding *earlier = all; earlier < later; earlier++) {
        if (slice_eq(later->cause, SLICE("refused")) && !slice_eq(earlier->cause, later->cause) &&
            later->remedy.n && slice_eq(earlier->remedy, later->remedy))
            return true;
        if (slice_eq(later->cause, SLICE("refused")) && later->severity == FINDING_WARNING &&
            text_contains(earlier->text, "a client looks up the missing topic"))
            return true;
        if (slice_eq(later->cause, SLICE("filter_matches_nothing")) &&
            slice_eq(earlier->cause, SLICE("tag_expression_syntax")) &&
            slice_eq(earlier->topic, later->topic) && slice_eq(earlier->class_id, later->class_id))
            return true;
    }
    return false;
}

/* What was not checked limits the answer, so it comes after it. */
void why_print_findings(const struct finding_list *findings, const struct outcome_style *style,
                        bool shows_all, struct buf *out)
{
    const struct finding *all = findings->all.items;
    struct finding_layout layout = {*style};
    for (size_t i = 0; i < findings->all.count; i++) {
        /* An answer that is only one note needs no label. */
        if (findings->all.count > 1 || all[i].severity != FINDING_INFO)
            finding_layout_fit(&layout, &all[i]);
    }
    size_t printed = 0;
    for (size_t i = 0; i < findings->all.count; i++) {
        if (all[i].severity == FINDING_UNCHECKED || (!shows_all && is_repetition(all, i))) continue;
        bool has_remedy = shows_all || !printed++ || finding_is_trouble(&all[i]);
        finding_print_text(&all[i], &layout, 0, out);
        if (has_remedy) finding_print_remedy(all[i].remedy, &layout, out);
    }
    for (size_t i = 0; i < findings->all.count; i++) {
        if (all[i].severity == FINDING_UNCHECKED) finding_print_text(&all[i], &layout, 0, out);
    }
}
