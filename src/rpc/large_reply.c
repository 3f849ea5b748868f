#include "rpc/large_reply.h"

#include "base/memory_budget.h"
#include "rpc/call_memory.h"
#include "rpc/rpc_internal.h"

#include <stdatomic.h>
#include <stdlib.h>

enum { PARTS_MAX = REPLY_IN_PARTS_MAX_BYTES / REPLY_PART_BYTES };

struct shared_text {
    struct buf text;
    size_t references;
};

struct reply_job {
    struct work work;
    struct call *call;
    struct call_memory memory;
    struct large_reply reply;
    struct buf text;
};

static atomic_int job_count;

static void release_text(void *owner)
{
    struct shared_text *shared = owner;
    if (--shared->references) return;
    buf_done(&shared->text);
    free(shared);
}

void large_reply_send_text(struct call *call, const struct header_kind *kind, const void *header,
                           struct buf *body)
{
    err_t e = body->n > FRAME_MAX_BYTES ? reply_parts_check_copy(body->n) : NULL;
    if (e) {
        buf_done(body);
        call_fail(call, e);
        return;
    }
    struct pinned parts[PARTS_MAX];
    struct shared_text *shared = must_alloc(sizeof *shared);
    size_t count = 0;
    for (size_t at = 0; at < body->n; at += REPLY_PART_BYTES) {
        size_t bytes = body->n - at < REPLY_PART_BYTES ? body->n - at : REPLY_PART_BYTES;
        parts[count++] = (struct pinned){slice_of(body->p + at, bytes), release_text, shared};
    }
    *shared = (struct shared_text){*body, count + 1};
    *body = BUF_EMPTY;
    call_reply_pinned(call, RESPONSE_SUCCESS, NULL, kind, header, parts, count);
    release_text(shared);
}

static struct buf render(struct large_reply *reply)
{
    if (!reply->bean) return snapshot_take_text(&reply->snapshot, reply->render);
    struct arena arena = {.limit = SIZE_MAX};
    struct buf text = BUF_EMPTY;
    if (reply->fill) reply->fill(snapshot_join(&reply->snapshot), &arena, (void *)reply->value);
    bean_encode(reply->bean, reply->value, JSON_RAW, &text);
    snapshot_done(&reply->snapshot);
    arena_done(&arena);
    return text;
}

static void release_copy(struct large_reply *reply)
{
    arena_done(&reply->arena);
    snapshot_done(&reply->snapshot);
}

static void run_job(struct work *work)
{
    struct reply_job *job = LIST_OWNER(work, struct reply_job, work);
    job->text = render(&job->reply);
}

static void end_job(struct work *work)
{
    struct reply_job *job = LIST_OWNER(work, struct reply_job, work);
    call_memory_done(&job->memory);
    large_reply_send_text(job->call, job->reply.kind, job->reply.header, &job->text);
    release_copy(&job->reply);
    job_count--;
    free(job);
}

static bool start_job(struct call *call, struct large_reply *reply)
{
    size_t bytes = reply->arena.total + snapshot_bytes(&reply->snapshot);
    if (bytes < LARGE_REPLY_MIN_BYTES || call->unsent || call_is_abandoned(call)) return false;
    if (memory_level(MEMORY_OUTPUT, bytes) >= MEMORY_HALF) return false;
    if (++job_count > LARGE_REPLY_JOBS_MAX) {
        job_count--;
        return false;
    }
    struct tasks *tasks = rpc_tasks(call->conn->hub->loop);
    struct reply_job *job = must_alloc(sizeof *job);
    *job = (struct reply_job){{.run = run_job, .done = end_job}, call, .reply = *reply};
    *reply = (struct large_reply){0};
    call_memory_set_reply(&job->memory, call, bytes);
    tasks_work(tasks, &job->work);
    return true;
}

void large_reply_send(struct call *call, struct large_reply *reply)
{
    if (reply->arena.has_refused) {
        call_fail(call,
                  err_new(ERR_REFUSED, "the list needs more than %zu MiB; ask for less at once",
                          reply->arena.limit >> 20));
    } else if (!start_job(call, reply)) {
        struct buf text = render(reply);
        large_reply_send_text(call, reply->kind, reply->header, &text);
    }
    release_copy(reply);
}
