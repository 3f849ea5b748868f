#include "broker/master_slave/table_copy.h"

#include "base/log.h"
#include "broker/feature.h"
#include "broker/walk.h"
#include "codec/body/table_pages.h"
#include "codec/remoting/requests.h"
#include "meta/names.h"

#include <stdlib.h>

enum { TABLE_BYTES_MAX = 1 << 30 };
/* In units of a walk's budget. */
enum { COST_OF_PUT = 16, COST_OF_REMOVAL = 64 };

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
    struct table_reader table; /* The table that is being fetched. */

    /* Applying that table. */
    struct walk walk;
    void (*applied)(struct table_copy *copy); /* NULL unless the walk runs. */
    struct map wanted;                        /* The names in the table. */
};

static void finish(struct table_copy *copy, err_t e)
{
    table_reader_done(&copy->table);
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

static void ask_page(struct table_copy *copy,
                     void (*done)(void *ctx, err_t e, const struct frame *reply))
{
    const struct table_reader *table = &copy->table;
    master_client_ask(copy->master, table->code, table->kind, &table->header, done, copy);
}

static void fetch_table(struct table_copy *copy, int32_t code, master_reply_fn *done)
{
    table_reader_start(&copy->table, code, TABLE_BYTES_MAX);
    table_reader_use_small_pages(&copy->table);
    ask_page(copy, done);
}

static err_t empty_table(void)
{
    return err_new(ERR_BODY, "the table is empty, or has no version");
}

/* --- applying a table, over many iterations --- */

static void end_applying(struct walk *walk)
{
    struct table_copy *copy = LIST_OWNER(walk, struct table_copy, walk);
    void (*applied)(struct table_copy * copy) = copy->applied;
    copy->applied = NULL;
    map_done(&copy->wanted);
    if (!*walk->steps) applied(copy);
}

static void start_applying(struct table_copy *copy, walk_step *const *steps,
                           void (*applied)(struct table_copy *copy))
{
    copy->walk = (struct walk){copy->broker, .steps = steps, .release = end_applying};
    copy->applied = applied;
    walk_start(&copy->walk);
}

/* --- groups --- */

static void on_group_page(void *ctx, err_t e, const struct frame *reply);

static enum walk_result put_groups(struct walk *walk)
{
    struct table_copy *copy = LIST_OWNER(walk, struct table_copy, walk);
    for (; walk->budget > 0; walk->budget -= COST_OF_PUT) {
        if (walk->at == copy->table.groups.groups.count) return WALK_DONE;
        const struct group_config *group = &copy->table.groups.groups.items[walk->at++];
        groups_put(walk->broker->groups, group);
        map_put(&copy->wanted, group->name, copy);
    }
    return WALK_MORE;
}

static enum walk_result remove_other_groups(struct walk *walk)
{
    struct table_copy *copy = LIST_OWNER(walk, struct table_copy, walk);
    struct groups *groups = walk->broker->groups;
    walk_restarts(walk, groups_moves(groups));
    for (; walk->budget > 0; walk->budget -= COST_OF_ROW) {
        const struct group *own = groups_next(groups, &walk->at);
        if (!own) return WALK_DONE;
        if (own->system || map_get(&copy->wanted, own->config.name)) continue;
        groups_delete(groups, own->config.name);
        walk->budget -= COST_OF_REMOVAL;
    }
    return WALK_MORE;
}

static void on_groups_applied(struct table_copy *copy)
{
    note_copy(&copy->group_versions, *copy->table.groups.version,
              groups_version(copy->broker->groups));
    finish(copy, NULL);
}

static err_t take_group_page(struct table_copy *copy, const struct frame *reply)
{
    static walk_step *const steps[] = {put_groups, remove_other_groups, NULL};
    struct groups *groups = copy->broker->groups;
    const struct group_table *table = &copy->table.groups;
    err_t e = table_reader_take(&copy->table, reply);
    if (e) return e;
    if (is_current(&copy->group_versions, table->version, groups_version(groups))) {
        finish(copy, NULL);
        return NULL;
    }
    if (!copy->table.is_complete) {
        ask_page(copy, on_group_page);
        return NULL;
    }
    if (!table->version || !table->groups.count) return empty_table();
    groups_replace_forbidden(groups, table);
    start_applying(copy, steps, on_groups_applied);
    return NULL;
}

static void on_group_page(void *ctx, err_t e, const struct frame *reply)
{
    if (!e) e = take_group_page(ctx, reply);
    if (e) finish(ctx, err_in(e, "copy the groups"));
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
 * belong to the deleted topic (invariant MS6). */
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

static void on_topic_page(void *ctx, err_t e, const struct frame *reply);

static enum walk_result put_topics(struct walk *walk)
{
    struct table_copy *copy = LIST_OWNER(walk, struct table_copy, walk);
    for (; walk->budget > 0; walk->budget -= COST_OF_PUT) {
        if (walk->at == copy->table.topics.topics.count) return WALK_DONE;
        const struct topic_config *topic = &copy->table.topics.topics.items[walk->at++];
        topics_put(walk->broker->topics, topic);
        map_put(&copy->wanted, topic->name, copy);
    }
    return WALK_MORE;
}

static enum walk_result remove_other_topics(struct walk *walk)
{
    struct table_copy *copy = LIST_OWNER(walk, struct table_copy, walk);
    struct broker *b = copy->broker;
    walk_restarts(walk, topics_moves(b->topics));
    for (; walk->budget > 0; walk->budget -= COST_OF_ROW) {
        const struct topic *own = topics_next(b->topics, &walk->at);
        if (!own) return WALK_DONE;
        if (own->system || map_get(&copy->wanted, own->config.name)) continue;
        char *name = must_dup(own->config.name);
        note_unlisted(copy, slice_text(name));
        topics_remove(b->topics, slice_text(name));
        hold_drop_topic(&b->hold, slice_text(name));
        free(name);
        walk->budget -= COST_OF_REMOVAL;
    }
    return WALK_MORE;
}

static err_t replace_mappings(struct table_copy *copy)
{
    struct mappings *mappings = &copy->broker->mappings;
    struct map wanted = MAP_EMPTY;
    const struct map_entry *entry;
    err_t e = NULL;
    for (size_t i = 0; !e && i < copy->table.topics.details.count; i++) {
        struct queue_mapping *mapping = &copy->table.topics.details.items[i];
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
    fetch_table(copy, REQUEST_GET_ALL_SUBSCRIPTIONGROUP_CONFIG, on_group_page);
}

static void on_topics_applied(struct table_copy *copy)
{
    note_copy(&copy->topic_versions, *copy->table.topics.version,
              topics_version(copy->broker->topics));
    delete_unlisted_queues(copy);
    end_topics(copy);
}

static err_t apply_topics(struct table_copy *copy, const struct topic_table *table)
{
    static walk_step *const steps[] = {put_topics, remove_other_topics, NULL};
    struct broker *b = copy->broker;
    if (!are_mappings_current(copy, table)) {
        err_t e = replace_mappings(copy);
        if (e) return e;
        note_copy(&copy->mapping_versions, *table->mapping_version, b->mappings.version);
    }
    start_applying(copy, steps, on_topics_applied);
    return NULL;
}

static err_t take_topic_page(struct table_copy *copy, const struct frame *reply)
{
    const struct topic_table *table = &copy->table.topics;
    err_t e = table_reader_take(&copy->table, reply);
    if (e) return e;
    /* Queues are deleted only on the evidence of a whole table, never of a version. */
    if (!copy->unlisted.count &&
        is_current(&copy->topic_versions, table->version, topics_version(copy->broker->topics)) &&
        are_mappings_current(copy, table)) {
        end_topics(copy);
        return NULL;
    }
    if (copy->table.is_complete)
        return table->version && table->topics.count ? apply_topics(copy, table) : empty_table();
    ask_page(copy, on_topic_page);
    return NULL;
}

static void on_topic_page(void *ctx, err_t e, const struct frame *reply)
{
    if (!e) e = take_topic_page(ctx, reply);
    if (e) finish(ctx, err_in(e, "copy the topics"));
}

/* --- life --- */

struct table_copy *table_copy_new(struct broker *b, void (*done)(void *ctx, err_t e), void *ctx)
{
    struct table_copy *copy = must_zero(sizeof *copy);
    copy->broker = b;
    copy->done = done;
    copy->ctx = ctx;
    return copy;
}

void table_copy_free(struct table_copy *copy)
{
    table_copy_cancel(copy);
    map_done_with(&copy->unlisted, free);
    free(copy);
}

void table_copy_start(struct table_copy *copy, struct master_client *master, bool has_caught_up)
{
    copy->master = master;
    copy->has_caught_up = has_caught_up;
    copy->round++;
    fetch_table(copy, REQUEST_GET_ALL_TOPIC_CONFIG, on_topic_page);
}

void table_copy_cancel(struct table_copy *copy)
{
    const struct copied_versions none = {.master = {0}};
    if (copy->applied) walk_cancel(&copy->walk);
    table_reader_done(&copy->table);
    /* The next master may be another broker. */
    copy->topic_versions = copy->mapping_versions = copy->group_versions = none;
}
