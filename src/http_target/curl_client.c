#include "http_target/curl_client.h"

#include "http_target/transfer.h"

#include <stdlib.h>

struct curl_client {
    struct webhook_client base;
    struct tasks *tasks;
    struct allow_list *allowed;
    char *trust_path;
    struct transfer_settings settings;
    struct engine_options engine_options;
    struct engine *engine; /* NULL until the first call. */
    struct list calls;     /* Neither done nor cancelled. */
    size_t call_count;
};

/* Only deliver_result() frees a submitted call. */
struct webhook_call {
    struct transfer transfer;
    struct webhook_result result;
    struct tasks *tasks;
    struct mail mail;
    struct curl_client *client; /* NULL: cancelled. */
    struct list_node node;
    webhook_done *done;
    void *ctx;
};

static struct curl_client *client_of(struct webhook_client *base)
{
    return LIST_OWNER(base, struct curl_client, base);
}

static void free_call(struct webhook_call *call)
{
    request_copy_done(&call->transfer.request);
    err_free(call->result.error);
    free(call);
}

static void detach(struct webhook_call *call)
{
    list_remove(&call->node);
    call->client->call_count--;
    call->client = NULL;
}

static void deliver_result(struct mail *mail)
{
    struct webhook_call *call = LIST_OWNER(mail, struct webhook_call, mail);
    if (call->client) {
        detach(call);
        call->done(call->ctx, &call->result);
    }
    free_call(call);
}

/* Thread: the engine's. */
static void post_result(struct engine_job *job, CURLcode code, err_t error)
{
    struct webhook_call *call = LIST_OWNER(job, struct webhook_call, transfer.job);
    call->result =
        error ? (struct webhook_result){0, -1, error} : transfer_result(&call->transfer, code);
    call->mail.deliver = deliver_result;
    tasks_post(call->tasks, &call->mail);
}

static err_t check_target(struct webhook_client *base, struct slice url)
{
    struct url_target target;
    err_t e = url_parse_target(url, &target);
    return e ? e : allow_list_check_target(client_of(base)->allowed, &target);
}

static err_t start_call(struct webhook_client *base, const struct webhook_request *request,
                        webhook_done *done, void *ctx, struct webhook_call **out)
{
    struct curl_client *client = client_of(base);
    if (client->call_count >= WEBHOOK_CALLS_MAX)
        return err_new(ERR_BUSY, "%d HTTP calls are in flight, which is a broker's limit",
                       WEBHOOK_CALLS_MAX);
    struct webhook_call *call = must_alloc(sizeof *call);
    *call =
        (struct webhook_call){.tasks = client->tasks, .client = client, .done = done, .ctx = ctx};
    err_t e = request_copy_init(&call->transfer.request, request);
    if (!e) e = allow_list_check_target(client->allowed, &call->transfer.request.target);
    if (!e && !client->engine) e = engine_new(&client->engine_options, &client->engine);
    if (e) {
        free_call(call);
        return e;
    }
    list_add(&client->calls, &call->node);
    client->call_count++;
    call->transfer.settings = &client->settings;
    call->transfer.job.target = &call->transfer.request.target;
    engine_submit(client->engine, &call->transfer.job, request->timeout_ms);
    *out = call;
    return NULL;
}

static void cancel_call(struct webhook_client *base, struct webhook_call *call)
{
    detach(call);
    engine_cancel(client_of(base)->engine, &call->transfer.job);
}

static const struct webhook_ops ops = {check_target, start_call, cancel_call};

err_t curl_client_new(const struct curl_client_options *options, struct webhook_client **out)
{
    struct curl_client *client = must_alloc(sizeof *client);
    *client = (struct curl_client){.base.ops = &ops, .tasks = options->tasks};
    list_init(&client->calls);
    if (options->trust_path && *options->trust_path)
        client->trust_path = must_strdup(options->trust_path);
    const struct libcurl *curl = NULL;
    err_t e = allow_list_parse(slice_text(options->allowed_hosts), &client->allowed);
    if (!e && client->trust_path)
        e = easy_check_trust_file("ruleTrustCertPath", client->trust_path);
    if (!e && !allow_list_is_empty(client->allowed)) e = libcurl_load("ruleAllowedHosts", &curl);
    if (e) {
        curl_client_free(&client->base);
        return e;
    }
    client->settings = (struct transfer_settings){client->allowed, client->trust_path};
    client->engine_options = (struct engine_options){
        .curl = curl,
        .thread_name = "sky-webhook",
        .open = transfer_open,
        .resolve = options->resolve ? options->resolve : network_resolve_all,
        .finished = post_result,
    };
    *out = &client->base;
    return NULL;
}

err_t curl_client_check(const struct curl_client_options *options)
{
    struct webhook_client *client = NULL;
    err_t e = curl_client_new(options, &client);
    curl_client_free(client);
    return e;
}

void curl_client_free(struct webhook_client *base)
{
    if (!base) return;
    struct curl_client *client = client_of(base);
    LIST_EACH(&client->calls, node)
        detach(LIST_OWNER(node, struct webhook_call, node));
    engine_free(client->engine);
    allow_list_free(client->allowed);
    free(client->trust_path);
    free(client);
}
