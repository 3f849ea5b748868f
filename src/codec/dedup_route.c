#include "codec/dedup_route.h"

#include "base/utf8.h"
#include "codec/bytes/jump_hash.h"
#include "codec/remoting/requests.h"

/* Senders of all releases must agree, so neither hash may ever change. This is FNV-1a. */
static uint64_t hash_text(struct slice text)
{
    uint64_t hash = 0xCBF29CE484222325ULL;
    for (size_t i = 0; i < text.n; i++)
        hash = (hash ^ text.p[i]) * 0x100000001B3ULL;
    return hash;
}

/* The finalizer of SplitMix64. */
static uint64_t mix(uint64_t value)
{
    value = (value ^ value >> 30) * 0xBF58476D1CE4E5B9ULL;
    value = (value ^ value >> 27) * 0x94D049BB133111EBULL;
    return value ^ value >> 31;
}

static bool takes_sends(const struct topic_route *route, const struct route_queues *part)
{
    return part->perm & PERM_WRITE && part->write_queues > 0 &&
           route_master_named(route->brokers.items, route->brokers.count, part->broker).n;
}

/* Rendezvous hashing: only the ids of a group that comes or goes move. A group that one name server
 * still awaits and another lists has the same score twice, and counts as listed. */
struct dedup_target dedup_route_choose(const struct topic_route *route, struct slice id)
{
    struct dedup_target best = {0};
    uint64_t hash = mix(hash_text(id)), best_score = 0;
    size_t listed = route->queues.count;
    for (size_t i = 0; i < listed + route->dedup->awaited.count; i++) {
        const struct route_queues *part =
            i < listed ? &route->queues.items[i] : &route->dedup->awaited.items[i - listed];
        uint64_t score = mix(hash ^ hash_text(part->broker));
        if ((best.broker.n && score <= best_score) || (i < listed && !takes_sends(route, part)))
            continue;
        uint64_t queues = part->write_queues > 0 ? (uint64_t)part->write_queues : 1;
        best = (struct dedup_target){part->broker, (int32_t)(hash % queues), i >= listed};
        best_score = score;
    }
    return best;
}

size_t dedup_route_choose_logical(struct slice id, size_t count)
{
    return jump_hash((int64_t)mix(hash_text(id)), count);
}

/* NETWORK and ADDRESS mean that no connection was made. SERVICE_NOT_AVAILABLE proves nothing: a
 * follower also gives it for a send that it had forwarded to a leader which then failed. */
bool dedup_may_be_stored(const struct frame *reply, enum err_code failure)
{
    if (!reply) return failure != ERR_NETWORK && failure != ERR_ADDRESS;
    switch (reply->code) {
    case RESPONSE_SYSTEM_BUSY:
    case RESPONSE_NO_PERMISSION:
    case RESPONSE_TOPIC_NOT_EXIST:
    case RESPONSE_INVALID_PARAMETER:
    case RESPONSE_NOT_LEADER_FOR_QUEUE: return false;
    default: return true;
    }
}

int32_t dedup_window_of(const struct topic_config *config)
{
    int64_t seconds;
    struct slice text = topic_attribute(config, SLICE(ATTRIBUTE_DEDUP_WINDOW));
    if (!slice_to_i64(text, &seconds) || seconds < 0) return 0;
    return seconds < DEDUP_WINDOW_MAX_S ? (int32_t)seconds : DEDUP_WINDOW_MAX_S;
}

struct slice dedup_next_id(struct slice *first_keys, struct slice own)
{
    struct slice first;
    return slice_split(first_keys, ',', &first) && first.n && utf8_is_valid(first) ? first : own;
}
