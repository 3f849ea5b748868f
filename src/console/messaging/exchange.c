#include "console/messaging/exchange.h"

#include "auth/signer.h"
#include "base/memory_budget.h"
#include "codec/remoting/quota_refusal.h"
#include "console/api/reply.h"

#include <assert.h>

/* About what a waiting receive and its connection keep beside the request. */
enum { RECEIVE_BYTES = 6 << 10 };

struct signer *exchange_signer_of(const struct admin_credentials *credentials)
{
    if (!credentials->access_key[0]) return NULL;
    return signer_new_with_keys(slice_text(credentials->access_key),
                                slice_text(credentials->secret_key));
}

struct sender_context exchange_sender_context(struct exchange *exchange)
{
    return (struct sender_context){
        &exchange->messaging->routes, &exchange->messaging->links, exchange->signer,
        &exchange->input.arena,       exchange_error_of,           slice_text(exchange->client)};
}

enum exchange_kind exchange_kind_of(const struct api_input *input)
{
    switch (input->route->kind) {
    case API_PUBLISH: return EXCHANGE_PUBLISH;
    case API_WEBHOOK: return EXCHANGE_WEBHOOK;
    case API_RECEIVE: return EXCHANGE_RECEIVE;
    default: return EXCHANGE_SETTLE;
    }
}

struct slice exchange_holder_of(const struct exchange_start *start)
{
    if (exchange_kind_of(start->input) == EXCHANGE_WEBHOOK && start->request->has_authentication)
        return api_input_value(start->input, "topic");
    return start->request->user;
}

int64_t exchange_bytes_of(const struct exchange_start *start)
{
    const struct api_request *request = start->request;
    if (exchange_kind_of(start->input) != EXCHANGE_RECEIVE) return (int64_t)request->body.n;
    /* Its watches and its parsed tags copy the filter. */
    return (int64_t)(RECEIVE_BYTES + request->fields.n + request->query.n +
                     2 * start->input->arena.total);
}

static void count(struct exchange *exchange, int step)
{
    struct messaging *messaging = exchange->messaging;
    enum exchange_kind kind = exchange_kind_of(&exchange->input);
    messaging->exchange_count += step;
    messaging->counts[kind] += step;
    if (kind == EXCHANGE_RECEIVE)
        memory_count(MEMORY_REQUESTS, step * exchange->claim.amount);
    else
        messaging->body_bytes += step * exchange->claim.amount;
}

void exchange_init(struct exchange *exchange, const struct exchange_start *start,
                   void (*stop)(struct exchange *exchange))
{
    *exchange = (struct exchange){.messaging = start->messaging,
                                  .http = start->http,
                                  .input = *start->input,
                                  .signer = exchange_signer_of(start->request->credentials),
                                  .stop = stop};
    addr_format_ip(&start->request->remote, exchange->client);
    list_add(&start->messaging->exchanges, &exchange->node);
    pool_claim_set(&exchange->claim, &start->messaging->pools[exchange_kind_of(start->input)],
                   exchange_holder_of(start), exchange_bytes_of(start));
    if (start->load) load_claim_take(&exchange->connection, start->load, LOAD_CONNECTIONS);
    count(exchange, 1);
}

void exchange_done(struct exchange *exchange)
{
    assert(!exchange->http);
    count(exchange, -1);
    pool_claim_release(&exchange->claim);
    load_claim_release(&exchange->connection);
    list_remove(&exchange->node);
    signer_free(exchange->signer);
    buf_done(&exchange->command);
    api_input_done(&exchange->input);
}

int64_t exchange_number(const struct exchange *exchange, const char *name, int64_t unless)
{
    int64_t number;
    return slice_to_i64(api_input_value(&exchange->input, name), &number) ? number : unless;
}

/* Brokers find a message by the time in its id. The counter's overflow goes into `loader`. */
struct slice exchange_new_message_id(struct exchange *exchange)
{
    char text[MESSAGE_ID_TEXT];
    struct unique_id *id = &exchange->messaging->next_id;
    int64_t now_ms = tasks_wall_ms(exchange->messaging->tasks);
    id->month_ms = (uint32_t)(now_ms - month_start_ms(now_ms));
    if (!++id->counter) id->loader++;
    return arena_copy(&exchange->input.arena, slice_of(text, unique_id_format(id, text)));
}

static void send_error(struct exchange *exchange, const struct api_error *error)
{
    if (error->status == 429) http_add_header(exchange->http, "Retry-After", SLICE("1"));
    api_send_error(exchange->http, error, buf_slice(&exchange->command));
    exchange->http = NULL;
}

bool exchange_is_over_quota(err_t e)
{
    return err_code(e) == ERR_BUSY && strstr(err_text(e), QUOTA_REMARK_PREFIX);
}

void exchange_fail(struct exchange *exchange, err_t e)
{
    struct admin_error classified = admin_classify_error(err_code(e), slice_text(err_text(e)));
    struct api_error error = api_error_of(&classified);
    if (exchange_is_over_quota(e))
        error = (struct api_error){429, "TOO_MANY_REQUESTS", slice_text(err_text(e))};
    send_error(exchange, &error);
    err_free(e);
}

void exchange_refuse(struct exchange *exchange, int status, const char *code, err_t e)
{
    send_error(exchange, &(struct api_error){status, code, slice_text(err_text(e))});
    err_free(e);
}

/* Skylark and Apache RocketMQ tell this apart from other illegal messages only in their remarks. */
static bool is_too_large(const struct frame *reply)
{
    static const char *const parts[] = {" bytes, the limit is ", "length not matched"};
    if (reply->code != RESPONSE_MESSAGE_ILLEGAL || !reply->remark.n) return false;
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
        if (memmem(reply->remark.p, reply->remark.n, parts[i], strlen(parts[i]))) return true;
    }
    return false;
}

err_t exchange_error_of(const struct frame *reply)
{
    if (is_too_large(reply)) return err_new(ERR_MESSAGE_ILLEGAL, "%.*s", SLICE_ARG(reply->remark));
    if (reply_is_quota_refusal(reply)) return err_new(ERR_BUSY, "%.*s", SLICE_ARG(reply->remark));
    const char *shortfall = NULL;
    if (reply->code == RESPONSE_NO_PERMISSION && slice_starts(reply->remark, SLICE("webhook: ")))
        return err_new(ERR_NO_PERMISSION, "%.*s", SLICE_ARG(reply->remark));
    switch (reply->code) {
    case RESPONSE_SUCCESS: return NULL;
    case RESPONSE_REQUEST_CODE_NOT_SUPPORTED:
        return err_new(ERR_NOT_SUPPORTED, "%.*s", SLICE_ARG(reply->remark));
    case RESPONSE_FLUSH_DISK_TIMEOUT: shortfall = "its disk did not confirm in time"; break;
    case RESPONSE_FLUSH_SLAVE_TIMEOUT: shortfall = "its replicas did not confirm in time"; break;
    case RESPONSE_SLAVE_NOT_AVAILABLE: shortfall = "too few replicas are in sync"; break;
    default: return err_new(ERR_REFUSED, "%.*s (code %d)", SLICE_ARG(reply->remark), reply->code);
    }
    return err_new(reply->code == RESPONSE_SLAVE_NOT_AVAILABLE ? ERR_NOT_AVAILABLE : ERR_TIMEOUT,
                   "the broker may have written it, but %s (response code %d)", shortfall,
                   reply->code);
}
