#include "proxy/consume/early.h"

#include <stdlib.h>

enum { WAIT_MAX_MS = 1500 };

struct early {
    struct list_node node;   /* of those with its client id */
    struct timer end;
    int64_t begun_ms;        /* mono */
    void (*next)(struct request *r, int64_t waited_ms);
};

static void stop_waiting(struct request *r)
{
    struct proxy *p = r->proxy;
    struct early *e = r->state;
    timer_stop(p->tasks, &e->end);
    list_remove(&e->node);
    if (list_empty(map_get(&p->early, r->client_id))) free(map_remove(&p->early, r->client_id));
    r->state = NULL;
    r->gone = r->hurry = NULL;
}

static void go_on(struct request *r)
{
    const struct early *e = r->state;
    stop_waiting(r);
    r->client = clients_find(&r->proxy->clients, r->client_id);
    e->next(r, tasks_mono_ms(r->proxy->tasks) - e->begun_ms);
}

static void on_end(void *ctx) { go_on(ctx); }

static void on_gone(struct request *r)
{
    stop_waiting(r);
    request_free(r);
}

static struct list *waiting_for(struct proxy *p, struct slice client_id)
{
    struct list *waiting = map_get(&p->early, client_id);
    if (waiting) return waiting;
    waiting = must_alloc(sizeof *waiting);
    list_init(waiting);
    map_put(&p->early, client_id, waiting);
    return waiting;
}

void early_wait(struct request *r, void (*next)(struct request *r, int64_t waited_ms))
{
    struct proxy *p = r->proxy;
    if (r->client || p->leaving) {
        next(r, 0);
        return;
    }
    struct early *e = request_take(r, sizeof *e);
    e->begun_ms = tasks_mono_ms(p->tasks);
    e->next = next;
    list_add(waiting_for(p, r->client_id), &e->node);
    r->state = e;
    r->gone = on_gone;
    r->hurry = go_on;
    int64_t half_ms = (grpc_call_deadline_ms(r->call) - e->begun_ms) / 2;
    timer_init(&e->end, on_end, r);
    timer_start(p->tasks, &e->end, half_ms < 0 ? 0 : half_ms < WAIT_MAX_MS ? half_ms : WAIT_MAX_MS);
}

void early_wake(struct proxy *p, struct slice client_id)
{
    struct list *waiting = map_get(&p->early, client_id);
    if (!waiting) return;
    LIST_EACH(waiting, node) timer_start(p->tasks, &LIST_OWNER(node, struct early, node)->end, 0);
}
