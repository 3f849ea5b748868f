#include "console/api/operations.h"

#include "base/json_member.h"
#include "base/pool.h"
#include "console/api/reply.h"
#include "os/random.h"
#include "os/tasks.h"
#include "rpc/rpc.h"

#include <inttypes.h>
#include <stdlib.h>

enum state { RUNNING, DONE, FAILED, CANCELLED };

struct operation {
    struct list_node node;
    struct api_operations *owner;
    char id[17];
    char *user;
    char *command;
    struct buf arguments;     /* JSON members: the request's scalar values. */
    struct buf result, error; /* JSON; empty while there is none. */
    enum state state;
    int64_t start_ms;
    int64_t done, total;    /* The total is negative while it is unknown. */
    struct admin_run *run;  /* NULL after the end. */
    struct http_call *call; /* Until the request that started it is answered. */
    struct timer grace;
};

static void free_operation(struct operation *op)
{
    list_remove(&op->node);
    timer_stop(op->owner->tasks, &op->grace);
    admin_run_free(op->run);
    free(op->user);
    free(op->command);
    buf_done(&op->arguments);
    buf_done(&op->result);
    buf_done(&op->error);
    free(op);
}

void api_operations_init(struct api_operations *operations, struct loop *loop)
{
    operations->tasks = rpc_tasks(loop);
    list_init(&operations->all);
}

void api_operations_done(struct api_operations *operations)
{
    LIST_EACH(&operations->all, node) {
        free_operation(LIST_OWNER(node, struct operation, node));
    }
}

/* --- Documents --- */

static void put_source(struct json_out *w, const char *name, const struct buf *json)
{
    json_put_key(w, slice_text(name));
    json_put_source(w, json->n ? buf_slice(json) : SLICE("null"));
}

static void write_operation(const struct operation *op, struct json_out *w)
{
    static const char *const states[] = {"running", "done", "failed", "cancelled"};
    json_put_object(w);
    json_member_text(w, "id", slice_text(op->id));
    json_member_text(w, "state", slice_text(states[op->state]));
    if (op->arguments.n) json_put_source(w, buf_slice(&op->arguments));
    json_member_i64(w, "startTimestamp", op->start_ms);
    json_member_i64(w, "done", op->done);
    if (op->total < 0)
        json_member_text(w, "total", (struct slice){NULL, 0});
    else
        json_member_i64(w, "total", op->total);
    put_source(w, "result", &op->result);
    put_source(w, "error", &op->error);
    json_member_text(w, "command", slice_text(op->command));
    json_put_object_end(w);
}

static void send_operation(const struct operation *op, struct http_call *call, int status)
{
    struct api_document document;
    struct json_out *w = api_document_begin(&document);
    json_put_key(w, SLICE("operation"));
    write_operation(op, w);
    json_member_text(w, "command", slice_text(op->command));
    api_document_send(&document, call, status);
}

static void write_arguments(const struct api_input *input, struct buf *out)
{
    struct json_out w;
    json_out_init(&w, out, JSON_STRICT);
    for (size_t i = 0; i < input->arguments.count; i++) {
        const struct api_argument *a = &input->arguments.items[i];
        int64_t number;
        if (a->param->max_items || a->param->conceal) continue;
        json_put_key(&w, slice_text(a->param->name));
        if (a->param->type == API_BOOLEAN)
            json_put_source(&w, a->value);
        else if (a->param->type == API_INTEGER && slice_to_i64(a->value, &number))
            json_put_i64(&w, number);
        else
            json_put_text(&w, a->value);
    }
}

/* --- Running --- */

static void answer_start(void *ctx)
{
    struct operation *op = ctx;
    if (op->call) send_operation(op, op->call, 202);
    op->call = NULL;
}

static void on_progress(void *ctx, int64_t done, int64_t total)
{
    struct operation *op = ctx;
    op->done = done;
    op->total = total;
}

/* Work of which a part failed counts as failed, with the first failure as its error. */
static struct admin_error find_error(const struct admin_result *result)
{
    if (result->error.kind) return result->error;
    for (size_t i = 0; i < result->failures.list.count; i++) {
        const struct admin_failure *first = &result->failures.list.items[i];
        if (first->is_warning) continue;
        return admin_classify_error(first->silent ? ERR_NETWORK : ERR_REFUSED, first->text);
    }
    if (!result->is_bad) return (struct admin_error){ADMIN_ERROR_NONE};
    return (struct admin_error){ADMIN_ERROR_REFUSED, SLICE("the command stopped before its end")};
}

/* A step that was refused counts as done, and has a failure. */
static bool had_no_effect(const struct operation *op, const struct admin_result *result,
                          enum admin_error_kind cause)
{
    if (result->error.kind) return !op->done;
    return cause == ADMIN_ERROR_RIGHTS && (int64_t)result->failures.list.count >= op->done;
}

static void keep_result(struct operation *op)
{
    struct json_out w;
    json_out_init(&w, &op->result, JSON_STRICT);
    json_put_object(&w);
    admin_run_write(op->run, &w);
    json_put_object_end(&w);
}

static void end_run(struct operation *op, enum state state)
{
    op->state = state;
    admin_run_free(op->run);
    op->run = NULL;
    answer_start(op);
}

static void on_done(void *ctx, struct admin_run *run)
{
    struct operation *op = ctx;
    const struct admin_result *result = admin_run_result(run);
    struct admin_error cause = find_error(result);
    if (!result->error.kind) keep_result(op);
    if (!cause.kind) {
        if (op->total >= 0) op->done = op->total;
        end_run(op, DONE);
        return;
    }
    struct api_error error = api_error_of(&cause);
    if (op->call && had_no_effect(op, result, cause.kind)) {
        api_send_error(op->call, &error, slice_text(op->command));
        free_operation(op);
        return;
    }
    struct json_out w;
    json_out_init(&w, &op->error, JSON_STRICT);
    api_error_write(&error, &w);
    end_run(op, FAILED);
}

/* Returns false if too many operations are running. */
static bool make_room(struct api_operations *operations, const char *user)
{
    struct operation *oldest_ended = NULL, *oldest_own = NULL;
    size_t count = 0, running = 0, own = 0;
    int64_t own_kept = 0;
    LIST_EACH(&operations->all, node) {
        struct operation *op = LIST_OWNER(node, struct operation, node);
        count++;
        running += op->state == RUNNING;
        own += op->state == RUNNING && !strcmp(op->user, user);
        if (!oldest_ended && op->state != RUNNING) oldest_ended = op;
        if (strcmp(op->user, user)) continue;
        own_kept++;
        if (!oldest_own && op->state != RUNNING) oldest_own = op;
    }
    if (running >= API_OPERATIONS_RUNNING_MAX || own >= API_OPERATIONS_PER_USER_MAX) return false;
    /* Beyond its share, a user no longer displaces the results of others. */
    if (!pool_rule_admits(own_kept, 1, API_OPERATIONS_KEPT_MAX - own_kept))
        oldest_ended = oldest_own;
    if (count >= API_OPERATIONS_KEPT_MAX && oldest_ended) free_operation(oldest_ended);
    return true;
}

void api_operations_start(struct api_operations *operations, struct http_call *call,
                          const struct api_input *input, struct admin_run_request *run,
                          struct slice command)
{
    if (!make_room(operations, run->options.credentials.access_key)) {
        struct api_error error = {429, "TOO_MANY_REQUESTS",
                                  SLICE("too many operations are running"),
                                  SLICE("wait until one has ended, or cancel one")};
        api_send_error(call, &error, command);
        return;
    }
    struct operation *op = must_zero(sizeof *op);
    *op = (struct operation){.owner = operations,
                             .user = must_strdup(run->options.credentials.access_key),
                             .command = must_dup(command),
                             .start_ms = tasks_wall_ms(operations->tasks),
                             .total = -1,
                             .call = call};
    snprintf(op->id, sizeof op->id, "%016" PRIx64, random_seed());
    write_arguments(input, &op->arguments);
    list_add(&operations->all, &op->node);
    timer_init(&op->grace, answer_start, op);
    timer_start(operations->tasks, &op->grace, API_OPERATION_GRACE_MS);
    run->progress = on_progress;
    run->done = on_done;
    run->ctx = op;
    op->run = admin_run_start(run);
}

/* --- Requests about operations --- */

static void send_list(struct api_operations *operations, struct http_call *call, const char *user)
{
    struct api_document document;
    struct json_out *w = api_document_begin(&document);
    json_put_key(w, SLICE("operations"));
    json_put_array(w);
    LIST_EACH(&operations->all, node) {
        const struct operation *op = LIST_OWNER(node, struct operation, node);
        if (!strcmp(op->user, user)) write_operation(op, w);
    }
    json_put_array_end(w);
    api_document_send(&document, call, 200);
}

void api_operations_serve(struct api_operations *operations, struct http_call *call,
                          const struct api_input *input, const char *user)
{
    if (input->route->kind == API_OPERATION_LIST) {
        send_list(operations, call, user);
        return;
    }
    LIST_EACH(&operations->all, node) {
        struct operation *op = LIST_OWNER(node, struct operation, node);
        if (strcmp(op->user, user) != 0) continue;
        if (!slice_eq(slice_text(op->id), api_input_value(input, "id"))) continue;
        if (input->route->kind != API_OPERATION_SHOW && op->state == RUNNING)
            end_run(op, CANCELLED);
        send_operation(op, call, 200);
        if (input->route->kind == API_OPERATION_DELETE) free_operation(op);
        return;
    }
    api_reply_error(call, 404, "NOT_FOUND", "you have no operation with this id");
}
