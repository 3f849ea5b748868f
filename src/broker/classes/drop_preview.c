/* Counts what the drop of a class would give up, and what its heir would get. Its lag does not
 * tell, because that includes the messages of other subscriptions. */
#include "broker/classes/classes_state.h"

#include "broker/feature.h"
#include "broker/progress/progress.h"
#include "broker/walk.h"
#include "codec/handle/pop_info.h"
#include "codec/stored/properties.h"
#include "codec/stored/record.h"
#include "meta/names.h"
#include "rpc/reply.h"
#include "store/try_read.h"

#include <stdlib.h>

enum { READS_FOR_MS = 1000, READ_MESSAGES = 64, READ_BYTES = 1 << 20 };

struct drop_preview {
    struct walk walk;
    char *group;
    uint64_t class_id;
    int32_t queue_id;
    int64_t offset;
    struct class_drop_count count;
};

static void count_record(struct drop_preview *p, const struct transfer *t, const struct message *m)
{
    struct slice origin =
        t->origin.n ? t->origin : properties_get(m->properties, SLICE("RETRY_TOPIC"));
    int32_t messages = 1;
    if (m->sys_flag & SYS_FLAG_INNER_BATCH)
        slice_to_i32(properties_get(m->properties, SLICE("INNER_NUM")), &messages);
    enum drop_effect effect = heir_effect_of_drop(t, m, origin);
    if (effect == DROP_GIVES_UP) p->count.given_up += messages;
    if (effect == DROP_PASSES_ON) p->count.inherited += messages;
}

/* Returns false after a cold read. */
static MUST_CHECK bool count_batch(struct drop_preview *p, const struct transfer *t)
{
    struct store *store = p->walk.broker->store;
    struct read_request request = {t->topic,      p->queue_id, p->offset,
                                   READ_MESSAGES, READ_BYTES,  READ_MESSAGES};
    struct read_result result;
    struct message m;
    if (!store_try_read(store, &request, &result)) return false;
    for (size_t i = 0; i < result.slices; i++) {
        struct slice rest = result.slice[i].bytes;
        while (rest.n && record_read(rest, &m) == RECORD_WHOLE) {
            count_record(p, t, &m);
            rest = slice_skip(rest, record_read_size(&m));
        }
    }
    if (result.next_offset > p->offset) p->offset = result.next_offset;
    p->walk.budget -= (int64_t)READ_MESSAGES * COST_OF_READ;
    read_result_release(&result);
    return true;
}

static enum walk_result count_topic(struct drop_preview *p, const struct transfer *t)
{
    struct broker *b = p->walk.broker;
    while (p->queue_id < class_queue_count(b, t->topic)) {
        if (p->walk.budget-- <= 0) return WALK_MORE;
        struct group_queue queue = {class_stored_as(t->from), t->topic, p->queue_id};
        struct queue_progress at = progress_of_queue(b, &queue, PROGRESS_NO_WAIT);
        if (p->offset < at.next) p->offset = at.next;
        if (p->offset < at.max_offset && walk_may_read(&p->walk)) {
            if (!count_batch(p, t)) return WALK_COLD;
            continue;
        }
        if (p->offset < at.max_offset) p->count.unchecked += at.max_offset - p->offset;
        p->count.unchecked += at.pops.concurrent;
        p->queue_id++;
        p->offset = 0;
    }
    p->queue_id = 0;
    return WALK_DONE;
}

/* `walk->at` passes each topic with its pop retry topics, and then %RETRY%group. */
static enum walk_result count_class(struct walk *walk)
{
    struct drop_preview *p = LIST_OWNER(walk, struct drop_preview, walk);
    const struct class_group *group =
        class_group_isolated(feature_classes(walk->broker), slice_text(p->group));
    const struct subscription_class *class = group ? class_by_id(group, p->class_id) : NULL;
    enum walk_result result = WALK_DONE;
    struct buf name = BUF_EMPTY;
    while (class && result == WALK_DONE && walk->at <= class->set->count * POP_KINDS) {
        struct transfer t = {.from = class, .origin = SLICE("")};
        buf_clear(&name);
        if (walk->at < class->set->count * POP_KINDS) {
            t.origin = class->set->filters[walk->at / POP_KINDS].topic;
            pop_topic_name(walk->at % POP_KINDS, class_stored_as(class), t.origin, &name);
        } else {
            retry_topic_name(slice_text(p->group), &name);
        }
        t.topic = buf_slice(&name);
        result = count_topic(p, &t);
        walk->at += result == WALK_DONE;
    }
    if (class && result == WALK_DONE) p->count.waiting = arrivals_at_most(class);
    buf_done(&name);
    return result;
}

static enum walk_result reply(struct walk *walk)
{
    struct drop_preview *p = LIST_OWNER(walk, struct drop_preview, walk);
    struct arena arena = ARENA_EMPTY;
    struct class_list list;
    classes_report(walk->broker, slice_text(p->group), &arena, &list);
    list.drop = p->count;
    bean_encode(&class_list_bean, &list, JSON_RAW, &walk->body);
    walk_reply(walk);
    arena_done(&arena);
    return WALK_DONE;
}

static void release(struct walk *walk)
{
    struct drop_preview *p = LIST_OWNER(walk, struct drop_preview, walk);
    free(p->group);
    free(p);
}

void drop_preview_start(struct broker *b, struct call *call, struct slice group, uint64_t class_id)
{
    static walk_step *const steps[] = {count_class, reply, NULL};
    if (progress_defer(b, call)) return;
    struct drop_preview *p = must_zero(sizeof *p);
    p->walk = (struct walk){b, call, steps, READS_FOR_MS, release};
    p->group = must_dup(group);
    p->class_id = class_id;
    p->count.is_counted = true;
    walk_start(&p->walk);
}
