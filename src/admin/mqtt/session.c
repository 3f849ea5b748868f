/* session.c: `mqtt session`, `why mqtt` and `mqtt kick`. */
#include "admin/mqtt/mqtt.h"

#include "admin/loss/loss.h"
#include "base/utf8.h"
#include "codec/mqtt/topic.h"

enum { LOOKUP_PAUSE_MS = 50, QUOTED_ID_MAX_BYTES = 100 };

struct question {
    struct get_mqtt_state_header header;
    bool needs_session; /* Without one the command fails, instead of explaining that. */
};

static err_t check_names(const struct job *j)
{
    struct slice id = job_param(j, "client-id"), topic = job_param(j, "topic");
    if (!id.n || id.n > UINT16_MAX || !mqtt_string_is_valid(id))
        return err_new(ERR_USAGE, "CLIENT_ID must be UTF-8 text of 1 to %d bytes", UINT16_MAX);
    struct mqtt_verdict verdict = topic.p ? mqtt_topic_check(topic) : MQTT_ACCEPTED;
    return verdict.reason ? err_new(ERR_USAGE, "TOPIC is not valid: %s", verdict.text) : NULL;
}

static void start(struct job *j, job_phase *ask)
{
    err_t e = check_names(j);
    if (e)
        job_fail(j, e);
    else
        mqtt_find_broker(j, ask);
}

static void fail_without_session(struct job *j)
{
    struct slice id = utf8_cut(job_param(j, "client-id"), QUOTED_ID_MAX_BYTES);
    job_fail(j,
             err_new(ERR_NOT_FOUND,
                     "there is no MQTT session \"%.*s\"; 'skylark admin mqtt sessions' lists them",
                     SLICE_ARG(id)));
}

static void ask_session(struct job *j);

static void report_session(struct job *j)
{
    const struct question *q = j->state;
    struct mqtt_session_report report;
    /* The broker is asking the name server for the topic's first level. */
    if (j->replies.list.items[0]->heard.code == RESPONSE_SYSTEM_BUSY) {
        job_pause(j, LOOKUP_PAUSE_MS, ask_session);
        return;
    }
    if (!mqtt_read_reply(j, &mqtt_session_report_bean, &report)) return;
    if (!report.session && q->needs_session) {
        fail_without_session(j);
        return;
    }
    outcome_line(&j->outcome, "%.*s", SLICE_ARG(utf8_cut(report.sentence, 1023)));
    if (report.session)
        mqtt_put_members(j, &mqtt_session_report_bean, 1, &report);
    else
        outcome_text(&j->outcome, SLICE("cause"), report.cause);
    job_end(j);
}

static void ask_session(struct job *j)
{
    const struct question *q = j->state;
    mqtt_ask_state(j, &q->header, report_session);
}

static void start_question(struct job *j, bool needs_session)
{
    struct question *q = j->state = job_take(j, sizeof *q);
    q->header.view = SLICE("session");
    q->header.client_id = job_param(j, "client-id");
    q->header.mqtt_topic = job_param(j, "topic");
    q->needs_session = needs_session;
    start(j, ask_session);
}

void mqtt_show_session(struct job *j)
{
    start_question(j, true);
}

void mqtt_explain_session(struct job *j)
{
    start_question(j, false);
}

static void end_kick(struct job *j, bool was_connected, bool discarded)
{
    outcome_text(&j->outcome, SLICE("clientId"), job_param(j, "client-id"));
    outcome_flag(&j->outcome, "wasConnected", was_connected);
    outcome_flag(&j->outcome, "discarded", discarded);
    job_end(j);
}

static void report_kick(struct job *j)
{
    struct mqtt_kick_report report;
    bool discarded = param_has(j->params, "discard");
    if (j->replies.list.items[0]->heard.code == RESPONSE_QUERY_NOT_FOUND) {
        fail_without_session(j);
        return;
    }
    if (!mqtt_read_reply(j, &mqtt_kick_report_bean, &report)) return;
    outcome_line(&j->outcome, "client %s%s",
                 report.was_connected ? "disconnected" : "was not connected",
                 discarded ? "; session discarded" : "");
    end_kick(j, report.was_connected, discarded);
}

static void ask_kick(struct job *j)
{
    struct mqtt_kick_header *h = job_take(j, sizeof *h);
    h->client_id = job_param(j, "client-id");
    h->discard = param_has(j->params, "discard");
    header_set(h, mqtt_kick, discard);
    struct request r = {.code = REQUEST_MQTT_KICK, .kind = &mqtt_kick_kind, .header = h};
    job_ask_all(j, &r, report_kick);
}

/* `row` is NULL if the caller may not see the session, or the broker has not answered. */
static void add_discarded(struct job *j, const struct mqtt_session_row *row)
{
    int64_t messages = row ? row->info.queued + row->info.in_flight : -1;
    if (!messages || !param_has(j->params, "discard")) return;
    struct slice count =
        row ? job_text(j, "%lld", (long long)messages) : SLICE("an unknown number of");
    struct slice text =
        job_text(j, "the MQTT session loses %.*s queued or unacknowledged message%s",
                 SLICE_ARG(count), messages == 1 ? "" : "s");
    loss_append(j, (struct loss){"unconsumed", job_param(j, "client-id"),
                                 j->replies.list.items[0]->broker.name, .text = text, messages});
}

static void check_kick(struct job *j)
{
    struct mqtt_session_report report = {0};
    if (!j->replies.list.items[0]->code && !mqtt_read_reply(j, &mqtt_session_report_bean, &report))
        return;
    add_discarded(j, report.session);
    if (!param_has(j->params, "dry-run")) {
        loss_check(j, ask_kick);
        return;
    }
    outcome_line(&j->outcome, "dry run: nothing was changed");
    end_kick(j, report.session && report.session->is_connected, false);
}

static void ask_backlog(struct job *j)
{
    struct get_mqtt_state_header *h = job_take(j, sizeof *h);
    h->view = SLICE("session");
    h->client_id = job_param(j, "client-id");
    mqtt_ask_state(j, h, check_kick);
}

void mqtt_kick_client(struct job *j)
{
    bool counts = param_has(j->params, "discard") || param_has(j->params, "dry-run");
    start(j, counts ? ask_backlog : ask_kick);
}
