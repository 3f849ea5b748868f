#include "broker/why/duplicates.h"

#include "broker/dedup/drops.h"

static const char *describe(const struct broker *b, const struct dedup_drop *drop,
                            struct answer_text *a)
{
    char client[ADDR_TEXT_MAX];
    long long ago_s = (tasks_wall_ms(b->tasks) - drop->attempt.arrival_ms) / 1000;
    const char *shared =
        *drop->dedup_id ? answer_format(a, "DEDUP_ID \"%s\"", drop->dedup_id) : "id and content";
    answer_fact(a, "duplicateOf", "%s", drop->first_id);
    answer_fact(a, "lastDuplicateSecondsAgo", "%lld", ago_s);
    answer_fact(a, "lastDuplicateClient", "%s", addr_format(&drop->attempt.client, client));
    return answer_format(a, "came from %s %lld s ago, with the %s of the stored message %s", client,
                         ago_s, shared, drop->first_id);
}

void duplicates_explain_topic(const struct broker *b, struct slice topic, struct answer_text *a)
{
    const struct dedup_topic *known = dedup_find_topic(b, topic);
    if (!known) return;
    answer_fact(a, "dedupWindowSeconds", "%d", known->window_s);
    answer_fact(a, "duplicates", "%lld", (long long)known->duplicates);
    if (!known->duplicates) return;
    const struct dedup_drop *last = dedup_drops_find(b, topic, SLICE(""));
    answer_say(a,
               "a valid message would be accepted. Sends that deduplication has acknowledged "
               "and dropped as duplicates: %lld. The last one %s",
               (long long)known->duplicates,
               last ? describe(b, last, a) : "is no longer remembered");
}

void duplicates_explain_message(const struct broker *b, struct slice topic, struct slice id,
                                bool is_stored, struct answer_text *a)
{
    const struct dedup_drop *drop = id.n ? dedup_drops_find(b, topic, id) : NULL;
    if (!drop) return;
    const char *text = describe(b, drop, a);
    if (is_stored || !strcmp(drop->message_id, drop->first_id)) return;
    answer_say(a,
               "deduplication acknowledged the message and dropped it as a duplicate: it %s. "
               "If they are different messages, give each its own DEDUP_ID",
               text);
}

const char *duplicates_caveat(const struct broker *b, struct slice topic, struct answer_text *a)
{
    if (!dedup_find_topic(b, topic)) return "";
    return answer_format(a,
                         ". The topic has deduplication, so the send may also have been dropped "
                         "as a duplicate: a broker remembers its last %d drops until it restarts",
                         DEDUP_DROPS_MAX);
}
