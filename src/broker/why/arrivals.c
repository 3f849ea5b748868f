#include "broker/why/arrivals.h"

#include "base/edit_distance.h"
#include "base/shell_word.h"
#include "broker/accounts/access.h"
#include "broker/intake/awaited_replies.h"
#include "broker/why/diagnosis.h"
#include "broker/why/refusals.h"
#include "broker/why/send_remarks.h"

enum { NAMED_MAX = 3, COMPARED_MAX = 2000, BYTES_PER_EDIT = 4, EDITS_MAX = 2 };
#define BRIEF_SILENCE "10 s or more"

void arrivals_explain_replies(const struct broker *b, struct slice topic,
                              struct answer_text *answer)
{
    struct overdue_replies overdue;
    for (size_t at = 0; awaited_replies_next(b, &at, &overdue);) {
        if (!slice_eq(overdue.topic, topic)) continue;
        answer_fact(answer, "repliesMissing", "%d", overdue.missing);
        answer_fact(answer, "repliesLate", "%d", overdue.late);
        if (!overdue.late && awaited_replies_saw_foreign(b)) return;
        answer_find(
            answer, "replies_missing", true,
            answer_format(answer, "a valid message would be accepted, but %s", overdue.finding),
            "Make a consumer send a reply (MessageUtil.createReplyMessage) in time. If it does, "
            "read its exceptions: the reply's own send may fail, as when its topic was changed. "
            "With several brokers it may pass through another: 'skylark admin doctor' compares "
            "them");
    }
}

/* Returns for how long nothing has arrived, or NULL if messages are arriving. */
static const char *describe_silence(const struct broker *b, struct slice topic)
{
    struct stats_sum minute;
    if (stats_added_lately(&b->stats, TOPIC_PUT_NUMS, topic)) return NULL;
    if (!stats_of(&b->stats, TOPIC_PUT_NUMS, topic, SPAN_MINUTE, &minute))
        return "a day, or since this broker's start";
    return minute.value ? BRIEF_SILENCE : "a minute or more";
}

/* A client with a namespace sends to NAMESPACE%TOPIC. */
static struct slice strip_namespace(struct slice name)
{
    const uint8_t *mark = name.n ? memchr(name.p, '%', name.n) : NULL;
    return mark && mark != name.p ? slice_skip(name, (size_t)(mark - name.p) + 1) : name;
}

static bool is_similar(struct slice one, struct slice other)
{
    size_t edits = one.n / BYTES_PER_EDIT < EDITS_MAX ? one.n / BYTES_PER_EDIT : EDITS_MAX;
    return one.n <= other.n + edits && other.n <= one.n + edits &&
           edit_distance(one, other) <= edits;
}

/* The tools make a finding of this fact, unless the topic gets messages and has consumers. */
static void name_similar(struct broker *b, const struct call *call, struct slice name,
                         struct answer_text *answer)
{
    const char *list = "";
    size_t at = 0, named = 0;
    for (size_t compared = 0; compared < COMPARED_MAX && named < NAMED_MAX; compared++) {
        const struct topic *topic = topics_next(b->topics, &at);
        if (!topic) break;
        struct slice other = topic->config.name;
        struct need need = {.type = RESOURCE_TOPIC, .name = other, .actions = ACTION_GET};
        if (slice_eq(other, name) || !is_similar(strip_namespace(name), strip_namespace(other)) ||
            !access_allows(b, call, &need))
            continue;
        list = answer_format(answer, "%s%s%.*s%s", list, named++ ? ", " : "", SLICE_ARG(other),
                             describe_silence(b, other) ? "" : " (gets messages)");
    }
    if (named) answer_fact(answer, "similarTopics", "%s", list);
}

/* Returns NULL if the caller may not see them. A remoting producer does not tell its topics, and
 * each Java client has an inner one. */
static const char *name_producers(struct broker *b, const struct call *call,
                                  struct answer_text *answer)
{
    if (!access_allows(b, call, &(struct need){.type = RESOURCE_CLUSTER, .actions = ACTION_GET}))
        return NULL;
    const char *list = "";
    const struct map_entry *group;
    for (size_t at = 0, named = 0;
         named <= NAMED_MAX && (group = map_next(&b->members.producers, &at));) {
        if (slice_eq(group->key, SLICE("CLIENT_INNER_PRODUCER"))) continue;
        struct slice name = named < NAMED_MAX ? answer_excerpt(group->key) : SLICE("...");
        list = answer_format(answer, "%s%s%.*s", list, named++ ? ", " : "", SLICE_ARG(name));
    }
    if (*list) answer_fact(answer, "producerGroups", "%s", list);
    return list;
}

/* A Java client's default instanceName is PID#TIME, which no other client has. */
static void note_shared_instance(const struct broker *b, struct answer_text *answer)
{
    const struct map_entry *entry;
    for (size_t at = 0, seen = 0;
         seen < COMPARED_MAX && (entry = map_next(&b->members.clients, &at)); seen++) {
        const struct client *client = entry->value;
        /* One of its groups is the inner one. */
        if (client->producer_count <= 2 || client->language != LANGUAGE_JAVA || !client->id ||
            strchr(client->id, '#'))
            continue;
        struct slice id = answer_excerpt(slice_text(client->id));
        answer_fact(
            answer, "sharedInstance",
            "%.*s has several producer groups under one instanceName, so all send to this cluster, "
            "whatever their namesrvAddr. If one should not, give it its own instanceName",
            SLICE_ARG(id));
        return;
    }
}

/* No server sees why nothing arrives, so these are guesses, and come after all facts. */
static void suspect_producers(const struct broker *b, struct slice topic, const char *groups,
                              struct answer_text *answer)
{
    if (send_remarks_had_sends(b, topic))
        answer_find(answer, WHY_GUESS "idle_producers", false,
                    "earlier messages did arrive, so the producers may just be idle",
                    "If they should be sending, read their logs");
    if (groups && *groups) {
        answer_find(
            answer, WHY_GUESS "connected_producer", false,
            answer_format(answer, "producers are connected, of any topic: %s", groups),
            "If one of them sends to this topic, read its exceptions: a client rejects some "
            "messages itself, as for their size");
        return;
    }
    const char *ours = groups ? b->cfg->broker.namesrv_addr : NULL;
    answer_find(
        answer, WHY_GUESS "other_cluster", false,
        "if a producer's sends succeed, they go to another cluster or topic",
        answer_format(answer,
                      "Compare its name server address with this cluster's%s. Clients of one "
                      "process with the same instanceName all use the first one's",
                      ours && *ours ? answer_format(answer, " (%s)", ours) : ""));
    answer_find(answer, WHY_GUESS "client_failure", false,
                "if a producer's sends fail, only its own exceptions say why",
                "It may not reach this broker's address, call shutdown() too early, "
                "or reject a message itself, as for its size");
}

/* Without an obstacle, a send would create the topic. */
static void explain_missing_topic(struct slice name, struct answer_text *answer)
{
    const char *finding =
        answer_format(answer, "topic %.*s does not exist on this broker", SLICE_ARG(name));
    const char *remedy =
        answer_format(answer,
                      "From a remoting client, a valid message would be accepted and create it. "
                      "For a gRPC SDK, first run 'skylark admin topic create %s'",
                      SHELL_WORD(name));
    if (answer_say(answer, "%s. %s", finding, remedy))
        answer_find(answer, WHY_TOPIC_NOT_CREATED, false, finding, remedy);
}

void arrivals_explain(struct broker *b, const struct call *call, struct slice name, bool is_brief,
                      struct answer_text *answer)
{
    const struct topic *topic = topics_find(b->topics, name);
    if (!topic) {
        if (!is_brief) name_similar(b, call, name, answer);
        explain_missing_topic(name, answer);
        return;
    }
    struct slice type = topic_attribute(&topic->config, SLICE("message.type"));
    if (!type.n) type = mappings_find(&b->mappings, name) ? SLICE("MIXED") : SLICE("NORMAL");
    answer_fact(answer, "messageType", "%.*s", SLICE_ARG(type));
    answer_fact(answer, "maxMessageSize", "%d", b->cfg->store.max_message_bytes);
    const char *silence = describe_silence(b, name);
    const char *groups = name_producers(b, call, answer);
    if (groups) note_shared_instance(b, answer);
    if (silence) answer_fact(answer, "noSendsFor", "%s", silence);
    /* A remoting producer creates the topic that it misspells, so that topic gets messages. */
    if (!is_brief && (silence || !subscription_may_have_other(b, name, SLICE(""), SLICE(""))))
        name_similar(b, call, name, answer);
    if (!silence || !strcmp(silence, BRIEF_SILENCE)) {
        answer_say(answer, "a valid message would be accepted, messages %s, and %s",
                   silence ? "have arrived in the last minute" : "are arriving",
                   refusals_describe_none(b, call));
        return;
    }
    if (!answer_say(answer,
                    "a valid message would be accepted, but none has arrived for %s, and %s",
                    silence, refusals_describe_none(b, call)))
        return;
    if (groups && !*groups)
        answer_find(answer, WHY_NO_PRODUCER, false, "no remoting producer is connected",
                    "If one should be, check that it runs");
    suspect_producers(b, name, groups, answer);
}
