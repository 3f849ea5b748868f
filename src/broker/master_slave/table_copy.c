#include "broker/master_slave/table_copy.h"

#include "base/log.h"
#include "broker/feature.h"
#include "meta/request_modes.h"
#include "codec/remoting/requests.h"
#include "meta/names.h"

#include <stdlib.h>

enum { PAGE_ENTRIES = 2000, RESTARTS_MAX = 3, TABLE_BYTES_MAX = 1 << 30 };

/* The versions of a table after its last copy. While both stay, there is nothing to copy.
 * A Java master can send a new version with the table from before that change, so a version counts
 * only when it has come with two copies. */
struct copied_versions {
    struct data_version master;
    struct data_version own;
    bool is_confirmed;
};

/* A topic that has queues here, but is not in the table. */
struct unlisted_topic {
    uint64_t last_round; /* in which a message arrived, or the topic left the table */
};

struct table_copy {
    struct broker *broker;
    void (*done)(void *ctx, err_t e);
    void *ctx;
    struct copied_versions topic_versions, mapping_versions, group_versions;
    struct map unlisted; /* name -> struct unlisted_topic */
    uint64_t round;
    struct master_client *master;
    bool has_caught_up;

    /* The table that is being fetched. A Java master sends it in pages. */
    struct arena memory;
    struct data_version version;
    int restarts;
    struct topic_table topics;
    struct group_table groups;
};

#define APPEND_ALL(arena, to, from)                                                                \
    append_all(arena, (void **)&(to).items, &(to).count, (from).items, (from).count,               \
               sizeof *(to).items)

static bool append_all(struct arena *arena, void **items, size_t *count, const void *more,
                       size_t more_count, size_t size)
{
    for (size_t i = 0; i < more_count; i++) {
        void *item = arena_list_add(arena, items, count, size);
        if (!item) return false;
        memcpy(item, (const uint8_t *)more + i * size, size);
    }
    return true;
}

static void forget_pages(struct table_copy *copy)
{
    arena_done(&copy->memory);
    copy->memory = ARENA_EMPTY;
    copy->memory.limit = TABLE_BYTES_MAX;
    copy->topics = (struct topic_table){.version = NULL};
    copy->groups = (struct group_table){.version = NULL};
}

static void finish(struct table_copy *copy, err_t e)
{
    forget_pages(copy);
    copy->done(copy->ctx, e);
}

static bool is_current(const struct copied_versions *copied, const struct data_version *master,
                       struct data_version own)
{
    return master && copied->is_confirmed && data_version_eq(&copied->master, master) &&
           data_version_eq(&copied->own, &own);
}

static void note_copy(struct copied_versions *copied, struct data_version master,
                      struct data_version own)
{
    *copied = (struct copied_versions){master, own, data_version_eq(&copied->master, &master)};
}

/* --- pages --- */

enum page_verdict { PAGE_FITS, PAGE_RESTART, PAGE_GIVE_UP };

/* Pages belong together only if they have the same version. */
static enum page_verdict judge_page(struct table_copy *copy, size_t entries_before,
                                    const struct data_version *version)
{
    if (!entries_before) copy->version = *version;
    if (data_version_eq(&copy->version, version)) return PAGE_FITS;
    forget_pages(copy);
    return ++copy->restarts > RESTARTS_MAX ? PAGE_GIVE_UP : PAGE_RESTART;
}

/* A master that does not page its tables may omit the total. */
static bool is_last_page(const struct frame *reply, struct slice total_field, size_t entries)
{
    int64_t total = 0;
    return !slice_to_i64(frame_get(reply, total_field), &total) || (int64_t)entries >= total;
}

static err_t decode_page(struct table_copy *copy, const struct bean *bean, struct slice body,
                         void *out)
{
    struct slice kept = arena_copy(&copy->memory, body);
    return bean_decode(bean, kept, &copy->memory, "the table", out);
}

static err_t incomplete_table(void)
{
    return err_new(ERR_BODY, "the table is incomplete, too large, or changes too often");
}

/* --- request modes --- */

static void on_request_modes(void *ctx, err_t e, const struct frame *reply)
{
    struct table_copy *copy = ctx;
    if (err_code(e) == ERR_NOT_SUPPORTED) {
        err_drop(e, "a RocketMQ 4 master has no request modes");
        e = NULL;
    } else if (!e) {
        e = request_modes_replace(feature_request_modes(copy->broker), reply->body);
    }
    finish(copy, err_in(e, "copy the request modes"));
}

/* --- groups --- */

static void ask_groups(struct table_copy *copy);

static void end_groups(struct table_copy *copy)
{
    forget_pages(copy);
    master_client_ask(copy->master, REQUEST_GET_ALL_MESSAGE_REQUEST_MODE, NULL, NULL,
                      on_request_modes, copy);
}

static err_t take_group_page(struct table_copy *copy, const struct frame *reply)
{
    struct groups *groups = copy->broker->groups;
    struct group_table page;
    err_t e = decode_page(copy, &group_table_bean, reply->body, &page);
    if (e) return e;
    if (!page.version || !page.groups.count) return incomplete_table();
    if (is_current(&copy->group_versions, page.version, groups_version(groups))) {
        end_groups(copy);
        return NULL;
    }
    enum page_verdict verdict = judge_page(copy, copy->groups.groups.count, page.version);
    if (verdict == PAGE_GIVE_UP) return incomplete_table();
    if (verdict == PAGE_FITS &&
        !(APPEND_ALL(&copy->memory, copy->groups.groups, page.groups) &&
          APPEND_ALL(&copy->memory, copy->groups.forbidden, page.forbidden)))
        return incomplete_table();
    if (verdict == PAGE_RESTART ||
        !is_last_page(reply, SLICE("totalGroupNum"), copy->groups.groups.count)) {
        ask_groups(copy);
        return NULL;
    }
    groups_replace(groups, &copy->groups);
    note_copy(&copy->group_versions, copy->version, groups_version(groups));
    end_groups(copy);
    return NULL;
}

static void on_group_page(void *ctx, err_t e, const struct frame *reply)
{
    if (!e) e = take_group_page(ctx, reply);
    if (e) finish(ctx, err_in(e, "copy the groups"));
}

static void ask_groups(struct table_copy *copy)
{
    struct buf version = BUF_EMPTY;
    struct all_groups_header header = {
        .group_seq = (int32_t)copy->groups.groups.count,
        .max_group_num = PAGE_ENTRIES,
    };
    header_set(&header, all_groups, max_group_num);
    if (header.group_seq) data_version_encode(&copy->version, &version);
    header.data_version = buf_slice(&version);
    master_client_ask(copy->master, REQUEST_GET_ALL_SUBSCRIPTIONGROUP_CONFIG, &all_groups_kind,
                      &header, on_group_page, copy);
    buf_done(&version);
}

/* --- queues of deleted topics --- */

/* Returns whether the topic was not noted before. */
static bool note_unlisted(struct table_copy *copy, struct slice name)
{
    struct unlisted_topic *topic = map_get(&copy->unlisted, name);
    bool is_new = !topic;
    if (is_new) {
        topic = must_zero(sizeof *topic);
        map_put(&copy->unlisted, name, topic);
    }
    topic->last_round = copy->round;
    return is_new;
}

bool table_copy_note_arrival(struct table_copy *copy, struct slice topic)
{
    if (topics_find(copy->broker->topics, topic) || topic_name_is_system(topic)) return false;
    return note_unlisted(copy, topic);
}

/* The table and the log arrive separately, so a topic that the table lacks may have been created
 * again meanwhile. Messages that arrived before this round asked for the table are certain to
 * belong to the deleted topic (invariant M6). */
static void delete_unlisted_queues(struct table_copy *copy)
{
    struct broker *b = copy->broker;
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&copy->unlisted, &at));) {
        const struct unlisted_topic *topic = entry->value;
        if (!topics_find(b->topics, entry->key)) {
            if (!copy->has_caught_up || topic->last_round == copy->round) continue;
            store_delete_topic(b->store, entry->key);
            stats_forget_topic(&b->stats, entry->key);
        }
        free(map_remove(&copy->unlisted, entry->key));
    }
}

/* --- topics --- */

static void ask_topics(struct table_copy *copy);

static void replace_topics(struct table_copy *copy)
{
    struct broker *b = copy->broker;
    struct map wanted = MAP_EMPTY;
    const struct topic *own;
    for (size_t i = 0; i < copy->topics.topics.count; i++) {
        topics_put(b->topics, &copy->topics.topics.items[i]);
        map_put(&wanted, copy->topics.topics.items[i].name, copy);
    }
    for (size_t at = 0; (own = topics_next(b->topics, &at));) {
        if (own->system || map_get(&wanted, own->config.name)) continue;
        char *name = must_dup(own->config.name);
        note_unlisted(copy, slice_text(name));
        topics_remove(b->topics, slice_text(name));
        hold_drop_topic(&b->hold, slice_text(name));
        free(name);
    }
    map_done(&wanted);
}

static err_t replace_mappings(struct table_copy *copy)
{
    struct mappings *mappings = &copy->broker->mappings;
    struct map wanted = MAP_EMPTY;
    const struct map_entry *entry;
    err_t e = NULL;
    for (size_t i = 0; !e && i < copy->topics.details.count; i++) {
        struct queue_mapping *mapping = &copy->topics.details.items[i];
        e = mapping_prepare(mapping);
        if (!e) mappings_set(mappings, mapping);
        map_put(&wanted, mapping->topic, copy);
    }
    for (size_t at = 0; !e && (entry = map_next(&mappings->topics, &at));) {
        if (!map_get(&wanted, entry->key)) mappings_remove(mappings, entry->key);
    }
    map_done(&wanted);
    return e;
}

static bool are_mappings_current(const struct table_copy *copy, const struct topic_table *page)
{
    return !page->mapping_version || is_current(&copy->mapping_versions, page->mapping_version,
                                                copy->broker->mappings.version);
}

static void end_topics(struct table_copy *copy)
{
    forget_pages(copy);
    ask_groups(copy);
}

static err_t apply_topics(struct table_copy *copy, const struct topic_table *last_page)
{
    struct broker *b = copy->broker;
    if (!are_mappings_current(copy, last_page)) {
        err_t e = replace_mappings(copy);
        if (e) return e;
        note_copy(&copy->mapping_versions, *last_page->mapping_version, b->mappings.version);
    }
    replace_topics(copy);
    note_copy(&copy->topic_versions, copy->version, topics_version(b->topics));
    delete_unlisted_queues(copy);
    end_topics(copy);
    return NULL;
}

static err_t take_topic_page(struct table_copy *copy, const struct frame *reply)
{
    struct topic_table page;
    err_t e = decode_page(copy, &topic_table_bean, reply->body, &page);
    if (e) return e;
    if (!page.version || !page.topics.count) return incomplete_table();
    /* Queues are deleted only on the evidence of a whole table, never of a version. */
    if (!copy->unlisted.count &&
        is_current(&copy->topic_versions, page.version, topics_version(copy->broker->topics)) &&
        are_mappings_current(copy, &page)) {
        end_topics(copy);
        return NULL;
    }
    enum page_verdict verdict = judge_page(copy, copy->topics.topics.count, page.version);
    if (verdict == PAGE_GIVE_UP) return incomplete_table();
    if (verdict == PAGE_FITS && !(APPEND_ALL(&copy->memory, copy->topics.topics, page.topics) &&
                                  APPEND_ALL(&copy->memory, copy->topics.details, page.details)))
        return incomplete_table();
    if (verdict == PAGE_FITS &&
        is_last_page(reply, SLICE("totalTopicNum"), copy->topics.topics.count))
        return apply_topics(copy, &page);
    ask_topics(copy);
    return NULL;
}

static void on_topic_page(void *ctx, err_t e, const struct frame *reply)
{
    if (!e) e = take_topic_page(ctx, reply);
    if (e) finish(ctx, err_in(e, "copy the topics"));
}

static void ask_topics(struct table_copy *copy)
{
    struct buf version = BUF_EMPTY;
    struct all_topics_header header = {
        .topic_seq = (int32_t)copy->topics.topics.count,
        .max_topic_num = PAGE_ENTRIES,
    };
    header_set(&header, all_topics, max_topic_num);
    if (header.topic_seq) data_version_encode(&copy->version, &version);
    header.data_version = buf_slice(&version);
    master_client_ask(copy->master, REQUEST_GET_ALL_TOPIC_CONFIG, &all_topics_kind, &header,
                      on_topic_page, copy);
    buf_done(&version);
}

/* --- life --- */

struct table_copy *table_copy_new(struct broker *b, void (*done)(void *ctx, err_t e), void *ctx)
{
    struct table_copy *copy = must_zero(sizeof *copy);
    copy->broker = b;
    copy->done = done;
    copy->ctx = ctx;
    forget_pages(copy);
    return copy;
}

void table_copy_free(struct table_copy *copy)
{
    arena_done(&copy->memory);
    map_done_with(&copy->unlisted, free);
    free(copy);
}

void table_copy_start(struct table_copy *copy, struct master_client *master, bool has_caught_up)
{
    copy->master = master;
    copy->has_caught_up = has_caught_up;
    copy->round++;
    copy->restarts = 0;
    ask_topics(copy);
}

void table_copy_cancel(struct table_copy *copy)
{
    const struct copied_versions none = {.master = {0}};
    forget_pages(copy);
    /* The next master may be another broker. */
    copy->topic_versions = copy->mapping_versions = copy->group_versions = none;
}
