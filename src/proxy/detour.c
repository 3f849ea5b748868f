#include "proxy/detour.h"

#include "codec/remoting/requests.h"

#include <stdlib.h>

/* Followers replace a frozen leader in about SILENCE_MS. */
enum { PROBE_MS = 500, SILENCE_MS = 1400, TIMEOUT_MS = 3000, RETURN_MS = 10000 };

static void on_reply(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct detour_probe *probe = ctx;
    probe->is_busy = false;
    probe->is_unanswered = probe->has_failed = !reply;
    probe->forwards = reply && frame_get(reply->frame, SLICE("skylarkNotLeader")).p;
    err_drop(e, "the server counts as silent");
}

static void probe_send(struct detour_probe *probe, int32_t flags, int64_t now_ms)
{
    if (probe->is_busy || now_ms - probe->sent_ms < PROBE_MS) return;
    if (!probe->is_unanswered) probe->unanswered_ms = now_ms;
    probe->is_busy = probe->is_unanswered = true;
    probe->sent_ms = now_ms;
    struct rpc_request request = {
        .code = REQUEST_CHECK_CLIENT_CONFIG,
        .body = SLICE("{}"),
        .timeout_ms = TIMEOUT_MS,
        .done = on_reply,
        .ctx = probe,
        .extra_flags = flags,
    };
    rpc_peer_request(probe->peer, &request);
}

static bool is_silent(const struct detour_probe *probe, int64_t now_ms)
{
    return probe->is_unanswered && now_ms - probe->unanswered_ms >= SILENCE_MS;
}

static void probe_open(const struct detour *detour, struct detour_probe *probe,
                       struct slice address)
{
    *probe =
        (struct detour_probe){must_dup(address), detour->open(detour->ctx, address), -PROBE_MS};
}

static void probe_close(struct detour_probe *probe)
{
    if (probe->peer) rpc_peer_free(probe->peer);
    free(probe->address);
    *probe = (struct detour_probe){0};
}

/* A replica that forwards returns a request with this flag. A classic slave answers it, and must
 * not get the master's requests: it would grant queue locks of its own. */
static void probe_follower(struct detour *detour, const struct route_broker *group, int64_t now_ms)
{
    struct detour_probe *probe = &detour->follower;
    if (is_silent(probe, now_ms)) probe_close(probe);
    for (size_t i = 0; !probe->peer && i < group->addresses.count; i++) {
        size_t at = detour->next_follower++ % group->addresses.count;
        struct id_text replica = group->addresses.items[at];
        if (replica.id && !detour->is_local(detour->ctx, replica.text))
            probe_open(detour, probe, replica.text);
    }
    if (probe->peer) probe_send(probe, FRAME_FLAG_FORWARDED, now_ms);
}

struct slice detour_choose(struct detour *detour, const struct route_broker *group,
                           struct slice leader, int64_t now_ms)
{
    bool is_alone = group->addresses.count < 2;
    if (is_alone || !slice_eq(slice_text(detour->leader.address), leader)) detour_done(detour);
    if (is_alone) return leader;
    if (!detour->leader.peer) probe_open(detour, &detour->leader, leader);
    probe_send(&detour->leader, 0, now_ms);
    if (is_silent(&detour->leader, now_ms)) detour->until_ms = now_ms + RETURN_MS;
    if (now_ms < detour->until_ms)
        probe_follower(detour, group, now_ms);
    else
        probe_close(&detour->follower);
    return detour->follower.forwards ? slice_text(detour->follower.address) : leader;
}

bool detour_reaches_leader(struct detour *detour, int64_t now_ms)
{
    if (!detour->leader.peer) return false;
    probe_send(&detour->leader, 0, now_ms);
    return !detour->leader.has_failed && !is_silent(&detour->leader, now_ms);
}

bool detour_is_needless(const struct detour *detour, struct slice leader, int64_t now_ms)
{
    return slice_eq(slice_text(detour->leader.address), leader) && !detour->leader.is_unanswered &&
           now_ms >= detour->until_ms;
}

void detour_done(struct detour *detour)
{
    probe_close(&detour->leader);
    probe_close(&detour->follower);
    detour->until_ms = 0;
}
