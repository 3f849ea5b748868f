/* The calls of a pull consumer about queues and offsets: look up, seek, pause, commit. */
#include "client/pull/pull.h"

#include "client/options.h"
#include "meta/names.h"

#include <stdlib.h>

struct control {
    struct errand errand;
    struct arena arena;
    struct message_queue queue;
    int64_t offset, time_ms;
    enum sky_offset which;
    bool paused;
    size_t commits; /* that are not answered */
    struct saver_waiter saved;
    struct sky_queues *queues, **queues_out;
    sky_queues_fn *listed;
    int64_t *offset_out;
    sky_offset_fn *found;
};

static struct sky_push_consumer *engine_of(const struct control *x) { return consumer_of(x->errand.member); }
static void release(struct errand *x) { arena_done(&((struct control *)x)->arena); }

static struct sky_error *run(struct sky_pull_consumer *p, const char *topic, struct control how, enum errand_form form)
{
    struct control *x = must_alloc(sizeof *x);
    *x = how;
    x->arena = ARENA_EMPTY;
    x->queue.broker = arena_copy(&x->arena, how.queue.broker);
    x->queue.topic = x->errand.topic = arena_copy(&x->arena, slice_text(topic));
    x->errand.member = &p->engine.member;
    x->errand.release = release;
    return errand_run(&x->errand, form);
}

static struct sky_error *run_for_queue(struct sky_pull_consumer *p, const char *topic, const struct sky_queue *queue,
                                       struct control how, enum errand_form form)
{
    struct sky_error *e = option_queue(topic, queue);
    if (!e) e = option_range("the offset", how.offset, 0, INT64_MAX);
    if (!e) e = option_range("the kind of offset", how.which, SKY_OFFSET_FIRST, SKY_OFFSET_POSITION);
    if (e) return e;
    how.queue = (struct message_queue){.broker = slice_text(queue->broker), .queue_id = queue->id};
    return run(p, topic, how, form);
}

/* NULL: the consumer does not have it, and the errand has ended. */
static struct work_queue *own_queue(struct control *x)
{
    const struct message_queue *name = &x->queue;
    struct work_queue *q = queue_find(engine_of(x), name->topic, name->broker, name->queue_id);
    if (q) return q;
    errand_end(&x->errand, error_new(SKY_STATE, 0, "queue %d of topic %.*s at %.*s is not assigned to this consumer",
                                     name->queue_id, SLICE_ARG(name->topic), SLICE_ARG(name->broker)));
    return NULL;
}

/* --- the queues of a topic --- */

static void begin_list(struct errand *errand)
{
    size_t count;
    struct message_queue *all = readable_queues(routes_topic(errand->member->client, errand->topic), &count);
    ((struct control *)errand)->queues = queues_new(all, count, NULL);
    free(all);
    errand_end(errand, NULL);
}

static void tell_list(struct errand *errand)
{
    struct control *x = (struct control *)errand;
    if (x->listed) x->listed(errand->user, errand->error, x->queues);
    else if (x->queues && x->queues_out) *x->queues_out = x->queues;
    else sky_queues_free(x->queues);
}

struct sky_error *sky_pull_consumer_queues(struct sky_pull_consumer *p, const char *topic, struct sky_queues **out)
{
    struct control how = {{.begin = begin_list, .tell = tell_list}, .queues_out = out};
    err_t e = topic_name_check(slice_text(topic));
    return e ? sky_error_from(e) : run(p, topic, how, ERRAND_BLOCKING);
}

struct sky_error *sky_pull_consumer_queues_async(struct sky_pull_consumer *p, const char *topic, sky_queues_fn *listed,
                                                 void *user)
{
    struct control how = {{.begin = begin_list, .tell = tell_list, .user = user}, .listed = listed};
    err_t e = topic_name_check(slice_text(topic));
    return e ? sky_error_from(e) : run(p, topic, how, ERRAND_ASYNC);
}

/* --- offsets --- */

static void on_offset(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct control *x = ctx;
    struct sky_error *failed = offset_read(e, reply, &x->offset);
    if (x->which == SKY_OFFSET_COMMITTED && offset_is_missing(failed)) {
        sky_error_free(failed);
        failed = NULL;
    }
    errand_end(&x->errand, failed);
}

static void end_with(struct control *x, int64_t offset)
{
    x->offset = offset;
    errand_end(&x->errand, NULL);
}

static void begin_offset(struct errand *errand)
{
    struct control *x = (struct control *)errand;
    struct sky_push_consumer *p = engine_of(x);
    struct work_queue *q;
    x->offset = -1;
    if (x->which == SKY_OFFSET_COMMITTED && p->options.broadcast) end_with(x, local_get(&p->local, &x->queue));
    else if (x->which != SKY_OFFSET_POSITION) offset_ask(&p->member, &x->queue, x->which, x->time_ms, on_offset, x);
    else if ((q = own_queue(x))) end_with(x, held_committable(&q->held));
}

static void tell_offset(struct errand *errand)
{
    struct control *x = (struct control *)errand;
    if (x->found) x->found(errand->user, errand->error, errand->error ? -1 : x->offset);
    else if (!errand->error && x->offset_out) *x->offset_out = x->offset;
}

struct sky_error *sky_pull_consumer_offset(struct sky_pull_consumer *p, const char *topic, const struct sky_queue *queue,
                                           enum sky_offset which, int64_t time_ms, int64_t *out)
{
    struct control how = {{.begin = begin_offset, .tell = tell_offset}, .which = which, .time_ms = time_ms, .offset_out = out};
    return run_for_queue(p, topic, queue, how, ERRAND_BLOCKING);
}

struct sky_error *sky_pull_consumer_offset_async(struct sky_pull_consumer *p, const char *topic, const struct sky_queue *queue,
                                                 enum sky_offset which, int64_t time_ms, sky_offset_fn *found, void *user)
{
    struct control how = {
        {.begin = begin_offset, .tell = tell_offset, .user = user}, .which = which, .time_ms = time_ms, .found = found};
    return run_for_queue(p, topic, queue, how, ERRAND_ASYNC);
}

/* --- seek and pause --- */

/* Of the queue's first offset, then of its end. */
static void on_bound(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct control *x = ctx;
    struct work_queue *q;
    int64_t bound = 0;
    bool first = x->which == SKY_OFFSET_FIRST;
    struct sky_error *failed = offset_read(e, reply, &bound);
    if (!failed && (first ? x->offset < bound : x->offset > bound))
        failed = error_new(SKY_INVALID, 0, "cannot seek to %lld: the queue %s at %lld", (long long)x->offset,
                           first ? "begins" : "ends", (long long)bound);
    x->which = SKY_OFFSET_END;
    if (failed) errand_end(&x->errand, failed);
    else if (first) offset_ask(x->errand.member, &x->queue, x->which, 0, on_bound, x);
    else if ((q = own_queue(x))) {
        offset_seek(q, x->offset);
        errand_end(&x->errand, NULL);
    }
}

static void begin_seek(struct errand *errand)
{
    struct control *x = (struct control *)errand;
    x->which = SKY_OFFSET_FIRST;
    if (own_queue(x)) offset_ask(errand->member, &x->queue, x->which, 0, on_bound, x);
}

struct sky_error *sky_pull_consumer_seek(struct sky_pull_consumer *p, const char *topic, const struct sky_queue *queue,
                                         int64_t offset)
{
    return run_for_queue(p, topic, queue, (struct control){{.begin = begin_seek}, .offset = offset}, ERRAND_BLOCKING);
}

struct sky_error *sky_pull_consumer_seek_async(struct sky_pull_consumer *p, const char *topic, const struct sky_queue *queue,
                                               int64_t offset, sky_done_fn *done, void *user)
{
    struct control how = {{.begin = begin_seek, .done = done, .user = user}, .offset = offset};
    return run_for_queue(p, topic, queue, how, ERRAND_ASYNC);
}

static void begin_pause(struct errand *errand)
{
    struct control *x = (struct control *)errand;
    struct work_queue *q = own_queue(x);
    if (!q) return;
    q->paused = x->paused;
    pull_now(q);
    polls_serve(q->consumer);
    errand_end(errand, NULL);
}

struct sky_error *sky_pull_consumer_pause(struct sky_pull_consumer *p, const char *topic, const struct sky_queue *queue,
                                          bool paused)
{
    return run_for_queue(p, topic, queue, (struct control){{.begin = begin_pause}, .paused = paused}, ERRAND_BLOCKING);
}

struct sky_error *sky_pull_consumer_pause_async(struct sky_pull_consumer *p, const char *topic, const struct sky_queue *queue,
                                                bool paused, sky_done_fn *done, void *user)
{
    struct control how = {{.begin = begin_pause, .done = done, .user = user}, .paused = paused};
    return run_for_queue(p, topic, queue, how, ERRAND_ASYNC);
}

/* --- commits --- */

/* The first failure is the one that is told. */
static void end_commit(struct control *x, struct sky_error *e)
{
    if (x->errand.error) sky_error_free(e);
    else x->errand.error = e;
    if (!--x->commits) errand_end(&x->errand, x->errand.error);
}

static void on_stored(void *ctx, err_t e, const struct rpc_reply *reply) { end_commit(ctx, error_of_answer(e, reply)); }
static void on_saved(struct saver_waiter *w, err_t e) { end_commit(LIST_OWNER(w, struct control, saved), sky_error_from(e)); }

static void commit(struct control *x, struct work_queue *q, int64_t offset)
{
    struct message_queue name = queue_name(q);
    if (offset < 0) return;
    offset_note(q, offset, true);
    if (q->consumer->options.broadcast) local_put(&q->consumer->local, &name, offset);
    else {
        x->commits++;
        offset_store(x->errand.member, &name, offset, on_stored, x);
    }
}

static void begin_commit(struct errand *errand)
{
    struct control *x = (struct control *)errand;
    struct sky_push_consumer *p = engine_of(x);
    x->commits = 1; /* while they are begun */
    if (x->queue.topic.p) {
        struct work_queue *q = own_queue(x);
        if (!q) return;
        commit(x, q, x->offset);
    } else {
        LIST_EACH(&p->queues, node) {
            struct work_queue *q = LIST_OWNER(node, struct work_queue, node);
            commit(x, q, held_committable(&q->held));
        }
    }
    x->saved.done = on_saved;
    if (p->options.broadcast) saver_wait(&p->local.saver, &x->saved);
    else end_commit(x, NULL);
}

struct sky_error *sky_pull_consumer_commit(struct sky_pull_consumer *p)
{
    return run(p, NULL, (struct control){{.begin = begin_commit}}, ERRAND_BLOCKING);
}

struct sky_error *sky_pull_consumer_commit_async(struct sky_pull_consumer *p, sky_done_fn *done, void *user)
{
    return run(p, NULL, (struct control){{.begin = begin_commit, .done = done, .user = user}}, ERRAND_ASYNC);
}

struct sky_error *sky_pull_consumer_commit_offset(struct sky_pull_consumer *p, const char *topic, const struct sky_queue *queue,
                                                  int64_t offset)
{
    return run_for_queue(p, topic, queue, (struct control){{.begin = begin_commit}, .offset = offset}, ERRAND_BLOCKING);
}

struct sky_error *sky_pull_consumer_commit_offset_async(struct sky_pull_consumer *p, const char *topic,
                                                        const struct sky_queue *queue, int64_t offset, sky_done_fn *done,
                                                        void *user)
{
    struct control how = {{.begin = begin_commit, .done = done, .user = user}, .offset = offset};
    return run_for_queue(p, topic, queue, how, ERRAND_ASYNC);
}
