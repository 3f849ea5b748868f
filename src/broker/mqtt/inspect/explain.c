#include "broker/mqtt/inspect/explain.h"

#include "base/printable.h"
#include "base/utf8.h"
#include "codec/mqtt/topic.h"

#include <inttypes.h>
#include <strings.h>

enum { QUOTED_MAX_BYTES = 200 };

#define QUOTED(text) SLICE_ARG(utf8_cut(text, QUOTED_MAX_BYTES))

static const char matches[] = "matches";

/* --- near misses --- */

/* How a filter's levels compare with a topic's, from the left. */
struct comparison {
    int different, in_case, in_spaces, with_inner_wildcard; /* Levels that both have. */
    int equal, topic_surplus, filter_surplus;
};

static bool has_byte(struct slice text, char byte)
{
    return text.n && memchr(text.p, byte, text.n);
}

static void compare_level(struct slice own, struct slice wanted, struct comparison *c)
{
    if (slice_eq(own, SLICE("+")) || slice_eq(own, wanted)) {
        c->equal++;
        return;
    }
    c->different++;
    c->in_case +=
        own.n == wanted.n && !strncasecmp((const char *)own.p, (const char *)wanted.p, own.n);
    c->in_spaces += slice_eq(slice_trim(own), slice_trim(wanted));
    c->with_inner_wildcard += has_byte(own, '*');
}

static struct comparison compare_levels(struct slice pattern, struct slice topic)
{
    struct comparison c = {0};
    struct slice own, wanted;
    while (mqtt_level_next(&pattern, &own)) {
        if (slice_eq(own, SLICE("#"))) return c;
        if (mqtt_level_next(&topic, &wanted))
            compare_level(own, wanted, &c);
        else
            c.filter_surplus++;
    }
    while (mqtt_level_next(&topic, &wanted))
        c.topic_surplus++;
    return c;
}

static struct slice without_outer_slashes(struct slice text)
{
    if (text.n > 1 && text.p[0] == '/') text = slice_skip(text, 1);
    if (text.n > 1 && text.p[text.n - 1] == '/') text.n--;
    return text;
}

const char *explain_filter(struct slice filter, struct slice topic)
{
    struct mqtt_filter parsed;
    if (mqtt_filter_parse(filter, &parsed).reason) return NULL;
    struct slice pattern = parsed.pattern;
    if (mqtt_filter_matches(pattern, topic)) return matches;
    if (mqtt_filter_matches(without_outer_slashes(pattern), without_outer_slashes(topic)))
        return "differs by a leading or trailing slash";
    struct comparison c = compare_levels(pattern, topic);
    if (c.different && c.with_inner_wildcard == c.different && !c.filter_surplus)
        return "has *, but MQTT's wildcards are + and #";
    if (c.topic_surplus || c.filter_surplus) {
        if (c.different) return NULL;
        return c.topic_surplus ? "has fewer levels, and no # at its end" : "has more levels";
    }
    if (!c.different) return "starts with a wildcard, which does not match a leading $";
    if (c.in_case == c.different) return "differs in upper and lower case";
    if (c.in_spaces == c.different) return "differs in spaces";
    return c.different == 1 && c.equal ? "differs in one level" : NULL;
}

/* --- the causes, the most basic first --- */

/* The subscriptions that the question is about. */
struct reach {
    size_t count, shared, no_local;
    const struct mqtt_subscription_info *near_miss;
};

static bool is_p2p_topic(const struct explain_facts *f)
{
    struct slice rest = f->topic, level;
    if (!f->has_p2p || !rest.n) return false;
    if (rest.p[0] == '/') rest = slice_skip(rest, 1);
    mqtt_level_next(&rest, &level);
    return mqtt_level_next(&rest, &level) && slice_eq(level, SLICE("p2p")) &&
           slice_eq(rest, f->client_id);
}

static struct reach find_reach(const struct explain_facts *f)
{
    struct reach reach = {.count = is_p2p_topic(f)};
    for (size_t i = 0; i < f->session->subscription_count; i++) {
        const struct mqtt_subscription_info *s = &f->session->subscriptions[i];
        const char *note = f->topic.n ? explain_filter(s->filter, f->topic) : matches;
        if (note && note != matches && !reach.near_miss) reach.near_miss = s;
        if (note != matches) continue;
        reach.count++;
        reach.shared += s->shared_members > 1;
        reach.no_local += s->no_local;
    }
    return reach;
}

static const char *say_unsubscribed(const struct explain_facts *f, const struct reach *reach,
                                    struct buf *out)
{
    if (!f->session->subscription_count) {
        buf_put_text(out, "has no subscriptions; it has sent none, or SUBACK refused them.");
        return "no_subscription";
    }
    buf_printf(out, "has no subscription that matches \"%.*s\"", QUOTED(f->topic));
    if (reach->near_miss)
        buf_printf(out, "; its filter \"%.*s\" %s", QUOTED(reach->near_miss->filter),
                   explain_filter(reach->near_miss->filter, f->topic));
    buf_put_u8(out, '.');
    return "no_match";
}

static const char *say_offline(const struct mqtt_session_info *info, struct buf *out)
{
    char time[TIME_TEXT_MAX];
    buf_printf(out, "is not connected; its session has %" PRId64 " queued message%s", info->queued,
               info->queued == 1 ? "" : "s");
    if (info->expires_ms) buf_printf(out, ", and expires at %s", time_text(info->expires_ms, time));
    buf_put_text(out, ". QoS 0 is not queued for it.");
    return "offline";
}

/* Returns NULL if the session's queue moves. */
static const char *say_waiting(const struct mqtt_session_detail *session, struct buf *out)
{
    switch (session->wait) {
    case MQTT_WAIT_ACKNOWLEDGEMENTS:
        buf_printf(out,
                   "must acknowledge messages before it gets more: %" PRId64 " of at most %d are "
                   "in flight, and %" PRId64 " queued.",
                   session->info.in_flight, session->in_flight_max, session->info.queued);
        return "window_full";
    case MQTT_WAIT_READER:
        buf_printf(out, "does not read its connection fast enough; queued messages: %" PRId64 ".",
                   session->info.queued);
        return "not_reading";
    case MQTT_WAIT_CONFIRMATION:
        buf_put_text(out, "gets its next message when the disk and the replicas have confirmed it; "
                          "if that lasts, see 'skylark admin doctor'.");
        return "unconfirmed";
    case MQTT_WAIT_DISK:
        buf_put_text(out, "waits while its next message is read from the disk.");
        return "reading_disk";
    default: return NULL;
    }
}

static const char *say_fine(const struct explain_facts *f, const struct reach *reach,
                            struct buf *out)
{
    buf_put_text(out, "is connected and subscribed");
    if (f->topic.n) buf_printf(out, " to \"%.*s\"", QUOTED(f->topic));
    if (reach->shared == reach->count) {
        buf_put_text(out, ", but only in a shared subscription, where each message goes to one "
                          "member.");
        return f->session->info.dropped ? "dropped" : "shared";
    }
    if (reach->no_local == reach->count)
        buf_put_text(out, ", with No Local, so it does not get its own messages");
    buf_put_text(out, f->session->info.dropped ? "." : "; nothing holds its messages back.");
    return f->session->info.dropped ? "dropped" : "none";
}

static const char *say_main_cause(const struct explain_facts *f, struct buf *out)
{
    const struct mqtt_session_info *info = &f->session->info;
    if (f->permission == EXPLAIN_DENIED) {
        buf_printf(out,
                   "may not receive \"%.*s\": user \"%.*s\" lacks Sub on the RocketMQ topic %.*s."
                   " No MQTT topic filter of its ACL grants it, or a Deny decides; see skylark "
                   "admin acl test --mqttTopic.",
                   QUOTED(f->topic), QUOTED(info->user), QUOTED(f->store_topic));
        return "no_permission";
    }
    struct reach reach = find_reach(f);
    if (f->quota && info->conn && (reach.count || !f->topic.n)) {
        buf_printf(out, "is slowed down: %s. See 'skylark admin quota usage'.", f->quota);
        return "quota_reached";
    }
    if (!reach.count) return say_unsubscribed(f, &reach, out);
    if (!info->conn) return say_offline(info, out);
    const char *cause = say_waiting(f->session, out);
    return cause ? cause : say_fine(f, &reach, out);
}

static void say_drops(const struct mqtt_session_detail *session, struct buf *out)
{
    static const char *const reasons[MQTT_DROP_COUNT] = {
        [MQTT_DROP_QUEUE_FULL] = "its queue was full (mqttMaxQueuedMessages)",
        [MQTT_DROP_EXPIRED] = "their expiry interval had passed",
        [MQTT_DROP_DELETED] = "their topic was deleted, or the disk was short of space",
        [MQTT_DROP_TOO_LARGE] = "they exceeded the client's maximum packet size",
        [MQTT_DROP_NOT_AUTHORIZED] = "its user lacked Sub on their RocketMQ topic",
    };
    bool has_any = false;
    for (int reason = 0; reason < MQTT_DROP_COUNT; reason++) {
        if (!session->dropped[reason]) continue;
        buf_printf(out, "%s%" PRId64 " because %s",
                   has_any ? "; " : " Messages were dropped: ", session->dropped[reason],
                   reasons[reason]);
        has_any = true;
    }
    if (has_any) buf_put_u8(out, '.');
}

const char *explain_session(const struct explain_facts *facts, struct buf *out)
{
    const struct mqtt_session_detail *session = facts->session;
    buf_printf(out, "Client \"%.*s\" ", QUOTED(facts->client_id));
    if (!session) {
        buf_put_text(out, "has no session, so nothing is queued for it: it has not connected "
                          "under this id, its CONNECT was refused, or its session has ended.");
        return "no_session";
    }
    const char *cause = say_main_cause(facts, out);
    if (!session->info.conn && session->last_disconnect.n) {
        buf_printf(out, " Its last connection ended: %.*s", SLICE_ARG(session->last_disconnect));
        if (out->p[out->n - 1] != '.') buf_put_u8(out, '.');
    }
    say_drops(session, out);
    if (facts->permission == EXPLAIN_NOT_CHECKED)
        buf_put_text(out, " Not checked: its user's permission, which only a super user may ask.");
    return cause;
}
