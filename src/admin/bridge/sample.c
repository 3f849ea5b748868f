/* sample.c: `rule test`, which asks a broker what a rule makes of a sample message. */
#include "admin/bridge/bridge.h"

#include "base/utf8.h"
#include "codec/bytes/base64.h"

static void report_sample(struct job *j)
{
    static const char *const members[] = {"outcome",    "reason", "targetTopic",
                                          "method",     "url",    "headers",
                                          "properties", "body",   "bodyBase64"};
    const struct reply *best = j->replies.list.items[0];
    for (size_t i = 1; best->code && i < j->replies.list.count; i++) {
        const struct reply *r = j->replies.list.items[i];
        if (!r->code || best->silent || best->code == ERR_NOT_SUPPORTED) best = r;
    }
    if (best->code) {
        job_fail(j, bridge_reply_error(best));
        return;
    }
    if (!bridge_spec_text(best->body, SLICE("outcome"), job_arena(j)).p) {
        job_fail(j, err_new(ERR_BODY, "the broker's answer has no outcome"));
        return;
    }
    for (size_t i = 0; i < sizeof members / sizeof *members; i++) {
        struct slice name = slice_text(members[i]), value = bridge_spec_member(best->body, name);
        if (value.p && !slice_eq(value, SLICE("null")))
            outcome_text(&j->outcome, name, bridge_shown_member(j, best->body, name));
    }
    job_end(j);
}

static void ask_sample(struct job *j)
{
    struct request r = {.code = REQUEST_TEST_RULE, .body = *(struct slice *)j->state};
    job_ask_all(j, &r, report_sample);
}

static struct slice add_text(struct job *j, struct slice object, const char *member,
                             struct slice text)
{
    return text.p ? bridge_patch_add(j, object, slice_text(member), bridge_quote(j, text)) : object;
}

static struct slice add_body(struct job *j, struct slice message, struct slice body)
{
    if (!body.n || (utf8_is_valid(body) && !memchr(body.p, 0, body.n)))
        return add_text(j, message, "body", body);
    struct buf text = BUF_EMPTY;
    base64_encode(BASE64_STANDARD, body, &text);
    message = add_text(j, message, "bodyBase64", buf_slice(&text));
    buf_done(&text);
    return message;
}

static err_t read_message(struct job *j, struct slice *out)
{
    struct slice body = {0}, properties = job_param(j, "properties"), message = SLICE("{}");
    err_t e = bridge_read_value(j, "body", false, &body);
    if (e) return e;
    if (!body.p) return err_new(ERR_USAGE, "give the sample with --body or --body-file");
    if (properties.p) e = bridge_read_object(j, "properties", properties, &properties);
    if (e) return e;
    message = add_body(j, message, body);
    message = add_text(j, message, "tag", job_param(j, "tag"));
    message = add_text(j, message, "keys", job_param(j, "keys"));
    message = add_text(j, message, "messageGroup", job_param(j, "message-group"));
    *out = properties.p ? bridge_patch_add(j, message, SLICE("properties"), properties) : message;
    return NULL;
}

static err_t read_rule(struct job *j, struct slice *request)
{
    struct slice patch = {0}, name = {0};
    struct bridge_issued unused = {0};
    struct buf spec = BUF_EMPTY;
    err_t e = bridge_read_options(j, BRIDGE_RULE, &patch);
    if (e) return e;
    if (param_has(j->params, "name") != slice_eq(patch, SLICE("{}")))
        return err_new(ERR_USAGE,
                       "give either the name of a rule, or the options of 'rule create'");
    if (param_has(j->params, "name")) {
        e = bridge_read_name(j, BRIDGE_RULE, &name);
        if (!e) *request = add_text(j, *request, "name", name);
        return e;
    }
    e = bridge_issue_secrets(j, BRIDGE_RULE, SLICE(""), &patch, &unused);
    if (!e) e = bridge_spec_merge(SLICE(""), patch, &spec);
    if (!e) *request = bridge_patch_add(j, *request, SLICE("spec"), buf_slice(&spec));
    buf_wipe(&spec);
    return e;
}

void bridge_try_rule(struct job *j)
{
    struct slice *request = j->state = job_take(j, sizeof *request), message = {0};
    *request = SLICE("{}");
    err_t e = read_rule(j, request);
    if (!e) e = read_message(j, &message);
    if (e) {
        job_fail(j, e);
        return;
    }
    *request = bridge_patch_add(j, *request, SLICE("message"), message);
    job_brokers(j, ask_sample);
}
