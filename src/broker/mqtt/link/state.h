/* state.h: one link to a gateway, shared by the files of this directory. Thread: broker loop. */
#ifndef SKYLARK_BROKER_MQTT_LINK_STATE_H
#define SKYLARK_BROKER_MQTT_LINK_STATE_H

#include "base/pool.h"
#include "broker/mqtt/host.h"
#include "codec/mqtt/link/link.h"

struct link_conn;

struct gateway_link {
    struct list_node node;
    struct broker *broker;
    /* NULL once the host is freeing it. After a failed append it lives for a moment longer than
     * mqtt_host_engine() returns it, and must still hear of connections that are freed. */
    struct mqtt_engine *engine;
    struct rpc_conn *rpc;
    struct mqtt_link_writer writer;
    struct turn_hook flush; /* Registered while the writer has something to send. */
    uint32_t next_sequence;
    int silent_periods;
    bool is_ending; /* Nothing more is written for its connections. */

    struct link_conn **conns; /* By id; NULL: the id is free. */
    uint32_t id_count, id_capacity;
    uint32_t review_id; /* The next connection whose user is checked. */
    size_t conn_count;
    int64_t max_conns; /* Of the gateway. */
    struct pool conn_pool;

    size_t input_bytes;   /* Given to the engine, and not consumed. */
    size_t transit_bytes; /* Output for which the link has no credit yet. */
    size_t pooled_bytes;  /* Output without credit, beyond each connection's base window. */
    struct list blocked;  /* Connections that wait for transit_bytes to fall. */
};

/* Has the writer flushed when the turn ends. */
static inline void link_schedule_flush(struct gateway_link *link)
{
    if (!list_linked(&link->flush.node)) tasks_on_turn_end(link->broker->tasks, &link->flush);
}

/* --- connections.c --- */

/* These seven are the operations of struct mqtt_link_ops. */
void link_conn_write(void *ctx, struct slice head, struct slice payload);
bool link_conn_can_write(void *ctx);
void link_conn_consumed(void *ctx, size_t bytes);
void link_conn_close(void *ctx);
bool link_conn_admit(void *ctx, const struct mqtt_identity *who, bool replaces);
const struct origin *link_conn_origin(void *ctx);
struct principal *link_conn_principal(void *ctx);

/* Takes a batch's credit and frames. After an error the link must end. Errors: BODY. */
err_t link_take_batch(struct gateway_link *link, const struct mqtt_link_batch *batch) MUST_CHECK;
/* Disconnects clients whose user is revoked. One call checks a bounded number of them. */
void link_review_users(struct gateway_link *link);
/* Frees all connections, and reports them as lost if the link has an engine. */
void link_drop_conns(struct gateway_link *link);

/* Adds the connections to the `recounted` of their users (quota/usage.h). */
void link_recount_usage(const struct gateway_link *link);

#endif
