/* why.c: ranks the refusals of all servers against what each broker has answered. */
#include "admin/refusals/survey.h"

#include "admin/why_findings.h"
#include "admin/why_hints.h"
#include "base/shell_word.h"
#include "base/text.h"
#include "base/wrong_port.h"
#include "codec/remoting/requests.h"

enum { SHOWN_MAX = 5 };
#define NOT_CHECKED ". Not checked: "

/* How much a broker's answer explains. */
enum certainty {
    KNOWS_CAUSE,
    GUESSES,       /* A refusal that names the topic or group explains more. */
    MISSES_CLIENT, /* So may a client that was refused before it named one. */
};

struct pair *why_find_fact(const struct why *why, const char *name)
{
    for (size_t i = 0; i < why->facts.count; i++) {
        if (slice_eq(why->facts.items[i].key, slice_text(name))) return &why->facts.items[i];
    }
    return NULL;
}

static bool is_one_of(struct slice name, const char *names)
{
    for (struct slice rest = slice_text(names), one; text_next_item(&rest, ' ', &one);) {
        if (slice_eq(one, name)) return true;
    }
    return false;
}

/* Brokers from before this fact have only their sentences, which no longer change. */
static struct slice read_send_verdict(const struct why *why)
{
    const struct pair *fact = why_find_fact(why, "sendVerdict");
    if (fact) return fact->value;
    if (!slice_starts(why->sentence, SLICE("a valid message would be accepted")))
        return SLICE("obstacle");
    return text_contains(why->sentence, "no recent send") ? SLICE("clear") : SLICE("remark");
}

bool why_accepts_sends(const struct why *why)
{
    return is_one_of(read_send_verdict(why), "clear remark");
}

enum why_silence why_read_silence(const struct why *why)
{
    const struct pair *fact = why_find_fact(why, "noSendsFor");
    if (!why_find_fact(why, "messageType")) return SILENT_LONGER_OR_UNKNOWN;
    if (!fact || slice_starts(fact->value, SLICE("10 s"))) return SILENT_UNDER_A_MINUTE;
    return slice_starts(fact->value, SLICE("a minute")) ? SILENT_UNDER_A_DAY
                                                        : SILENT_LONGER_OR_UNKNOWN;
}

static enum certainty rate_answer(const struct refusal_survey *survey, const struct why *why)
{
    if (survey->query.topic.n) return why_accepts_sends(why) ? MISSES_CLIENT : KNOWS_CAUSE;
    const struct pair *permission = why_find_fact(why, "permission");
    if (permission && slice_starts(why->sentence, permission->value)) return KNOWS_CAUSE;
    if (!why->causes.count) return GUESSES;
    const struct why_cause *first = &why->causes.items[0];
    if (is_one_of(first->name, "group_unknown no_consumer offline")) return MISSES_CLIENT;
    bool is_symptom = is_one_of(first->name, "pull_refused queue_not_requested consumers_too_slow "
                                             "queues_without_consumer offsets_not_committed "
                                             "unacknowledged_messages deliveries_timing_out");
    return is_symptom || !first->warning ? GUESSES : KNOWS_CAUSE;
}

static bool names_subject(const struct refusal_survey *survey, const struct refusal *r)
{
    return survey->query.topic.n ? r->topic.n > 0 : r->group.n > 0;
}

/* For a refusal that does not name the subject. A client at the wrong port names all it needs. */
static bool names_other(const struct refusal *r)
{
    return slice_starts(r->reason, SLICE(WRONG_PORT)) && (r->topic.n || r->group.n);
}

static struct why_cause cause_of(const struct refusal_survey *survey,
                                 const struct surveyed_refusal *found)
{
    const struct refusal *r = &found->refusal;
    struct why_cause cause = {SLICE("refused"), names_subject(survey, r), .count = r->count,
                              .finding = refusal_describe(survey->admin, found),
                              .remedy = slice_text(refusal_remedy(survey->admin, found))};
    if (r->topic.n) cause.topic = r->topic;
    if (cause.warning) return cause;
    cause.finding = refusal_printf(survey->admin, "%s: %.*s",
                                   survey->query.topic.n
                                       ? "a valid message would be accepted, but a client whose "
                                         "topic is unknown may be its producer"
                                       : "the group has no consumer on this broker, but a client "
                                         "whose group is unknown may be one",
                                   SLICE_ARG(cause.finding));
    return cause;
}

/* No server knows which clients a dead proxy had, so this is only a possible cause. */
static struct why_cause suspect_proxy(const struct refusal_survey *survey)
{
    const char *seen = survey->query.topic.n ? "a valid message would be accepted"
                                             : "the group has no consumer on this broker";
    return (struct why_cause){
        SLICE("proxy_down"), .count = 1,
        .finding = refusal_printf(
            survey->admin, "%s, but %.*s is down, which stops the clients that have no other proxy",
            seen, SLICE_ARG(survey->lost_proxy)),
        .remedy = SLICE("Start it; if it is gone for good, see 'skylark admin cluster status'")};
}

/* Returns "NAMESPACE%", or an empty text. */
static struct slice find_namespace(struct slice name)
{
    const uint8_t *mark = name.n ? memchr(name.p, '%', name.n) : NULL;
    return mark && mark != name.p ? slice_of(name.p, (size_t)(mark - name.p) + 1) : SLICE("");
}

/* Returns the first refusal that may be of the subject's client without naming it, or NULL. A
 * client puts its namespace before both its group and its topics. */
static const struct surveyed_refusal *find_unnamed(const struct refusal_survey *survey)
{
    struct slice namespace = find_namespace(survey->query.group);
    for (size_t i = 0; i < survey->list.count; i++) {
        const struct refusal *r = &survey->list.items[i].refusal;
        if (names_subject(survey, r) || names_other(r)) continue;
        if (r->action != REFUSED_LOOKUP || !r->topic.n || slice_starts(r->topic, namespace))
            return &survey->list.items[i];
    }
    return NULL;
}

/* Returns how many causes it has written. Only one of them can be another client's. */
static size_t choose_causes(const struct refusal_survey *survey, enum certainty certainty,
                            struct why_cause out[static SHOWN_MAX])
{
    const struct surveyed_refusal *unnamed = find_unnamed(survey);
    size_t count = 0;
    for (size_t i = 0; i < survey->list.count && count < SHOWN_MAX; i++) {
        const struct surveyed_refusal *found = &survey->list.items[i];
        if (names_subject(survey, &found->refusal) && found->refusal.is_finding)
            out[count++] = cause_of(survey, found);
    }
    if (count || certainty != MISSES_CLIENT) return count;
    if (unnamed) out[count++] = cause_of(survey, unnamed);
    if (survey->lost_proxy.n) out[count++] = suspect_proxy(survey);
    return count;
}

struct slice why_strip_unchecked(struct slice sentence)
{
    const uint8_t *tail =
        sentence.n ? memmem(sentence.p, sentence.n, NOT_CHECKED, strlen(NOT_CHECKED)) : NULL;
    return tail ? slice_of(sentence.p, (size_t)(tail - sentence.p)) : sentence;
}

/* What was not checked stays at the end. */
static void replace_sentence(struct admin *admin, struct why *why, struct slice first,
                             struct slice second)
{
    struct slice old = slice_skip(why->sentence, why_strip_unchecked(why->sentence).n);
    why->sentence = refusal_printf(admin, "%.*s. %.*s%.*s", SLICE_ARG(first), SLICE_ARG(second),
                                   SLICE_ARG(old));
}

static void insert_cause(struct admin *admin, struct why *why, size_t at, struct why_cause cause)
{
    struct why_cause *all = admin_take(admin, (why->causes.count + 1) * sizeof *all);
    for (size_t i = 0; i < why->causes.count; i++)
        all[i < at ? i : i + 1] = why->causes.items[i];
    all[at] = cause;
    why->causes.items = all;
    why->causes.count++;
}

void why_prepend_cause(struct admin *admin, struct why *why, struct why_cause cause)
{
    insert_cause(admin, why, 0, cause);
}

/* Adds an observation of the tool after those of the broker, and before its guesses. */
static void add_note(struct admin *admin, struct why *why, const char *name, struct slice finding,
                     struct slice remedy)
{
    size_t at = why->causes.count;
    while (at && why_explains_silence(why->causes.items[at - 1].name))
        at--;
    struct why_cause note = {slice_text(name), .count = 1, .finding = finding, .remedy = remedy};
    insert_cause(admin, why, at, note);
}

/* Returns whether a cause is more than a note. */
static bool has_trouble(const struct why *why)
{
    for (size_t i = 0; i < why->causes.count; i++) {
        struct finding finding = finding_of_cause(&why->causes.items[i], ABOUT_TOPIC, SLICE(""));
        if (finding_is_trouble(&finding)) return true;
    }
    return false;
}

/* A consumer that is being refused runs already, although the broker misses it. */
static void defer_to_refusal(struct admin *admin, struct why *why)
{
    for (size_t i = 0; i < why->causes.count; i++) {
        struct why_cause *cause = &why->causes.items[i];
        struct slice old = cause->remedy, text = why->sentence;
        if (!old.n || !is_one_of(cause->name, "no_consumer offline")) continue;
        cause->remedy = SLICE("A client of the group is being refused: correct that first");
        const uint8_t *at = memmem(text.p, text.n, old.p, old.n);
        if (!at) continue;
        struct slice before = slice_of(text.p, (size_t)(at - text.p));
        struct slice after = slice_skip(text, before.n + old.n);
        why->sentence = refusal_printf(admin, "%.*s%.*s%.*s", SLICE_ARG(before),
                                       SLICE_ARG(cause->remedy), SLICE_ARG(after));
    }
}

static void add_causes(const struct refusal_survey *survey, enum certainty certainty,
                       struct why *why)
{
    struct why_cause added[SHOWN_MAX];
    size_t count = choose_causes(survey, certainty, added), own = why->causes.count;
    if (!count) return;
    if (added[0].warning) defer_to_refusal(survey->admin, why);
    bool leads = certainty != KNOWS_CAUSE;
    struct why_cause *all = admin_take(survey->admin, (own + count) * sizeof *all);
    memcpy(all + (leads ? 0 : own), added, count * sizeof *all);
    if (own) memcpy(all + (leads ? count : 0), why->causes.items, own * sizeof *all);
    why->causes.items = all;
    why->causes.count += count;
    if (!leads) return;
    why->sentence =
        refusal_printf(survey->admin, "%.*s. %.*s. The broker's own answer: %.*s",
                       SLICE_ARG(all->finding), SLICE_ARG(all->remedy), SLICE_ARG(why->sentence));
}

static void recall_earlier_send(const struct refusal_survey *survey, struct why *why)
{
    if (!survey->query.topic.n || !survey->list.count || has_trouble(why)) return;
    if (!slice_eq(read_send_verdict(why), SLICE("clear"))) return;
    add_note(survey->admin, why, "refused_earlier",
             refusal_printf(survey->admin,
                            "a broker knows only the sends that reached it. Earlier, %s",
                            refusal_describe(survey->admin, survey->list.items).p),
             SLICE(""));
}

/* A consumer that is refused while it starts gives up, so its refusal is not repeated. */
static void recall_earlier_consumer(const struct refusal_survey *survey, struct why *why)
{
    const struct pair *members = why_find_fact(why, "members");
    if (!survey->query.group.n || !members || !slice_eq(members->value, SLICE("0"))) return;
    for (size_t i = 0; i < survey->list.count; i++) {
        const struct surveyed_refusal *found = &survey->list.items[i];
        if (!names_subject(survey, &found->refusal)) continue;
        if (found->refusal.is_finding) return; /* It is among the causes. */
        add_note(survey->admin, why, "refused_start",
                 refusal_printf(survey->admin, "a consumer may have given up: earlier, %s",
                                refusal_describe(survey->admin, found).p),
                 slice_text(refusal_remedy(survey->admin, found)));
        return;
    }
}

/* No server hears of a message that an SDK rejects by itself. */
static void suspect_sdk(const struct refusal_survey *survey, struct why *why)
{
    const struct pair *type = why_find_fact(why, "messageType");
    if (!survey->grpc_producers || !type || has_trouble(why) || !why_find_fact(why, "noSendsFor"))
        return;
    if (slice_eq(type->value, SLICE("UNSPECIFIED"))) return; /* See name_unspecified_type(). */
    struct why_cause cause = {
        SLICE("producers_silent"), .count = survey->grpc_producers,
        .finding = refusal_printf(
            survey->admin,
            "a valid message would be accepted, but none arrives, although gRPC producers of this "
            "topic are connected: %lld. Their SDK itself rejects a message whose type is not the "
            "topic's, %.*s, or whose body exceeds %d bytes",
            (long long)survey->grpc_producers, SLICE_ARG(type->value), survey->grpc_max_body_bytes),
        .remedy = SLICE("Unless they are idle, read their exceptions. Normal, delayed, FIFO and "
                        "transactional messages each need a topic of that type")};
    why_prepend_cause(survey->admin, why, cause);
    if (!survey->list.count && slice_eq(read_send_verdict(why), SLICE("clear")))
        replace_sentence(survey->admin, why, cause.finding, cause.remedy);
}

/* The proxy's route passes this type on, and the SDK rejects the route. */
static void name_unspecified_type(const struct refusal_survey *survey, struct why *why)
{
    const struct pair *type = why_find_fact(why, "messageType");
    if (!type || !slice_eq(type->value, SLICE("UNSPECIFIED"))) return;
    add_note(survey->admin, why, "type_unspecified",
             SLICE("the topic's message.type is UNSPECIFIED, so a gRPC producer fails ('Message "
                   "type is not specified')"),
             refusal_printf(survey->admin,
                            "If it has one, set its messages' type: 'skylark admin topic update %s "
                            "--attributes +message.type=NORMAL'",
                            SHELL_WORD(survey->query.topic)));
}

static void name_similar_topics(struct admin *admin, struct why *why)
{
    static const char label[] = "differ only in spelling or namespace";
    const struct pair *similar = why_find_fact(why, "similarTopics");
    /* Brokers up to 0.4.0 may name them in their sentence. */
    if (!similar || text_contains(why->sentence, label)) return;
    add_note(admin, why, "similar_topics",
             refusal_printf(admin, "topics that %s: %.*s", label, SLICE_ARG(similar->value)),
             SLICE("If one of them is meant, correct the producer"));
}

static struct slice list_unread(const struct refusal_survey *survey)
{
    struct buf text = BUF_EMPTY;
    if (survey->is_own) buf_put_text(&text, "refusals of other users and of unknown clients");
    for (size_t i = 0; i < survey->unread.count; i++) {
        const struct pair *server = &survey->unread.items[i];
        buf_printf(&text, "%srefusals at %.*s (%.*s)", text.n ? "; " : "", SLICE_ARG(server->key),
                   SLICE_ARG(server->value));
    }
    struct slice copy = arena_copy(admin_arena(survey->admin), buf_slice(&text));
    buf_done(&text);
    return copy;
}

static void add_unread(struct admin *admin, struct slice unread, enum certainty certainty,
                       struct why *why)
{
    struct pair *facts = admin_take(admin, (why->facts.count + 1) * sizeof *facts);
    why->facts.items = memcpy(facts, why->facts.items, why->facts.count * sizeof *facts);
    struct pair *fact = why_find_fact(why, "notChecked");
    if (fact)
        fact->value =
            refusal_printf(admin, "%.*s; %.*s", SLICE_ARG(fact->value), SLICE_ARG(unread));
    else
        facts[why->facts.count++] = (struct pair){SLICE("notChecked"), unread};
    if (certainty == KNOWS_CAUSE) return;
    const char *joint = text_contains(why->sentence, NOT_CHECKED) ? "; " : NOT_CHECKED;
    why->sentence =
        refusal_printf(admin, "%.*s%s%.*s", SLICE_ARG(why->sentence), joint, SLICE_ARG(unread));
}

static bool gets_messages(const struct admin_reasons *reasons)
{
    for (size_t i = 0; i < reasons->list.count; i++) {
        if (why_read_silence(&reasons->list.items[i].why) == SILENT_UNDER_A_MINUTE) return true;
    }
    return false;
}

/* Returns another broker group of the same cluster, or an empty text. */
static struct slice find_other_broker(const struct cluster_info *info,
                                      const struct admin_broker *one)
{
    for (size_t i = 0; i < info->brokers.count; i++) {
        const struct route_broker *other = &info->brokers.items[i];
        if (slice_eq(other->cluster, one->cluster) && !slice_eq(other->name, one->name))
            return other->name;
    }
    return SLICE("");
}

static void note_single_broker(const struct refusal_survey *survey,
                               const struct admin_reasons *reasons)
{
    struct admin *admin = survey->admin;
    if (reasons->list.count != 1 || reasons->failures.list.count) return;
    struct admin_reason *only = reasons->list.items;
    struct slice other = find_other_broker(&survey->registered, &only->broker);
    if (!other.n || !gets_messages(reasons)) return;
    add_note(admin, &only->why, "single_broker",
             refusal_printf(admin,
                            "only this broker has the topic, as after an automatic creation, so "
                            "%.*s gets none of its messages",
                            SLICE_ARG(other)),
             refusal_printf(admin, "To spread it, run 'skylark admin topic create %s'",
                            SHELL_WORD(survey->query.topic)));
}

static void on_surveyed(struct refusal_survey *survey)
{
    const struct admin_reasons *reasons = survey->ctx;
    struct slice unread = list_unread(survey);
    for (size_t i = 0; i < reasons->list.count; i++) {
        struct admin_reason *reason = &reasons->list.items[i];
        struct why *why = &reason->why;
        if (!why->facts.count || !why->sentence.n) continue; /* No broker has answered. */
        reason->summary = why->sentence;
        enum certainty certainty = rate_answer(survey, why);
        add_causes(survey, certainty, why);
        recall_earlier_send(survey, why);
        recall_earlier_consumer(survey, why);
        if (certainty == MISSES_CLIENT && !gets_messages(reasons)) suspect_sdk(survey, why);
        if (why_accepts_sends(why) && (survey->grpc_producers || !gets_messages(reasons)))
            name_unspecified_type(survey, why);
        /* A broker states that fact only if the topic has no consumer group. */
        if (!gets_messages(reasons) || why_find_fact(why, "consumerGroups"))
            name_similar_topics(survey->admin, why);
        if (unread.n) add_unread(survey->admin, unread, certainty, why);
    }
    note_single_broker(survey, reasons);
    why_rank_answers(survey->admin, reasons);
    why_add_hints(survey, reasons);
    admin_end(survey->admin, NULL);
}

struct failed_lookup {
    struct refusal_survey *survey;
    struct why_send_header header;
    struct why *why; /* The answer that misses the group's consumers. */
};

static void on_similar_topics(void *ctx, err_t e, struct slice body)
{
    const struct failed_lookup *lookup = ctx;
    struct admin *admin = lookup->survey->admin;
    struct why of_topic;
    if (!e) e = bean_decode(&why_bean, body, admin_arena(admin), "why", &of_topic);
    const struct pair *similar = e ? NULL : why_find_fact(&of_topic, "similarTopics");
    err_drop(e, "the refusal is reported without it");
    struct why_cause *cause = lookup->why->causes.items;
    if (similar) {
        cause->finding = refusal_printf(admin,
                                        "%.*s; a client looks up the missing topic %.*s, which "
                                        "differs only in namespace or spelling from %.*s. No "
                                        "server knows whether that client is of this group",
                                        SLICE_ARG(cause->finding), SLICE_ARG(lookup->header.topic),
                                        SLICE_ARG(similar->value));
        if (slice_eq(cause->name, SLICE("group_unknown")))
            cause->remedy =
                SLICE("If that client is its consumer, give it the producer's namespace "
                      "and topic. Otherwise check the name with 'skylark admin group "
                      "list'");
    }
    on_surveyed(lookup->survey);
}

/* A consumer whose topic has no route reaches no broker. Asks one which topic it may have meant. */
static void ask_similar_topics(struct refusal_survey *survey)
{
    const struct admin_reasons *reasons = survey->ctx;
    const struct surveyed_refusal *found = survey->query.group.n ? find_unnamed(survey) : NULL;
    bool lacks_route = found && text_contains(found->refusal.reason, "No topic route");
    for (size_t i = 0; lacks_route && i < reasons->list.count; i++) {
        struct admin_reason *reason = &reasons->list.items[i];
        if (rate_answer(survey, &reason->why) != MISSES_CLIENT ||
            !reason->why.causes.items[0].warning)
            continue;
        struct failed_lookup *lookup = admin_take(survey->admin, sizeof *lookup);
        *lookup = (struct failed_lookup){survey, {.topic = found->refusal.topic}, &reason->why};
        struct request request = {REQUEST_WHY_SEND, &why_send_kind, &lookup->header};
        admin_renew_deadline(survey->admin);
        admin_ask(survey->admin, reason->broker.address, &request, on_similar_topics, lookup);
        return;
    }
    on_surveyed(survey);
}

void why_end_with_refusals(struct admin *admin, const struct request *asked,
                           struct admin_reasons *reasons, err_t e)
{
    struct get_refusals_header query = {0};
    if (asked->code == REQUEST_WHY_SEND)
        query.topic = ((const struct why_send_header *)asked->header)->topic;
    if (asked->code == REQUEST_WHY_GROUP)
        query.group = ((const struct why_group_header *)asked->header)->consumer_group;
    if (e || (!query.topic.n && !query.group.n)) {
        admin_end(admin, e);
        return;
    }
    admin_renew_deadline(admin); /* A silent broker has used it up. */
    refusal_survey_start(&(struct refusal_survey){admin, query, ask_similar_topics, reasons});
}
