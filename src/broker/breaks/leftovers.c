/* Recognizes what a deleted topic has left in other queues. */
#include "broker/breaks/breaks.h"

#include "base/log.h"
#include "broker/breaks/state.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "meta/names.h"

#include <inttypes.h>

/* A deletion replaces all earlier breaks, so it can only be the oldest. */
static const struct topic_break *find_deletion(const struct broker *b, struct slice topic)
{
    if (!topic.n || !breaks_may_have_leftovers(b)) return NULL;
    const struct topic_break *point = map_get(&feature_breaks(b)->table.topics, topic);
    return point && point->kind == BREAK_DELETION ? point : NULL;
}

bool breaks_may_have_leftovers(const struct broker *b)
{
    return feature_breaks(b)->table.saved_count;
}

int64_t breaks_deleted_ms(const struct broker *b, struct slice topic)
{
    const struct topic_break *deletion = find_deletion(b, topic);
    return deletion ? deletion->at_ms : 0;
}

int64_t breaks_deleted_offset(const struct broker *b, struct slice topic)
{
    const struct topic_break *deletion = find_deletion(b, topic);
    return deletion ? deletion->log_offset : 0;
}

bool breaks_precedes_deletion(const struct broker *b, struct slice topic, int64_t log_offset)
{
    return log_offset < breaks_deleted_offset(b, topic) ||
           store_was_deleted(b->store, topic, log_offset);
}

bool breaks_is_former_group(const struct broker *b, struct slice topic, struct slice group)
{
    const struct topic_break *deletion = find_deletion(b, topic);
    return deletion && map_get(&deletion->former_groups, group);
}

/* Returns the topic to which the producer sent a record that is bound for `topic`. */
static struct slice find_sent_topic(const struct message *stored, struct slice topic)
{
    if (!topic_name_is_retry(topic)) return topic;
    bool is_first_attempt =
        !topic_name_is_retry(stored->topic) && !topic_name_is_system(stored->topic);
    return is_first_attempt ? stored->topic
                            : properties_get(stored->properties, SLICE("RETRY_TOPIC"));
}

bool breaks_is_leftover(const struct broker *b, const struct message *stored, struct slice topic)
{
    /* The store's mark is exact only for the topic's own queues (README.md). */
    bool is_in_topic = slice_eq(stored->topic, topic) && !topic_name_is_retry(topic);
    if (is_in_topic && store_was_deleted(b->store, topic, stored->log_offset)) return true;
    if (usually(!breaks_may_have_leftovers(b))) return false;
    struct slice sent_to = find_sent_topic(stored, topic);
    /* A topic that was only taken off this broker is still owed its retries. */
    if (topic_name_is_retry(topic) && (!sent_to.n || !topics_find(b->topics, sent_to)))
        return false;
    const struct topic_break *deletion = find_deletion(b, sent_to);
    /* The time protects records of a broker that does not know the file, and has reused offsets. */
    return deletion && stored->log_offset < deletion->log_offset &&
           stored->store_ms <= deletion->at_ms;
}

bool breaks_drop_leftover(const struct broker *b, const struct message *stored, struct slice topic,
                          const char *kind)
{
    if (!breaks_is_leftover(b, stored, topic)) return false;
    if (topic_name_is_retry(topic)) kind = "retry";
    topic = find_sent_topic(stored, topic);
    struct slice key = properties_get(stored->properties, SLICE("UNIQ_KEY"));
    log_warn("message.of_deleted_topic topic=\"%.*s\" kind=%s key=\"%.*s\" log_offset=%" PRId64
             " text=\"the message is dropped, because its topic was deleted after it was sent\"",
             SLICE_ARG(topic), kind, SLICE_ARG(key), stored->log_offset);
    return true;
}

bool breaks_drop_delayed(const struct broker *b, struct slice record)
{
    struct message m;
    return breaks_may_have_leftovers(b) && record.n && record_read(record, &m) == RECORD_WHOLE &&
           breaks_drop_leftover(b, &m, properties_get(m.properties, SLICE("REAL_TOPIC")),
                                "delayed");
}
