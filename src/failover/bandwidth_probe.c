/* Measures whether a follower's network could carry the load of a leader.
 *
 * Under equal bandwidth limits only the leader's link is full, so small reads from etcd are slow
 * only there. Before it hands over, its followers therefore time a large request.
 */
#include "failover/node.h"

#include "etcd/etcd.h"
#include "store/replica.h"

enum {
    PERIOD_MS = 4000,
    VALID_MS = 60000,
    NOISE_MS = 50,
    LEADER_COPIES = 4, /* A leader sends the log to its followers and to consumers. */
};

void bandwidth_probe_ask(struct failover *node, bool plans_handover)
{
    struct bandwidth_probe *probe = &node->bandwidth;
    const struct in_sync_set *set = &node->leader.set;
    int64_t elapsed_ms = node_now(node) - probe->asked_ms, log_end = store_log_max(node->store);
    if (plans_handover && elapsed_ms < PERIOD_MS) return;
    for (size_t i = 0; plans_handover && log_end > probe->log_end && i < set->count; i++) {
        if (!set->peers[i].is_registered) continue;
        sender_request_probe(node->leader.sender, set->peers[i].id,
                             (log_end - probe->log_end) * 1000 / elapsed_ms);
    }
    probe->asked_ms = node_now(node);
    probe->log_end = log_end;
}

/* The swap changes nothing: no record equals the padding, which it would replace by itself. */
static void send_padding(struct failover *node, size_t bytes, etcd_done *done)
{
    struct buf padding = BUF_EMPTY;
    size_t half = bytes / 2 + 1;
    memset(buf_take(&padding, half), ' ', half);
    node->bandwidth.sent_ms = node_now(node);
    etcd_swap(node->view.etcd, slice_text(node->view.key), buf_slice(&padding), buf_slice(&padding),
              done, node);
    buf_done(&padding);
}

static void on_large_answered(void *ctx, err_t e, const struct etcd_result *result)
{
    struct failover *node = ctx;
    struct bandwidth_probe *probe = &node->bandwidth;
    (void)result;
    err_drop(e, "the time until a failure counts too");
    probe->previous_ms = node_now(node) < probe->valid_until_ms ? probe->latest_ms : 0;
    probe->latest_ms = node_now(node) - probe->sent_ms - probe->small_ms;
    probe->valid_until_ms = node_now(node) + VALID_MS;
    probe->bytes = 0;
}

static void on_small_answered(void *ctx, err_t e, const struct etcd_result *result)
{
    struct failover *node = ctx;
    struct bandwidth_probe *probe = &node->bandwidth;
    (void)result;
    if (e) {
        err_drop(e, "the leader asks again");
        probe->bytes = 0;
        return;
    }
    probe->small_ms = node_now(node) - probe->sent_ms;
    send_padding(node, probe->bytes, on_large_answered);
}

void bandwidth_probe_start(void *ctx, int64_t bytes)
{
    struct failover *node = ctx;
    if (node->bandwidth.bytes || !bytes) return;
    node->bandwidth.bytes = bytes < ETCD_VALUE_MAX_BYTES ? (size_t)bytes : ETCD_VALUE_MAX_BYTES;
    send_padding(node, 0, on_small_answered);
}

/* One slow probe may be etcd's fault. */
int64_t bandwidth_probe_delay_ms(struct failover *node)
{
    const struct bandwidth_probe *probe = &node->bandwidth;
    int64_t ms = probe->latest_ms < probe->previous_ms ? probe->latest_ms : probe->previous_ms;
    return ms >= NOISE_MS && node_now(node) < probe->valid_until_ms ? LEADER_COPIES * ms : 0;
}
