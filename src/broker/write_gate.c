#include "broker/write_gate.h"

#include "broker/state.h"

const char *write_gate_refusal(const struct broker *b)
{
    const struct broker_role *role = b->options.role;
    if (b->first_role.kind != BROKER_LEADER) return "this broker is a slave; send to its master";
    if (!role) return NULL;
    if (role->kind != BROKER_LEADER || role->epoch != b->first_role.epoch)
        return "this broker is no longer the leader of its group; retry";
    return role->refusal;
}

err_t write_gate_append(struct broker *b, const struct message *m, size_t count,
                        enum store_wait wait, append_done *done, void *ctx, struct appended *out)
{
    const char *refusal = write_gate_refusal(b);
    if (refusal) return err_new(ERR_NOT_AVAILABLE, "%s", refusal);
    return store_append(b->store, m, count, wait, done, ctx, out);
}
