#include "broker/exclusions.h"

#include "base/log.h"
#include "broker/quota/tenant.h"
#include "codec/remoting/exclusion_refusal.h"
#include "meta/exclusions.h"
#include "rpc/relay_pending.h"

bool exclusions_name_client(void *broker, struct slice group, struct slice client_id)
{
    const struct broker *b = broker;
    const struct group *found = groups_find(b->groups, group);
    return found && exclusions_have(&found->config, client_id);
}

static bool is_sent_by(const struct broker *b, const struct call *call, struct slice client_id)
{
    if (call->client) return tenant_is_client(b, call, client_id);
    const struct client *client = members_client_of(&b->members, rpc_conn_id(call->conn));
    return client && slice_eq(slice_text(client->id), client_id);
}

err_t exclusions_check_reader(struct broker *b, const struct call *call, struct slice group)
{
    const struct group *found = groups_find(b->groups, group);
    struct exclusion exclusion;
    for (size_t at = 0; found && exclusions_next(&found->config, &at, &exclusion);) {
        if (!is_sent_by(b, call, exclusion.client_id)) continue;
        return err_new(ERR_NO_PERMISSION,
                       EXCLUSION_REMARK_PREFIX "an administrator has taken this consumer out of "
                                               "group %.*s; 'skylark admin group include' lets it "
                                               "back",
                       SLICE_ARG(group));
    }
    return NULL;
}

static struct slice group_of(const struct call *call)
{
    return frame_get(call->frame, SLICE("consumerGroup"));
}

/* A consumer that wakes up goes on from its old offsets until its next rebalance. It would repeat
 * what other consumers have done meanwhile, and move the group's offsets back. */
static err_t check_not_silent(struct broker *b, const struct call *call)
{
    const struct client *client = members_client_of(&b->members, rpc_conn_id(call->conn));
    if (!client || client->silence.state == CLIENT_ANSWERS) return NULL;
    const struct member *member = members_find(&b->members, call->conn, group_of(call));
    if (!member || member->model == MODEL_BROADCASTING || member_takes_queues(member)) return NULL;
    return err_new(ERR_BUSY,
                   SILENCE_REMARK_PREFIX
                   "and others have its queues; it gets its share back within %d s",
                   SILENCE_RETURN_MS / 1000);
}

err_t exclusions_check_request(struct broker *b, const struct call *call)
{
    bool is_pull = call->code == REQUEST_PULL_MESSAGE || call->code == REQUEST_LITE_PULL_MESSAGE;
    err_t e =
        is_pull || call->code == REQUEST_UPDATE_CONSUMER_OFFSET ? check_not_silent(b, call) : NULL;
    /* A proxy's clients share its notifications. */
    if (e || !request_is_poll(call->code) || call->code == REQUEST_NOTIFICATION) return e;
    return exclusions_check_reader(b, call, group_of(call));
}

void exclusions_follow_group(struct broker *b, const struct group_config *before,
                             const struct group_config *now)
{
    struct exclusion one;
    for (size_t at = 0; exclusions_next(now, &at, &one);) {
        if (exclusions_have(before, one.client_id)) continue;
        log_info("member.excluded group=\"%.*s\" client=\"%.*s\"", SLICE_ARG(now->name),
                 SLICE_ARG(one.client_id));
    }
    for (size_t at = 0; exclusions_next(before, &at, &one);) {
        if (exclusions_have(now, one.client_id)) continue;
        log_info("member.included group=\"%.*s\" client=\"%.*s\"", SLICE_ARG(now->name),
                 SLICE_ARG(one.client_id));
    }
    struct member_group *members = members_consumers(&b->members, now->name);
    if (members) members_review_exclusions(members);
}
