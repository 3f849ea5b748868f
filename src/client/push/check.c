/* Asks a broker whether it can filter by an expression. */
#include "client/push/push.h"

#include "codec/body/body_check_client.h"
#include "codec/remoting/requests.h"

static void on_checked(void *ctx, err_t e, const struct rpc_reply *reply) { errand_end(ctx, error_of_answer(e, reply)); }

static void ask(struct errand *x)
{
    struct sky_client *c = x->member->client;
    struct check_client what = {slice_text(c->id), slice_text(x->member->group), &((struct change *)x)->selection.data};
    struct topic_state *t = routes_topic(c, x->topic);
    struct buf body = BUF_EMPTY;
    bean_encode(&check_client_bean, &what, JSON_STRICT, &body);
    struct rpc_request r = {.code = REQUEST_CHECK_CLIENT_CONFIG,
                            .body = buf_slice(&body),
                            .timeout_ms = c->options.request_timeout_ms,
                            .done = on_checked,
                            .ctx = x};
    if (t->route.brokers.count) routes_request(c, t->route.brokers.items[t->next++ % t->route.brokers.count].name, &r);
    else errand_end(x, error_new(SKY_NO_ROUTE, 0, "no broker has topic %s", t->name));
    buf_done(&body);
}

static struct sky_error *check(struct errand how, const char *topic, const char *expression, enum errand_form form)
{
    struct change *x = NULL;
    struct sky_error *e = client_need_remoting(how.member->client, "checking an expression");
    if (!e) e = change_new(how, topic, expression, true, &x);
    if (e) return e;
    x->errand.topic = x->selection.data.topic;
    return errand_run(&x->errand, form);
}

struct sky_error *sky_push_consumer_check_sql(struct sky_push_consumer *p, const char *topic, const char *expression)
{
    return check((struct errand){.member = &p->member, .begin = ask}, topic, expression, ERRAND_BLOCKING);
}

struct sky_error *sky_push_consumer_check_sql_async(struct sky_push_consumer *p, const char *topic, const char *expression,
                                                    sky_done_fn *done, void *user)
{
    return check((struct errand){.member = &p->member, .begin = ask, .done = done, .user = user}, topic, expression,
                 ERRAND_ASYNC);
}
