/* The cache of assign/topic_queues.c is not used: a route that is fetched while a topic is being
 * created is incomplete, and assignments would keep it. */
#include "broker/topic_peers.h"

#include "broker/cluster_client.h"

#include <stdlib.h>

struct visit {
    const struct broker *broker;
    struct topic_peers_visitor visitor;
};

bool topic_peers_can_ask(const struct broker *b)
{
    return !b->stopping && broker_name_servers(b)->count;
}

static void on_route(void *ctx, err_t e, const struct cluster_view *view)
{
    struct visit *visit = ctx;
    for (size_t i = 0; !e && i < view->route.brokers.count; i++) {
        struct slice name = view->route.brokers.items[i].name;
        if (slice_eq(name, slice_text(visit->broker->cfg->broker.name))) continue;
        visit->visitor.each(visit->visitor.ctx, name);
    }
    bool is_complete = !e || err_code(e) == ERR_TOPIC_NOT_FOUND;
    err_drop(e, "the visitor learns that the route is unknown");
    visit->visitor.done(visit->visitor.ctx, is_complete);
    free(visit);
}

/* Returns NULL if the visit is over already. */
static struct visit *begin_visit(struct broker *b, struct topic_peers_visitor visitor)
{
    if (!topic_peers_can_ask(b)) {
        visitor.done(visitor.ctx, !b->stopping);
        return NULL;
    }
    struct visit *visit = must_alloc(sizeof *visit);
    *visit = (struct visit){b, visitor};
    return visit;
}

void topic_peers_visit_all(struct broker *b, struct topic_peers_visitor visitor)
{
    struct visit *visit = begin_visit(b, visitor);
    if (!visit) return;
    name_servers_list_brokers(broker_name_servers(b), b->cfg->broker.forward_timeout_ms, on_route,
                              visit);
}

void topic_peers_visit_known(struct broker *b, struct topic_peers_visitor visitor)
{
    struct visit *visit = begin_visit(b, visitor);
    if (!visit) return;
    name_servers_list_known_brokers(broker_name_servers(b), b->cfg->broker.forward_timeout_ms,
                                    on_route, visit);
}

void topic_peers_visit(struct broker *b, struct slice topic, struct topic_peers_visitor visitor)
{
    struct visit *visit = begin_visit(b, visitor);
    if (!visit) return;
    name_servers_find_route(broker_name_servers(b), topic, b->cfg->broker.forward_timeout_ms,
                            on_route, visit);
}
