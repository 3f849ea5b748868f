/* story.c: answers GET_MESSAGE_STORY (docs/internals/protocol/message-inspection.md). It searches
 * the index for the copies of a message, one topic after the other, and then notes each group's
 * progress. */
#include "auth/rules/rules.h"
#include "broker/accounts/access.h"
#include "broker/classes/classes.h"
#include "broker/classes/skips.h"
#include "broker/handlers.h"
#include "broker/transaction/transaction.h"
#include "broker/start_offsets/later_queues.h"
#include "broker/why/progress.h"
#include "broker/why/verdict.h"

#include "base/clamped.h"
#include "codec/body/body_story.h"
#include "codec/bytes/base64.h"
#include "codec/handle/pop_info.h"
#include "codec/stored/copy_place.h"
#include "codec/stored/excerpt.h"
#include "codec/stored/record.h"
#include "meta/names.h"
#include "rpc/reply.h"

#include <stdlib.h>

enum { COPIES_BYTES_MAX = 2 << 20, FILTERS_BYTES_MAX = 2 << 20 };

/* A topic to search, or a copy that was found there. */
struct location {
    struct slice group; /* p is NULL unless it is a retry or dead letter. */
    struct message message;
};

struct story {
    struct broker *broker;
    struct call *call;
    struct message_story_header *header;
    struct answer_text texts; /* Its arena holds all lists and texts. */
    BEAN_LIST(struct slice) groups;
    BEAN_LIST(struct location) searches;
    size_t next_search;
    BEAN_LIST(struct location) copies;
    size_t copies_bytes, filters_bytes;
    struct story_facts facts;
};

#define ADD(s, list)                                                                               \
    arena_list_add(&(s)->texts.arena, (void **)&(list).items, &(list).count, sizeof *(list).items)

static struct slice keep(struct story *s, struct slice text)
{
    return arena_copy(&s->texts.arena, text);
}

/* --- the groups, and the topics to search --- */

static struct slice find_group(const struct story *s, struct slice name)
{
    for (size_t i = 0; i < s->groups.count; i++)
        if (slice_eq(s->groups.items[i], name)) return s->groups.items[i];
    return (struct slice){0};
}

static void add_group(struct story *s, struct slice name)
{
    if (!name.n || find_group(s, name).p) return;
    bool fits = s->groups.count < STORY_GROUPS_MAX &&
                access_allows_group(s->broker, s->call, name, ACTION_SUB | ACTION_GET);
    struct slice *group = fits ? ADD(s, s->groups) : NULL;
    if (group) *group = keep(s, name);
    s->facts.is_partial |= !group;
}

static void add_groups_of_topic(struct story *s)
{
    struct broker *b = s->broker;
    struct map_entry *online;
    const struct group_offsets *known = NULL;
    for (size_t at = 0; (online = map_next(&b->members.consumers, &at));)
        if (members_subscription(online->value, s->header->topic)) add_group(s, online->key);
    while ((known = offsets_next_of_topic(b->offsets, s->header->topic, known)))
        if (offsets_has_committed(known)) add_group(s, classes_listed_group(b, known));
}

static void add_search(struct story *s, struct slice topic, struct slice group)
{
    struct location *search = ADD(s, s->searches);
    if (search) *search = (struct location){group, {.topic = keep(s, topic)}};
}

/* Empties `name`. */
static void add_group_search(struct story *s, struct buf *name, struct slice group)
{
    if (topics_find(s->broker->topics, buf_slice(name))) add_search(s, buf_slice(name), group);
    buf_clear(name);
}

static void add_group_searches(struct story *s, struct slice group)
{
    struct buf name = BUF_EMPTY;
    struct slice stored_as;
    retry_topic_name(group, &name);
    add_group_search(s, &name, group);
    for (size_t at = 0; classes_next_name(s->broker, group, s->header->topic, &at, &stored_as);) {
        for (enum pop_kind kind = POP_RETRY_V1; kind <= POP_RETRY_V2; kind++) {
            pop_topic_name(kind, stored_as, s->header->topic, &name);
            add_group_search(s, &name, group);
        }
    }
    dead_letter_topic_name(group, &name);
    add_group_search(s, &name, group);
    buf_done(&name);
}

/* The searches follow the message's way, so that a copy that moves meanwhile is still found. */
static void plan_searches(struct story *s)
{
    for (enum copy_place place = COPY_HALF; place < COPY_TOPIC; place++)
        add_search(s, copy_place_topic(place), (struct slice){0});
    if (topics_find(s->broker->topics, s->header->topic))
        add_search(s, s->header->topic, (struct slice){0});
    for (size_t i = 0; i < s->groups.count; i++)
        add_group_searches(s, s->groups.items[i]);
}

/* --- the copies --- */

static int64_t due_ms_of(const struct story *s, const struct message *m)
{
    enum copy_place place = copy_place_of(m->topic, s->header->topic);
    if (place == COPY_WHEEL) return copy_timer_due_ms(m, s->broker->cfg->store.timer_tick_ms);
    if (place != COPY_LEVEL) return 0;
    return clamped_plus(m->store_ms, delay_levels_ms(&s->broker->delay_levels, m->queue_id + 1));
}

static void keep_copy(struct story *s, struct slice group, struct slice record,
                      const struct message *m)
{
    struct buf excerpt = BUF_EMPTY, text = BUF_EMPTY;
    struct location location = {.group = group};
    int64_t body_bytes;
    excerpt_put(&excerpt, record, m, 0);
    base64_encode(BASE64_STANDARD, buf_slice(&excerpt), &text);
    s->copies_bytes += excerpt.n;
    struct slice kept = keep(s, buf_slice(&excerpt));
    struct location *copy =
        excerpt_next(&kept, &location.message, &body_bytes) ? ADD(s, s->copies) : NULL;
    struct story_copy *row = copy ? ADD(s, s->facts.copies) : NULL;
    if (copy) *copy = location;
    if (row) *row = (struct story_copy){group, keep(s, buf_slice(&text)), due_ms_of(s, m)};
    buf_done(&excerpt);
    buf_done(&text);
}

static void add_copy(struct story *s, struct slice group, struct slice record)
{
    struct message m;
    if (record_read(record, &m) != RECORD_WHOLE || !copy_is_of_topic(&m, s->header->topic)) return;
    struct slice destination = copy_destination(&m);
    if (!group.p && !slice_eq(destination, s->header->topic)) {
        group = find_group(s, topic_name_group(destination));
        if (!group.p) return;
    }
    if (copy_place_of(m.topic, s->header->topic) == COPY_HALF && transactions_are_known(s->broker))
        s->facts.transaction = transactions_is_open(s->broker, &m) ? STORY_OPEN : STORY_ENDED;
    if (s->copies_bytes < COPIES_BYTES_MAX) {
        keep_copy(s, group, record, &m);
    } else {
        s->facts.is_partial = true;
    }
}

/* --- the readers --- */

static bool is_for_reader(const struct story *s, const struct location *copy, struct slice group,
                          struct slice stored_as)
{
    struct slice destination = copy_destination(&copy->message);
    if (!copy->group.p) return slice_eq(copy->message.topic, s->header->topic);
    if (!slice_eq(copy->group, group)) return false;
    if (topic_name_is_dead_letter(destination)) return true;
    if (!slice_eq(topic_name_group(destination), group))
        return pop_origin_topic(destination, stored_as).n > 0;
    const struct subscription_class *class =
        classes_retry_reader(s->broker, stored_as, destination);
    return !class || classes_gets_retry(class, copy->message.properties);
}

/* Sets the position of the newest copy for the reader. Returns false if it has none. */
static bool choose_copy(const struct story *s, struct slice stored_as, struct story_reader *reader)
{
    const struct message_story_header *h = s->header;
    bool has_position = header_has(h, message_story, queue_offset);
    struct message named = {.topic = h->topic,
                            .queue_id = h->queue_id,
                            .queue_offset = h->queue_offset,
                            .log_offset = -1};
    const struct message *newest = has_position ? &named : NULL;
    for (size_t i = 0; i < s->copies.count; i++) {
        const struct location *copy = &s->copies.items[i];
        if (has_position && !copy->group.p) continue;
        if (newest && copy->message.log_offset < newest->log_offset) continue;
        if (is_for_reader(s, copy, reader->group, stored_as)) newest = &copy->message;
    }
    if (!newest) return false;
    reader->topic = newest->topic;
    reader->queue_id = newest->queue_id;
    reader->queue_offset = newest->queue_offset;
    return true;
}

static void read_progress(struct story *s, struct slice stored_as, struct story_reader *r)
{
    struct broker *b = s->broker;
    const struct member_group *members = members_consumers(&b->members, r->group);
    struct group_queue queue = {stored_as, r->topic, r->queue_id};
    struct popped_state pop;
    r->is_broadcasting = members && members->model == MODEL_BROADCASTING;
    r->committed_offset = offsets_query(b->offsets, r->topic, stored_as, r->queue_id);
    r->pulled_offset = offsets_query_pulled(b->offsets, r->topic, stored_as, r->queue_id);
    r->is_skipped =
        r->is_broadcasting && later_queues_all_started_after(members, &queue, r->queue_offset);
    if (!pop_progress_at(b, &queue, r->queue_offset, &pop)) return;
    r->is_acknowledged = pop.acknowledged;
    if (pop.acknowledged) return;
    r->popped_ms = pop.popped_ms;
    r->visible_ms = pop.visible_ms;
    r->redeliveries = pop.redeliveries;
    r->popped_by = slice_text(progress_name_consumer(b, r->group, pop.conn_id, &s->texts));
}

static void read_filter(struct story *s, const struct class_report *class, struct story_reader *r)
{
    struct verdict_filter filter;
    if (!verdict_open(s->broker, r->group, class, s->header->topic, &filter)) return;
    const struct subscription *subscription = &filter.subscription;
    bool is_all = filter.is_ignored || !subscription->expression.n;
    r->filter_type =
        is_all || subscription_is_tag(subscription->type) ? SLICE("TAG") : SLICE("SQL92");
    r->filter = is_all ? SLICE("*") : keep(s, subscription->expression);
    s->filters_bytes += r->filter.n;
    verdict_close(&filter);
}

/* `class` is NULL for a group without classes. */
static void add_reader(struct story *s, struct story_reader reader,
                       const struct class_report *class)
{
    struct slice stored_as = class ? class->stored_as : reader.group;
    if (!choose_copy(s, stored_as, &reader)) return;
    struct story_reader *row =
        s->filters_bytes < FILTERS_BYTES_MAX ? ADD(s, s->facts.readers) : NULL;
    s->facts.is_partial |= !row;
    if (!row) return;
    read_progress(s, stored_as, &reader);
    struct group_queue queue = {stored_as, reader.topic, reader.queue_id};
    bool is_passed = reader.committed_offset > reader.queue_offset;
    enum skip_verdict skip =
        is_passed ? skips_find(s->broker, &queue, reader.queue_offset) : SKIP_NONE;
    reader.is_skipped |= skip == SKIP_CERTAIN;
    reader.may_be_skipped = skip == SKIP_POSSIBLE;
    /* One consumer's filter does not speak for a group whose subscriptions differ. */
    if (skip == SKIP_NONE) read_filter(s, class, &reader);
    *row = reader;
}

static bool class_subscribes(const struct class_report *class, struct slice topic)
{
    for (size_t i = 0; i < class->filters.count; i++)
        if (slice_eq(class->filters.items[i].topic, topic)) return true;
    return false;
}

static void add_readers(struct story *s, struct slice group)
{
    struct class_list list = {0};
    struct story_reader reader = {.group = group};
    if (classes_mode(s->broker, group) == CONSISTENCY_ISOLATE)
        classes_report(s->broker, group, &s->texts.arena, &list);
    if (!list.classes.count) add_reader(s, reader, NULL);
    for (size_t i = 0; i < list.classes.count; i++) {
        struct class_report *class = &list.classes.items[i];
        if (s->copies.count)
            verdict_choose_variant(s->broker, class, s->header->topic, &s->copies.items[0].message);
        if (list.classes.count > 1) reader.class_id = class->id;
        reader.class_joined_ms = verdict_class_joined_ms(s->broker, &list, class);
        if (class_subscribes(class, s->header->topic)) add_reader(s, reader, class);
    }
}

/* --- the request --- */

static void free_story(struct story *s)
{
    answer_done(&s->texts);
    free(s->header);
    free(s);
}

static void search_next(struct story *s);

static void take_found(void *ctx, struct store_found *found)
{
    struct story *s = ctx;
    bool is_abandoned = call_is_abandoned(s->call); /* The broker may have been freed. */
    for (size_t i = 0; i < found->count; i++) {
        if (!is_abandoned)
            add_copy(s, s->searches.items[s->next_search].group, found->record[i].bytes);
        pin_release(&found->record[i]);
    }
    /* The index may lack the committed copy, without which an ended transaction was rolled back. */
    if (found->incomplete && s->facts.transaction == STORY_ENDED)
        s->facts.transaction = STORY_TRANSACTION_UNKNOWN;
    s->facts.is_partial |= found->incomplete || found->count == FIND_MAX;
    s->next_search++;
    if (is_abandoned) {
        call_drop(s->call);
        free_story(s);
    } else {
        search_next(s);
    }
}

static void search_next(struct story *s)
{
    if (s->next_search < s->searches.count) {
        struct store_find find = {
            .topic = s->searches.items[s->next_search].message.topic,
            .key = s->header->unique_key,
            .end_ms = INT64_MAX,
            .max = FIND_MAX,
        };
        store_find(s->broker->store, &find, take_found, s);
        return;
    }
    for (size_t i = 0; i < s->groups.count; i++)
        add_readers(s, s->groups.items[i]);
    reply_bean(s->call, NULL, NULL, &story_facts_bean, &s->facts);
    free_story(s);
}

void handle_message_story(struct broker *b, struct call *call)
{
    struct message_story_header h;
    err_t e = header_decode(&message_story_kind, call->frame, &h);
    if (!e && (h.queue_id < 0 || h.queue_offset < 0))
        e = err_new(ERR_INVALID, "queueId and queueOffset must not be negative");
    if (!e && rule_topic_is_internal(h.topic))
        e = err_new(ERR_INVALID,
                    "name the topic that the message was sent to, not an internal one");
    if (e) {
        call_fail(call, e);
        return;
    }
    struct story *s = must_zero(sizeof *s);
    s->broker = b;
    s->call = call;
    s->header = header_copy(&message_story_kind, &h);
    s->texts = ANSWER_EMPTY;
    s->facts.transaction = STORY_TRANSACTION_UNKNOWN;
    s->facts.is_partial = !b->cfg->store.index;
    if (!h.consumer_group.n) {
        add_groups_of_topic(s);
    } else if (groups_find(b->groups, h.consumer_group) ||
               members_consumers(&b->members, h.consumer_group)) {
        add_group(s, h.consumer_group);
    }
    plan_searches(s);
    search_next(s);
}
