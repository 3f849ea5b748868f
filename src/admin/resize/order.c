#include "admin/resize/order.h"

#include "rpc/rpc.h"

#include <inttypes.h>

enum { ROUTE_POLLS_MAX = 3 }; /* The broker's limit, in broker/resize/layout/route_wait.c. */

err_t order_read_pause(const struct job *job, int64_t *out_ms)
{
    int32_t seconds;
    err_t e = param_i32(job->params, "route-poll", DRAIN_ROUTE_POLL_DEFAULT_MS / 1000, &seconds);
    if (e) return e;
    if (seconds < 0 || seconds > DRAIN_ROUTE_POLL_MAX_MS / 1000)
        return err_new(ERR_USAGE, "--route-poll must be between 0 and %d",
                       DRAIN_ROUTE_POLL_MAX_MS / 1000);
    *out_ms = seconds * INT64_C(1000);
    return NULL;
}

static struct request request_about(struct job *job, int32_t code, struct slice topic)
{
    struct get_topic_config_header *header = job_take(job, sizeof *header);
    header->topic = topic;
    return (struct request){code, &get_topic_config_kind, header};
}

void order_ask_status(struct job *job, const struct admin_broker *master, struct slice topic,
                      const void *tag)
{
    struct request request = request_about(job, REQUEST_GET_TOPIC_LAYOUT, topic);
    request.timeout_ms = job_probe_timeout_ms(job);
    job_ask(job, master, &request, tag);
}

struct layout_status order_read_status(struct job *job, const struct reply *reply)
{
    struct layout_status status;
    bool is_read = !reply->code && job_read(job, reply, &layout_status_bean, &status);
    return is_read ? status : (struct layout_status){0};
}

void order_ask_resize(struct job *job, const struct admin_broker *master, struct slice topic,
                      const struct topic_layout *wanted)
{
    struct request request = request_about(job, REQUEST_RESIZE_TOPIC, topic);
    request.body = job_encode(job, &topic_layout_bean, wanted);
    job_ask(job, master, &request, NULL);
}

struct layout_group *order_find_group(const struct topic_layout *layout, struct slice name)
{
    for (size_t i = 0; layout && i < layout->groups.count; i++) {
        if (slice_eq(layout->groups.items[i].name, name)) return &layout->groups.items[i];
    }
    return NULL;
}

void order_note_risks(struct order_risks *risks, const struct layout_status *status)
{
    if (!status->layout) return;
    risks->has_unversioned_senders |= status->has_unversioned_senders;
    if (status->broadcasting_groups.count)
        risks->broadcasting_group = status->broadcasting_groups.items[0];
}

static struct slice describe_pause(struct job *job, const struct order_risks *risks,
                                   int64_t seconds)
{
    if (!seconds) return SLICE("Without a pause, their messages can get out of order.");
    const char *effect = risks->merges ? "one queue takes all messages" : "their sends fail";
    return job_text(
        job, "To keep the order, %s for %" PRId64 " s. A name server that is down can triple that.",
        effect, seconds);
}

void order_put_warnings(struct job *job, struct table *warnings, const struct order_risks *risks,
                        int64_t pause_ms)
{
    if (risks->has_unversioned_senders) {
        struct slice effect = describe_pause(job, risks, pause_ms / 1000);
        row_text(warnings, job_text(job, "warning: %.*s has stock remoting producers. %.*s",
                                    SLICE_ARG(risks->topic), SLICE_ARG(effect)));
    }
    if (risks->broadcasting_group.n)
        row_text(warnings, job_text(job,
                                    "warning: %.*s has broadcasting groups, such as %.*s. They can "
                                    "get messages out of order.",
                                    SLICE_ARG(risks->topic), SLICE_ARG(risks->broadcasting_group)));
}

err_t order_confirm_pause(struct job *job, int64_t pause_ms)
{
    if (!pause_ms || param_has(job->params, "allow-pause")) return NULL;
    struct slice question =
        job_text(job,
                 "makes ordered sends of stock remoting producers fail for %" PRId64
                 " s (up to %" PRId64 " s while a name server is down)",
                 pause_ms / 1000, ROUTE_POLLS_MAX * pause_ms / 1000);
    if (!job->emit)
        return err_new(ERR_REFUSED, "this %.*s; set allowPause to confirm", SLICE_ARG(question));
    err_t e = command_confirm(job->progress_ctx, (const char *)question.p);
    tasks_refresh(rpc_tasks(admin_options(job->admin)->loop));
    admin_renew_deadline(job->admin); /* The user's time is not part of the timeout. */
    return e;
}
