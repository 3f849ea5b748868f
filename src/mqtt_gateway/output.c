/* From the broker to clients: credit for what sockets have taken, and a bound on the rest. */
#include "mqtt_gateway/state.h"

#include "base/memory_budget.h"

enum {
    /* The broker's windows bound each client, but not their number. Above the first limit the
     * clients that have stalled are closed; above the second the broker gets no more credit. */
    UNSENT_EVICT_BYTES = 128 << 20,
    UNSENT_WITHHOLD_BYTES = 192 << 20,
    EVICT_BUDGET_PARTS = 6, /* A small memory budget lowers both. */
    WITHHOLD_BUDGET_PARTS = 4,
    EVICT_STALLED_MS = 2000,
    REPLIES_MAX_BYTES = 256 << 10, /* Replies need no credit. */
};

size_t output_limit_bytes(const struct gateway *g)
{
    return MQTT_LINK_OUTPUT_WINDOW_MAX_BYTES + g->uplink.max_packet_bytes + REPLIES_MAX_BYTES;
}

static void mark_owed(struct client *client)
{
    if (!list_linked(&client->owed_node)) list_add(&client->gateway->owed, &client->owed_node);
}

void output_enqueue(struct client *client)
{
    if (!list_linked(&client->queued_node))
        list_add(&client->gateway->queued, &client->queued_node);
}

void output_deliver(struct client *client, struct slice bytes)
{
    buf_put_slice(conn_out(client->conn), bytes);
    client->has_output = true;
    client->output_bytes += bytes.n;
    client->queued_bytes += bytes.n;
    output_enqueue(client);
}

/* The link gets its credit only now, so the broker's window bounds what is queued. */
static void dequeue(struct client *client)
{
    list_remove(&client->queued_node);
    client->gateway->uplink.withheld_bytes += client->queued_bytes;
    client->queued_bytes = 0;
}

static void write_next(struct gateway *g)
{
    struct client *client = LIST_OWNER(list_first(&g->queued), struct client, queued_node);
    dequeue(client);
    conn_sent(client->conn);
    if (client->state == CLIENT_CLOSING) client_linger(client);
    if (client->output_bytes >= MQTT_LINK_CREDIT_STEP_BYTES || client->unsent_bytes)
        mark_owed(client);
}

void output_write(struct gateway *g)
{
    for (; g->write_count < WRITES_PER_TURN && !list_empty(&g->queued); g->write_count++)
        write_next(g);
    if (!list_empty(&g->queued) && !g->next_writes.armed) timer_start(g->tasks, &g->next_writes, 0);
    uplink_schedule_last(g);
}

void output_resume(void *gateway)
{
    struct gateway *g = gateway;
    g->write_count = 0;
    output_write(g);
}

void output_cancel_credit(struct gateway *g)
{
    LIST_EACH(&g->queued, node) {
        LIST_OWNER(node, struct client, queued_node)->queued_bytes = 0;
    }
}

void output_account_later(struct client *client)
{
    mark_owed(client);
    uplink_schedule_last(client->gateway);
}

void output_taken(void *ctx)
{
    struct client *client = ctx;
    list_remove(&client->behind_node);
    output_account_later(client);
}

void output_forget(struct client *client)
{
    dequeue(client);
    client->gateway->unsent_bytes -= client->unsent_bytes;
    list_remove(&client->owed_node);
    list_remove(&client->behind_node);
}

static void account(struct client *client)
{
    struct gateway *g = client->gateway;
    size_t unsent = conn_unsent_bytes(client->conn);
    g->unsent_bytes += unsent - client->unsent_bytes;
    client->unsent_bytes = unsent;
    if (conn_is_behind(client->conn) && !list_linked(&client->behind_node)) {
        client->behind_since_ms = tasks_mono_ms(g->tasks);
        list_add(&g->behind, &client->behind_node);
    }
    if (client->state != CLIENT_LINKED) return;
    size_t taken = client->output_bytes - unsent;
    if (taken < MQTT_LINK_CREDIT_STEP_BYTES) return;
    client->output_bytes = unsent;
    mqtt_link_put_value(&g->uplink.writer, MQTT_LINK_CREDIT, client->id, (uint32_t)taken);
}

static void evict_stalled(struct gateway *g)
{
    while (g->unsent_bytes > memory_budget_cap(UNSENT_EVICT_BYTES, EVICT_BUDGET_PARTS) &&
           !list_empty(&g->behind)) {
        struct client *client = LIST_OWNER(list_first(&g->behind), struct client, behind_node);
        if (tasks_mono_ms(g->tasks) - client->behind_since_ms < EVICT_STALLED_MS) return;
        gateway_note_fault(g, FAULT_NOT_READING, &client->remote,
                           "the client does not read, and the output of all clients is over its "
                           "limit");
        client_free(client);
    }
}

void output_settle(struct gateway *g)
{
    LIST_EACH(&g->owed, node) {
        list_remove(node);
        account(LIST_OWNER(node, struct client, owed_node));
    }
    evict_stalled(g);
    if (g->unsent_bytes > memory_budget_cap(UNSENT_WITHHOLD_BYTES, WITHHOLD_BUDGET_PARTS)) return;
    g->uplink.writer.credit_bytes += g->uplink.withheld_bytes;
    g->uplink.withheld_bytes = 0;
}
