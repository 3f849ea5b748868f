#include "failover/controller/group_view.h"

#include "codec/body/body_replicas.h"

#include <inttypes.h>

const struct view_replica *group_view_find(const struct group_view *view, int64_t id)
{
    for (size_t i = 0; i < view->count; i++) {
        if (view->replicas[i].id == id) return &view->replicas[i];
    }
    return NULL;
}

static err_t add_replica(struct group_view *view, const struct replica *replica, bool in_sync)
{
    struct slice address = replica->address;
    if (view->count == VIEW_REPLICAS_MAX) {
        return err_new(ERR_BODY,
                       "the controller lists more than %d replicas of this broker; remove former "
                       "ones with cleanBrokerMetadata",
                       VIEW_REPLICAS_MAX);
    }
    if (replica->id <= 0 || group_view_find(view, replica->id) || !address.n ||
        address.n >= VIEW_ADDRESS_TEXT || memchr(address.p, 0, address.n)) {
        return err_new(ERR_BODY, "the controller's entry of replica %" PRId64 " is invalid",
                       replica->id);
    }
    struct view_replica *added = &view->replicas[view->count++];
    *added = (struct view_replica){replica->id, "", in_sync, replica->alive};
    memcpy(added->address, address.p, address.n);
    return NULL;
}

static err_t take_group(const struct replica_set *group, struct group_view *out)
{
    err_t e = NULL;
    out->epoch = group->master_epoch;
    out->set_epoch = group->epoch;
    out->master_id = group->master_id;
    out->count = 0;
    for (size_t i = 0; !e && i < group->in_sync.count; i++)
        e = add_replica(out, &group->in_sync.items[i], true);
    for (size_t i = 0; !e && i < group->behind.count; i++)
        e = add_replica(out, &group->behind.items[i], false);
    if (e) return e;
    const struct view_replica *master = group_view_find(out, out->master_id);
    bool has_valid_master = master ? master->in_sync && out->epoch > 0 : out->master_id == -1;
    if (has_valid_master && out->epoch >= 0 && out->set_epoch >= 0) return NULL;
    return err_new(ERR_BODY, "the controller's master or epochs contradict its list of replicas");
}

err_t group_view_decode(struct slice body, struct slice name, struct group_view *out)
{
    struct arena arena = ARENA_EMPTY;
    struct replica_sets groups;
    const struct replica_set *group = NULL;
    err_t e = bean_decode(&replica_sets_bean, body, &arena, "sync-state data", &groups);
    for (size_t i = 0; !e && i < groups.list.count; i++) {
        if (slice_eq(groups.list.items[i].name, name)) group = &groups.list.items[i];
    }
    if (group)
        e = take_group(group, out);
    else if (!e)
        e = err_new(ERR_NOT_FOUND, "the controller does not know %.*s", SLICE_ARG(name));
    arena_done(&arena);
    return e;
}
