/* Decides how many messages a pop for a push consumer asks for, and pauses the receives of one that
 * holds enough (prefetch.h). */
#include "proxy/consume/poll_state.h"

static int64_t smaller(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

/* An ordered queue has one batch in flight anyway, and that batch keeps only one thread busy. */
static bool is_limited(const struct poll *poll)
{
    if (!poll->client || !poll->q.auto_renew || poll->q.fifo) return false;
    return !handles_are_spread(poll->request->proxy, poll->client);
}

static int64_t find_room(const struct proxy *proxy, const struct client *client)
{
    return prefetch_room(&client->prefetch, client->held, tasks_mono_ms(proxy->tasks));
}

bool batch_has_room(const struct poll *poll)
{
    return !is_limited(poll) || find_room(poll->request->proxy, poll->client) > 0;
}

/* A plain pop may wait for long, and must not keep room from the others meanwhile. */
static int64_t count_requested(const struct poll *poll)
{
    int64_t count = 0;
    LIST_EACH(&poll->client->polls, node) {
        const struct poll *other = LIST_OWNER(node, struct poll, in_client);
        if (other != poll && other->popping && !other->plain) count += other->requested;
    }
    return count;
}

int32_t batch_size(const struct poll *poll, const struct branch *branch)
{
    if (!is_limited(poll)) return poll->q.batch;
    const struct proxy *proxy = poll->request->proxy;
    int64_t size = smaller(poll->q.batch, find_room(proxy, poll->client) - count_requested(poll));
    int64_t quick = prefetch_quick_count(&poll->client->prefetch, tasks_mono_ms(proxy->tasks));
    if (quick < PREFETCH_MIN) size = smaller(size, watch_share(branch));
    /* The other pops may bring nothing, or hang at a broker that has failed. */
    return size > 0 ? (int32_t)size : 1;
}

void batch_await_room(struct poll *poll)
{
    struct tasks *tasks = poll->request->proxy->tasks;
    int64_t probe_ms = prefetch_probe_ms(&poll->client->prefetch);
    timer_start(tasks, &poll->resume, probe_ms - tasks_mono_ms(tasks));
}

void poll_note_room(struct proxy *proxy, struct client *client)
{
    if (!find_room(proxy, client)) return;
    LIST_EACH(&client->polls, node) {
        struct poll *poll = LIST_OWNER(node, struct poll, in_client);
        if (poll->resume.armed) timer_start(proxy->tasks, &poll->resume, 0);
    }
}

bool poll_is_client_idle(const struct proxy *proxy, const struct client *client)
{
    if (client->held) return false;
    if (client->leased && tasks_mono_ms(proxy->tasks) < client->leased_until_ms) return false;
    LIST_EACH(&client->polls, node) {
        if (LIST_OWNER(node, struct poll, in_client)->has_waited) return true;
    }
    return false;
}
