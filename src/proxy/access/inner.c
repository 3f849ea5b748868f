#include "proxy/access/inner.h"

#include "auth/guard.h"
#include "auth/signer.h"
#include "base/log.h"
#include "base/text.h"
#include "base/utf8.h"
#include "codec/remoting/quota_refusal.h"
#include "codec/remoting/requests.h"
#include "proxy/status.h"
#include "rpc/conn_facts.h"

enum { DELEGATION_FIELDS_MAX = 3 };

/* It lies in the request's arena, and is the `ctx` of the request to the broker. */
struct delegation {
    struct frame_field fields[DELEGATION_FIELDS_MAX];
    size_t field_count;
    rpc_done *done;
    void *ctx;
};

static void on_delegated_reply(void *ctx, err_t e, const struct rpc_reply *reply)
{
    const struct delegation *delegation = ctx;
    delegation->done(delegation->ctx, e, reply);
}

static void amend_request(void *signer, const struct rpc_request *r, struct frame_writer *out)
{
    struct signer_request request = {.kind = r->kind, .header = r->header, .body = r->body};
    if (r->done == on_delegated_reply) {
        request.extra = ((const struct delegation *)r->ctx)->fields;
        request.extra_count = ((const struct delegation *)r->ctx)->field_count;
    }
    signer_sign(signer, &request, out);
}

void inner_prepare_peer(const struct proxy *proxy, struct slice address,
                        struct rpc_options *options)
{
    struct signer *signer = brokers_is_local(proxy, address) ? NULL : proxy->access.signer;
    options->amend = amend_request;
    options->amend_ctx = signer;
}

static void add_field(struct delegation *delegation, struct slice name, struct slice value)
{
    delegation->fields[delegation->field_count++] = (struct frame_field){name, value};
}

/* A user whose rights the proxy has not judged is named only for its quota. */
static void name_user(struct request *r, struct delegation *delegation)
{
    const struct proxy_access *access = &r->proxy->access;
    struct slice user = access->guard ? guard_user_name(access->guard, &r->principal) : SLICE("");
    if (!user.n) return;
    user = arena_copy(&r->arena, user);
    r->is_delegated = access->is_enforced && access_authorizes(r->proxy, r->rpc);
    add_field(delegation, r->is_delegated ? ON_BEHALF_USER_FIELD : ON_BEHALF_TENANT_FIELD, user);
    if (!r->is_delegated) return;
    char text[ADDR_TEXT_MAX];
    struct slice source = slice_text(addr_format(&r->principal.source, text));
    add_field(delegation, ON_BEHALF_SOURCE_FIELD, arena_copy(&r->arena, source));
}

void inner_request_for(struct request *r, struct broker_peer *broker,
                       const struct rpc_request *request)
{
    struct delegation *delegation = request_take(r, sizeof *delegation);
    *delegation = (struct delegation){.done = request->done, .ctx = request->ctx};
    /* A Java broker would read other bytes differently, and then refuse the signature. */
    bool has_id = r->client_id.n && utf8_is_valid(r->client_id);
    add_field(delegation, ON_BEHALF_CLIENT_FIELD, has_id ? r->client_id : SLICE("(no id)"));
    name_user(r, delegation);
    struct rpc_request delegated = *request;
    delegated.done = on_delegated_reply;
    delegated.ctx = delegation;
    broker_request(broker, &delegated);
}

bool inner_is_refusal(const struct frame *reply)
{
    static const char *const marks[] = {"User:", "the user ", "username", "signature", "logins"};
    if (reply->code != RESPONSE_NO_PERMISSION) return false;
    for (size_t i = 0; i < sizeof marks / sizeof *marks; i++) {
        if (text_contains(reply->remark, marks[i])) return true;
    }
    return false;
}

void inner_log_refusal(const char *server, const struct frame *reply)
{
    if (!inner_is_refusal(reply)) return;
    log_error("proxy.credentials_refused server=\"%s\" why=\"%.*s\" text=\"set the proxy's "
              "innerClientAuthenticationCredentials to a Super user of that server\"",
              server, SLICE_ARG(reply->remark));
}

err_t inner_name_server_error(const struct frame *reply)
{
    inner_log_refusal("a name server", reply);
    if (reply->code == RESPONSE_TOPIC_NOT_EXIST)
        return err_new(ERR_TOPIC_NOT_FOUND, "%.*s", SLICE_ARG(reply->remark));
    return err_new(ERR_INTERNAL, "name server: %.*s", SLICE_ARG(reply->remark));
}

int32_t inner_status_code(const struct request *r, const struct frame *reply)
{
    if (reply_is_quota_refusal(reply)) return V2_CODE_TOO_MANY_REQUESTS;
    if (r->is_delegated && inner_is_refusal(reply)) return V2_CODE_UNAUTHORIZED;
    inner_log_refusal("a broker", reply);
    return code_of_response(reply->code);
}

void inner_write_origin(const struct signer *signer, const struct origin *client, int32_t opaque,
                        struct buf *out)
{
    char source[ADDR_TEXT_MAX];
    const struct frame_field fields[] = {
        {SLICE("source"), slice_text(addr_format(&client->source, source))},
        {ORIGIN_TLS_FIELD, slice_text(client->is_tls ? "true" : "false")},
        {SLICE("certificateName"), slice_text(client->certificate_name)},
    };
    struct signer_request request = {
        .extra = fields,
        .extra_count = client->certificate_name ? 3 : 2,
    };
    struct frame_head head = {
        .form = FRAME_JSON,
        .code = REQUEST_DECLARE_ORIGIN,
        .language = LANGUAGE_OTHER,
        .version = RPC_VERSION,
        .opaque = opaque,
    };
    struct frame_writer writer;
    frame_begin(&writer, out, &head);
    signer_sign(signer, &request, &writer);
    frame_end(&writer, 0);
}
