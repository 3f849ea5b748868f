/* A class that is new on this broker may be old on the topic's other brokers, as after this broker
 * was added or was down. Its start offsets, which are those of the classes that came first, are
 * then moved back to the time of its creation there (invariant SC10). For the same reason, the
 * first class of a group in mode share learns the variants that have consumers there. */
#include "broker/classes/share/share_state.h"

#include "broker/cluster_client.h"
#include "broker/disk/tier_reads.h"
#include "broker/feature.h"
#include "broker/pop/progress.h"
#include "broker/topic_peers.h"
#include "codec/remoting/requests.h"
#include "store/try_read.h"

#include <stdlib.h>

enum { WAIT_MS = 1000, RETRY_MS = 5000, GIVE_UP_MS = 3600000 };

struct peer_check {
    struct classes *table;
    char *group;
    uint64_t class_id;
    struct map asked;    /* names of brokers */
    struct map variants; /* canonical text -> struct subscription_set */
    struct disk_wait disk;
    size_t pending;
    bool has_failed;
    bool learns_variants; /* The class has the group's own offsets, which stay. */
    bool is_known;        /* another broker has the class, or one that it replaces */
    size_t filter_index;  /* with queue_id, the next queue to be moved back */
    int32_t queue_id;
    int64_t began_ms;
    int64_t since_ms[]; /* for each filter of the class */
};

static struct subscription_class *find_class(const struct peer_check *check)
{
    const struct class_group *group = class_group_isolated(check->table, slice_text(check->group));
    return group && !check->table->broker->stopping ? class_by_id(group, check->class_id) : NULL;
}

/* --- moving offsets back --- */

/* Returns false if the store is cold. */
static MUST_CHECK bool rewind_queue(const struct subscription_class *class,
                                    const struct group_queue *queue, int64_t since_ms)
{
    struct broker *b = class_broker(class);
    struct slice topic = queue->topic;
    int32_t id = queue->queue_id;
    const struct queue_offsets *known = offsets_of_queue(b->offsets, topic, queue->group, id);
    if (!known || known->committed <= 0) return true;
    int64_t offset, stored_ms;
    if (!store_try_offset_by_time(b->store, topic, id, since_ms, BOUNDARY_LOWER, &offset) ||
        !store_try_time_of(b->store, topic, id, offset, &stored_ms))
        return false;
    if (offset >= known->committed || stored_ms > class->created_ms) return true;
    struct popped_state first;
    if (pop_progress_first(b, queue, &first) && first.queue_offset < offset) return true;
    if (known->last.at_ms && b->cfg->broker.reset_on_server) {
        offsets_reset(b->offsets, topic, queue->group, id, offset);
    } else {
        offsets_commit(b->offsets, SLICE("classes"), topic, queue->group, id, offset);
    }
    broker_offset_reset(b, topic, queue->group, id, offset);
    return true;
}

/* Returns false if the store is cold. */
static MUST_CHECK bool rewind_class(struct peer_check *check,
                                    const struct subscription_class *class)
{
    struct broker *b = class_broker(class);
    for (; check->filter_index < class->set->count; check->filter_index++) {
        struct slice topic = class->set->filters[check->filter_index].topic;
        int64_t since_ms = check->since_ms[check->filter_index];
        if (since_ms >= class->created_ms || mappings_find(&b->mappings, topic)) continue;
        for (; check->queue_id < class_queue_count(b, topic); check->queue_id++) {
            struct group_queue queue = {class_stored_as(class), topic, check->queue_id};
            if (!rewind_queue(class, &queue, since_ms)) return false;
        }
        check->queue_id = 0;
    }
    return true;
}

static void add_variants(const struct peer_check *check, struct subscription_class *class)
{
    const struct map_entry *entry;
    for (size_t at = 0; class->group->shares && (entry = map_next(&check->variants, &at));) {
        if (class_overlaps(entry->value, class))
            share_join_class(class->group, entry->value, NULL, false);
    }
}

static void finish_check(struct disk_wait *wait, bool stopping)
{
    struct peer_check *check = LIST_OWNER(wait, struct peer_check, disk);
    struct broker *b = check->table->broker;
    struct subscription_class *class = stopping ? NULL : find_class(check);
    bool is_unfinished = class && !check->learns_variants && !rewind_class(check, class);
    if (is_unfinished && !tier_read_gives_up(b)) {
        disk_wait(b, wait);
        return;
    }
    if (class) {
        class->next_check_ms = tasks_mono_ms(b->tasks) + RETRY_MS;
        class->awaits_peers = is_unfinished || (check->has_failed && !check->is_known &&
                                                check->began_ms - class->created_ms < GIVE_UP_MS);
        if (!class->awaits_peers) class_file_mark(class->group);
        add_variants(check, class);
    }
    check->table->peer_checks--;
    map_done(&check->asked);
    map_done_with(&check->variants, free);
    free(check->group);
    free(check);
}

/* --- asking --- */

static void finish_step(void *ctx, bool has_succeeded)
{
    struct peer_check *check = ctx;
    check->has_failed |= !has_succeeded;
    if (!--check->pending) finish_check(&check->disk, false);
}

/* Returns whether the reported class is gone, never came here, and may be succeeded by `class`. */
static bool may_succeed(const struct subscription_class *class, const struct class_report *report)
{
    if (!report->gone || class_by_id(class->group, subscription_id_parse(report->id))) return false;
    for (size_t i = 0; i < report->successors.count; i++) {
        if (subscription_id_parse(report->successors.items[i]) == class->set->id) return true;
    }
    return !report->successors.count;
}

static err_t read_variants(struct peer_check *check, const struct class_report *report)
{
    for (size_t i = 0; i < report->variants.count && check->variants.count < VARIANTS_MAX; i++) {
        const struct class_variant *variant = &report->variants.items[i];
        struct subscription_set *set = NULL;
        if (variant->consumers <= 0) continue;
        err_t e = subscription_set_new(variant->filters.items, variant->filters.count, &set);
        if (e) return e;
        free(map_put(&check->variants, set->text, set));
        check->is_known = true;
    }
    return NULL;
}

static err_t read_class(struct peer_check *check, const struct subscription_class *class,
                        const struct class_report *report)
{
    if (check->learns_variants) return read_variants(check, report);
    bool is_same = subscription_id_parse(report->id) == class->set->id;
    if (report->age_ms <= 0 || !(is_same || may_succeed(class, report))) return NULL;
    struct subscription_class other = {.group = class->group};
    err_t e = subscription_set_new(report->filters.items, report->filters.count, &other.set);
    if (e) return e;
    class_compile(&other);
    int64_t since_ms = check->began_ms - report->age_ms;
    for (size_t i = 0; i < class->set->count; i++) {
        if (!class_inherits_topic(class, &other, class->set->filters[i].topic)) continue;
        if (since_ms < check->since_ms[i]) check->since_ms[i] = since_ms;
        check->is_known = true;
    }
    class_free_matchers(&other);
    free(other.set);
    return NULL;
}

static void on_classes(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct peer_check *check = ctx;
    const struct subscription_class *class = find_class(check);
    struct arena arena = ARENA_EMPTY;
    struct class_list list = {0};
    int32_t code = e ? RESPONSE_SERVICE_NOT_AVAILABLE : reply->frame->code;
    if (code == RESPONSE_SUCCESS) {
        e = bean_decode(&class_list_bean, reply->frame->body, &arena, "classes", &list);
    }
    for (size_t i = 0; !e && class && i < list.classes.count; i++)
        e = read_class(check, class, &list.classes.items[i]);
    arena_done(&arena);
    finish_step(check,
                !e && code != RESPONSE_SERVICE_NOT_AVAILABLE && code != RESPONSE_SYSTEM_BUSY);
    err_drop(e, "the broker is asked again");
}

static void ask_peer(void *ctx, struct slice broker_name)
{
    struct peer_check *check = ctx;
    if (map_put(&check->asked, broker_name, check)) return;
    struct rpc_request request = {
        .code = REQUEST_GET_SUBSCRIPTION_CLASSES,
        .kind = &get_classes_kind,
        .header = &(struct get_classes_header){.consumer_group = slice_text(check->group)},
        .done = on_classes,
        .ctx = check,
    };
    check->pending++;
    broker_ask_sibling(check->table->broker, broker_name, &request);
}

static bool skips_messages(const struct subscription_class *class, struct slice topic)
{
    const struct broker *b = class_broker(class);
    const struct group_offsets *offsets = offsets_find(b->offsets, topic, class_stored_as(class));
    for (size_t i = 0; offsets && i < offsets->count; i++) {
        if (offsets->queues[i].committed > 0) return !mappings_find(&b->mappings, topic);
    }
    return false;
}

void peer_start_continue(struct subscription_class *class)
{
    struct broker *b = class_broker(class);
    if (!class->awaits_peers || class->retired) return;
    if (tasks_mono_ms(b->tasks) < class->next_check_ms) return;
    struct peer_check *check = must_zero(sizeof *check + class->set->count * sizeof(int64_t));
    check->table = class->group->table;
    check->group = must_strdup(class->group->name);
    check->class_id = class->set->id;
    check->disk.go_on = finish_check;
    check->began_ms = tasks_wall_ms(b->tasks);
    check->pending = 1;
    check->table->peer_checks++;
    class->next_check_ms = INT64_MAX;
    int64_t listed_ms = class_listing_since(class);
    check->learns_variants = class->group->shares && class_has_group_name(class);
    check->is_known = !check->learns_variants && listed_ms < class->created_ms;
    for (size_t i = 0; i < class->set->count; i++) {
        struct slice topic = class->set->filters[i].topic;
        check->since_ms[i] = listed_ms;
        bool must_ask = check->learns_variants || skips_messages(class, topic);
        if (!must_ask || !topic_peers_can_ask(b)) continue;
        check->pending++;
        topic_peers_visit(b, topic, (struct topic_peers_visitor){ask_peer, finish_step, check});
    }
    finish_step(check, true);
}

void peer_start_begin(struct subscription_class *class)
{
    struct broker *b = class_broker(class);
    struct class_file *file = &class->group->table->file;
    if (!topic_peers_can_ask(b) && class_listing_since(class) >= class->created_ms) return;
    class->awaits_peers = true;
    if (!file->held_until_ms) file->held_until_ms = tasks_mono_ms(b->tasks) + WAIT_MS;
    peer_start_continue(class);
}
