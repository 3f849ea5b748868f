#include "broker/webhooks/hook.h"

#include "auth/rules/rules.h"
#include "base/hex.h"
#include "base/utf8.h"
#include "codec/bytes/base64.h"
#include "codec/handle/message_id.h"
#include "codec/stored/properties.h"
#include "codec/stored/reserved_properties.h"
#include "event/json_value.h"
#include "meta/names.h"

#include <openssl/sha.h>
#include <strings.h>

#define HEX_DIGITS "0123456789abcdef"

enum { TEXT_MAX_BYTES = 255, REQUEST_MAX_BYTES = 256 << 10 };

static bool is_line(struct slice text)
{
    for (size_t i = 0; i < text.n; i++) {
        if ((text.p[i] < ' ' && text.p[i] != '\t') || text.p[i] == 0x7f) return false;
    }
    return text.n <= TEXT_MAX_BYTES;
}

/* --- the spec --- */

static bool is_hash(struct slice text)
{
    for (size_t i = 0; i < text.n; i++) {
        if (!text.p[i] || !strchr(HEX_DIGITS, text.p[i])) return false;
    }
    return text.n == HOOK_HASH_CHARS;
}

static err_t check_topic(struct slice topic)
{
    if (!topic.p) return err_new(ERR_INVALID, "a webhook needs a topic");
    err_t wrong = topic_name_check(topic);
    err_t e = wrong ? err_new(ERR_INVALID, "topic: %s", err_text(wrong)) : NULL;
    err_free(wrong);
    if (e || !(rule_topic_is_internal(topic) || topic_name_is_retry(topic))) return e;
    return err_new(ERR_INVALID, "a webhook cannot publish to %.*s, which belongs to the broker",
                   SLICE_ARG(topic));
}

static err_t read_member(const struct json_value *member, struct hook_spec *spec)
{
    struct slice name = member->name, format = {NULL, 0};
    struct slice *field = slice_eq(name, SLICE("topic"))       ? &spec->topic
                          : slice_eq(name, SLICE("tag"))       ? &spec->tag
                          : slice_eq(name, SLICE("tokenHash")) ? &spec->token_hash
                          : slice_eq(name, SLICE("format"))    ? &format
                                                               : NULL;
    if (!field)
        return err_new(ERR_INVALID, "a webhook has no setting \"%.*s\"",
                       SLICE_ARG(utf8_cut(name, TEXT_MAX_BYTES)));
    if (member->type != JSON_TEXT || !member->text.n || !is_line(member->text))
        return err_new(ERR_INVALID, "%.*s must be one line of 1 to %d bytes", SLICE_ARG(name),
                       TEXT_MAX_BYTES);
    *field = member->text;
    if (!format.p) return NULL;
    spec->has_envelope = slice_eq(format, SLICE("envelope"));
    if (spec->has_envelope || slice_eq(format, SLICE("raw"))) return NULL;
    return err_new(ERR_INVALID, "format must be raw or envelope");
}

err_t hook_spec_read(struct slice text, struct arena *arena, struct hook_spec *out)
{
    struct json_fault fault;
    struct hook_spec spec = {.has_envelope = false};
    const struct json_value *object = json_value_read(text, JSON_UNIQUE_NAMES, arena, &fault);
    if (!object || object->type != JSON_OBJECT)
        return err_new(ERR_INVALID, "a webhook's settings must be a JSON object");
    err_t e = NULL;
    for (const struct json_value *member = object->first; !e && member; member = member->next) {
        e = read_member(member, &spec);
    }
    if (!e) e = check_topic(spec.topic);
    if (!e && !is_hash(spec.token_hash))
        e = err_new(ERR_INVALID, "tokenHash must be the token's SHA-256 in lower-case hexadecimal");
    if (!e) *out = spec;
    return e;
}

void hook_hash_token(struct slice token, uint8_t out[static HOOK_HASH_CHARS])
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    SHA256(token.p, token.n, digest);
    hex_encode(slice_of(digest, sizeof digest), HEX_LOWER, out);
}

/* --- the message --- */

static bool is_json_type(struct slice content_type)
{
    struct slice type = {NULL, 0};
    slice_split(&content_type, ';', &type);
    type = slice_trim(type);
    size_t n = strlen("/json");
    const char *end = type.n > n ? (const char *)type.p + type.n - n : "";
    return !strncasecmp(end, "/json", n) || !strncasecmp(end, "+json", n);
}

/* JSON is embedded as it was sent, so that patterns and paths reach into it. */
static void put_body_member(struct slice content_type, struct slice body, struct arena *arena,
                            struct buf *out)
{
    struct json_fault fault;
    if (is_json_type(content_type) && json_value_read(body, 0, arena, &fault)) {
        buf_put_text(out, "\"body\":");
        buf_put_slice(out, body);
        return;
    }
    bool is_text = utf8_is_valid(body) && !(body.n && memchr(body.p, 0, body.n));
    buf_put_text(out, is_text ? "\"body\":\"" : "\"bodyBase64\":\"");
    if (is_text)
        json_escape(body, out);
    else
        base64_encode(BASE64_STANDARD, body, out);
    buf_put_u8(out, '"');
}

static err_t put_envelope(const struct send_by_token_header *call, struct slice body,
                          struct buf *out)
{
    static const char *const names[] = {"headers", "httpMethod", "path", "queryString"};
    struct arena arena = ARENA_EMPTY;
    struct json_fault fault;
    const struct json_value *request = json_value_read(call->request, 0, &arena, &fault);
    if (!request) {
        arena_done(&arena);
        return err_new(ERR_MESSAGE_ILLEGAL, "the field request is not JSON");
    }
    buf_put_u8(out, '{');
    put_body_member(call->content_type, body, &arena, out);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        const struct json_value *member = json_value_member(request, slice_text(names[i]));
        buf_printf(out, ",\"%s\":%s", names[i], member ? "" : "null");
        if (member) json_value_write(member, out);
    }
    buf_put_u8(out, '}');
    arena_done(&arena);
    return NULL;
}

static err_t check_call(const struct send_by_token_header *call, struct slice body)
{
    struct unique_id id;
    err_t wrong = unique_id_parse(call->message_id, &id);
    bool is_valid = !wrong && is_line(call->content_type) && is_line(call->dedup_id);
    err_free(wrong);
    if (!is_valid)
        return err_new(ERR_MESSAGE_ILLEGAL, "messageId, dedupId or contentType is malformed");
    if (body.n <= HOOK_BODY_MAX_BYTES && call->request.n <= REQUEST_MAX_BYTES) return NULL;
    return err_new(ERR_MESSAGE_ILLEGAL,
                   "a webhook takes a body of at most %d bytes, and a request of at most %d",
                   HOOK_BODY_MAX_BYTES, REQUEST_MAX_BYTES);
}

err_t hook_make_message(const struct hook_spec *spec, const struct send_by_token_header *call,
                        struct slice body, struct buf *out_properties, struct buf *out_body)
{
    err_t e = check_call(call, body);
    if (!e && spec->has_envelope) e = put_envelope(call, body, out_body);
    if (e) return e;
    if (!spec->has_envelope) buf_put_slice(out_body, body.n ? body : EMPTY_BODY_STAND_IN);
    if (!spec->has_envelope && !body.n)
        properties_put(out_properties, PROPERTY_EMPTY_BODY, SLICE("true"));
    properties_put(out_properties, SLICE("datacontenttype"),
                   spec->has_envelope ? SLICE("application/json") : call->content_type);
    properties_put(out_properties, SLICE("TAGS"), spec->tag);
    properties_put(out_properties, SLICE("WAIT"), SLICE("true"));
    properties_put(out_properties, SLICE("UNIQ_KEY"), call->message_id);
    return NULL;
}
