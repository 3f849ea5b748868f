/* session.c: one session in detail, and why it gets no messages. */
#include "broker/mqtt/inspect/inspect.h"

#include "auth/guard.h"
#include "broker/accounts/access.h"
#include "broker/mqtt/access/access.h"
#include "broker/mqtt/inspect/explain.h"
#include "broker/quota/throttling.h"
#include "codec/mqtt/topic.h"

/* JSON may need six bytes for one. */
enum { FILTERS_MAX_BYTES = INSPECT_REPLY_MAX_BYTES / 8 };

static const char *const wait_names[] = {
    [MQTT_WAIT_NOTHING] = "nothing",
    [MQTT_WAIT_OFFLINE] = "connection",
    [MQTT_WAIT_ACKNOWLEDGEMENTS] = "acknowledgements",
    [MQTT_WAIT_READER] = "reader",
    [MQTT_WAIT_CONFIRMATION] = "confirmation",
    [MQTT_WAIT_DISK] = "disk",
};

/* As in the other `why` requests, only a super user learns the rights of another user. */
static enum explain_permission judge_permission(const struct inspection *in,
                                                const struct explain_facts *facts)
{
    const struct broker *b = in->broker;
    const struct mqtt_session_detail *session = facts->session;
    if (!b->guard || !b->cfg->security.authorization) return EXPLAIN_ALLOWED;
    if (!guard_is_super(b->guard, &in->call->principal) &&
        !slice_eq(guard_user_name(b->guard, &in->call->principal), session->info.user))
        return EXPLAIN_NOT_CHECKED;
    struct mqtt_identity who = {session->info.user, session->identity_user_id, session->info.remote,
                                facts->client_id};
    return mqtt_access_may_receive(b, &who, facts->store_topic, facts->topic) ? EXPLAIN_ALLOWED
                                                                              : EXPLAIN_DENIED;
}

/* `rows` has room for MQTT_PAGE_ROWS_MAX. Returns their number. */
static size_t list_filters(const struct explain_facts *facts, struct mqtt_subscription_row *rows)
{
    size_t count = 0, bytes = 0;
    for (size_t i = 0; i < facts->session->subscription_count && count < MQTT_PAGE_ROWS_MAX; i++) {
        struct mqtt_subscription_row row = {.info = facts->session->subscriptions[i]};
        const char *note = facts->topic.n ? explain_filter(row.info.filter, facts->topic) : NULL;
        if (facts->topic.n && !note) continue;
        bytes += row.info.filter.n;
        if (bytes > FILTERS_MAX_BYTES) break;
        if (note) row.note = slice_text(note);
        if (!row.info.shared_members) row.info.shared_members = row.info.shared_queued = -1;
        rows[count++] = row;
    }
    return count;
}

static void write_report(struct inspection *in, const struct explain_facts *facts,
                         struct mqtt_subscription_row *filters)
{
    const struct mqtt_session_detail *detail = facts->session;
    struct mqtt_session_report report = {.store_topic = facts->store_topic, .in_flight_max = -1};
    struct mqtt_drop_row drops[MQTT_DROP_COUNT];
    struct mqtt_session_row row;
    struct buf sentence = BUF_EMPTY;
    report.cause = slice_text(explain_session(facts, &sentence));
    report.sentence = buf_slice(&sentence);
    if (detail) {
        row = inspect_session_row(&detail->info, &in->arena);
        report.session = &row;
        if (row.is_connected) report.in_flight_max = detail->in_flight_max;
        report.waits_for = slice_text(wait_names[detail->wait]);
        if (facts->quota && detail->wait == MQTT_WAIT_CONFIRMATION)
            report.waits_for = SLICE("quota");
        if (detail->will_topic.n) report.will_topic = detail->will_topic;
        if (detail->last_disconnect.n) report.last_disconnect = detail->last_disconnect;
        report.filters.items = filters;
        report.filters.count = list_filters(facts, filters);
        inspect_drop_rows(detail->dropped, drops);
        report.drops.items = drops;
        report.drops.count = MQTT_DROP_COUNT;
    }
    bean_encode(&mqtt_session_report_bean, &report, JSON_RAW, &in->reply);
    buf_done(&sentence);
}

err_t inspect_session(struct inspection *in)
{
    struct explain_facts facts = {.client_id = in->header.client_id,
                                  .topic = in->header.mqtt_topic,
                                  .has_p2p = in->broker->cfg->mqtt.p2p};
    struct mqtt_session_detail detail = {0};
    if (!facts.client_id.n || !mqtt_string_is_valid(facts.client_id))
        return err_new(ERR_INVALID, "the client id must be UTF-8, and not empty");
    if (facts.topic.n && mqtt_topic_check(facts.topic).reason)
        return err_new(ERR_INVALID, "the topic must be an MQTT topic name, without + and #");
    if (facts.topic.n && !mqtt_host_store_topic(in->broker, facts.topic, &facts.store_topic))
        return err_new(ERR_BUSY, "the broker is looking up the RocketMQ topic; ask again");
    struct mqtt_subscription_row *filters =
        arena_take(&in->arena, MQTT_PAGE_ROWS_MAX * sizeof *filters);
    struct slice user = access_listed_user(in->broker, in->call);
    if (mqtt_engine_describe_session(in->engine, facts.client_id, &in->arena, &detail) &&
        (!user.p || slice_eq(user, detail.info.user)))
        facts.session = &detail;
    if (facts.session && facts.topic.n) facts.permission = judge_permission(in, &facts);
    struct throttled client = {THROTTLED_MQTT_CLIENT, .name = facts.client_id};
    facts.quota = throttling_explain(in->broker, &client);
    if (facts.quota) facts.quota = throttling_redact(in->broker, in->call, facts.quota);
    write_report(in, &facts, filters);
    return NULL;
}
