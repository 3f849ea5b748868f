/* texts.c: a refusal and its remedy, in the words of `why` and `doctor`. */
#include "admin/refusals/survey.h"

#include "base/text.h"
#include "base/wrong_port.h"

#include <stdarg.h>
#include <stdio.h>

struct slice refusal_printf(struct admin *admin, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    size_t size = (size_t)vsnprintf(NULL, 0, format, args) + 1;
    va_end(args);
    char *text = admin_take(admin, size);
    va_start(args, format);
    vsnprintf(text, size, format, args);
    va_end(args);
    return slice_text(text);
}

static void put_named(struct buf *out, const char *label, struct slice name)
{
    if (name.n) buf_printf(out, "%s %.*s, ", label, SLICE_ARG(name));
}

static bool is_timeout(const struct refusal *refusal)
{
    return text_contains(refusal->reason, "no answer in time");
}

struct slice refusal_describe(struct admin *admin, const struct surveyed_refusal *found)
{
    const struct refusal *r = &found->refusal;
    struct slice reason = slice_trim(r->reason);
    struct buf facts = BUF_EMPTY;
    if (reason.n && reason.p[reason.n - 1] == '.') reason.n--;
    put_named(&facts, "topic", r->topic);
    put_named(&facts, "group", r->group);
    put_named(&facts, r->is_authenticated ? "user" : "claimed user", r->user);
    put_named(&facts, "client", r->client_id);
    put_named(&facts, "from", r->address);
    if (r->count > 1) buf_printf(&facts, "%lld times, last ", (long long)r->count);
    struct slice text = refusal_printf(
        admin, "%.*s %.*s %s: %.*s (%.*s%lld s ago, recorded in the process of %.*s)",
        SLICE_ARG(r->protocol), SLICE_ARG(r->request), is_timeout(r) ? "timed out" : "was refused",
        SLICE_ARG(reason), SLICE_ARG(buf_slice(&facts)), (long long)(r->age_ms / 1000),
        SLICE_ARG(found->server));
    buf_done(&facts);
    return text;
}

/* A client has chosen the names, so none goes into a command that an operator might paste. */
const char *refusal_remedy(struct admin *admin, const struct surveyed_refusal *found)
{
    const struct refusal *refusal = &found->refusal;
    bool lacks_route = text_contains(refusal->reason, "No topic route");
    if (lacks_route && missing_list(admin, MISSING_IN_ROUTES).list.count)
        return "The topic may be on a broker group that is down: see 'skylark admin cluster "
               "status'";
    if (lacks_route && found->incomplete_name_server.n)
        return (const char *)refusal_printf(
                   admin,
                   "Brokers are not registered with %.*s, so its clients cannot find their topics: "
                   "list all name servers in each broker's namesrvAddr, and see 'skylark admin "
                   "route diff'",
                   SLICE_ARG(found->incomplete_name_server))
            .p;
    if (refusal->action == REFUSED_LOOKUP)
        return "Correct the topic's name in the client, or run 'skylark admin topic create TOPIC'";
    if (slice_starts(refusal->reason, SLICE(WRONG_PORT)))
        return "Correct the port in the client. By default, gRPC SDKs use the proxy's 8081, "
               "remoting clients the name server's 9876, MQTT 1883 and HTTP 8082";
    if (slice_starts(refusal->reason, SLICE(NOT_RELAYED)))
        return "Give this client the name servers' port, by default 9876, and access to the "
               "brokers' 10911";
    if (!refusal->code && text_contains(refusal->reason, "TLS"))
        return "Make the client's TLS setting agree with tls.server.mode, and check that each side "
               "trusts the other's certificate";
    bool is_password = text_contains(refusal->reason, "the password is wrong"); /* MQTT and HTTP */
    switch (is_password ? ADMIN_REFUSAL_LOGIN : admin_classify_refusal(refusal->reason)) {
    case ADMIN_REFUSAL_LOGIN: return "Give the client the name and password of an enabled user";
    case ADMIN_REFUSAL_RIGHTS:
        return "Allow it with 'skylark admin acl grant USER --resources RESOURCE --actions "
               "ACTION', or stop the client";
    case ADMIN_REFUSAL_SUPER: return "Give the client the credentials of a Super user";
    default: break;
    }
    if (is_timeout(refusal))
        return "It may still have taken effect, so a retried send can store a duplicate. Look for "
               "a slow broker or replica in 'skylark admin cluster status'";
    const char *remedy = refusal_find_remedy(refusal->reason);
    if (remedy) return remedy;
    if (text_contains(refusal->reason, "quota"))
        return "See 'skylark admin quota usage', and use less, or raise that limit, as in 'skylark "
               "admin quota set --user USER --LIMIT N'";
    return "Correct that in the client or the server";
}
