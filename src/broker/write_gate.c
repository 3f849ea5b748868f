#include "broker/write_gate.h"

#include "broker/state.h"
#include "codec/dedup.h"
#include "codec/stored/record.h"
#include "meta/names.h"

const char *write_gate_refusal(const struct broker *b)
{
    const struct broker_role *role = b->options.role;
    if (b->first_role.kind != BROKER_LEADER) return "this broker is a slave; send to its master";
    if (!role) return NULL;
    if (role->kind != BROKER_LEADER || role->epoch != b->first_role.epoch)
        return "this broker is no longer the leader of its group; retry";
    return role->refusal;
}

static void note_dedup_ids(struct broker *b, const struct message *m, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (m[i].sys_flag & SYS_FLAG_INNER_BATCH || dedup_may_have_id(m[i].properties))
            b->has_stored_dedup_id = true;
    }
}

bool write_gate_stored_without_dedup_ids(const struct broker *b, int64_t log_offset)
{
    return b->first_role.kind == BROKER_LEADER && log_offset >= b->log_max_at_start &&
           !b->has_stored_dedup_id;
}

err_t write_gate_append(struct broker *b, const struct message *m, size_t count,
                        enum store_wait wait, append_done *done, void *ctx, struct appended *out)
{
    note_dedup_ids(b, m, count);
    return write_gate_append_send(b, m, count, wait, done, ctx, out);
}

err_t write_gate_append_send(struct broker *b, const struct message *m, size_t count,
                             enum store_wait wait, append_done *done, void *ctx,
                             struct appended *out)
{
    const char *refusal = write_gate_refusal(b);
    if (refusal) return err_new(ERR_NOT_AVAILABLE, "%s", refusal);
    /* A delayed message names its own destination, which could be this topic. */
    if (rarely(topic_name_is_private(m->topic)))
        return err_new(ERR_MESSAGE_ILLEGAL, "only the broker may write to %.*s",
                       SLICE_ARG(m->topic));
    err_t e = b->write_hooks.check ? b->write_hooks.check(b, m) : NULL;
    if (e) return e;
    if (rarely(b->write_hooks.append))
        e = b->write_hooks.append(b, m, count, wait, done, ctx, out);
    else
        e = store_append(b->store, m, count, wait, done, ctx, out);
    if (rarely(b->write_hooks.accepted) && !e) b->write_hooks.accepted(b, m, count);
    return e;
}

err_t write_gate_append_followup(struct broker *b, const struct message *m, append_done *done,
                                 void *ctx, struct appended *out)
{
    store_use_reserve(b->store, true);
    err_t e = write_gate_append(b, m, 1, STORE_WAIT_DISK, done, ctx, out);
    store_use_reserve(b->store, false);
    return e;
}

err_t write_gate_append_own(struct broker *b, const struct message *m, enum store_wait wait,
                            append_done *done, void *ctx, struct appended *out)
{
    const char *refusal = write_gate_refusal(b);
    if (refusal) return err_new(ERR_NOT_AVAILABLE, "%s", refusal);
    err_t e = b->write_hooks.check ? b->write_hooks.check(b, m) : NULL;
    note_dedup_ids(b, m, 1);
    return e ? e : store_append(b->store, m, 1, wait, done, ctx, out);
}

err_t write_gate_append_state(struct broker *b, const struct message *m, append_done *done,
                              void *ctx, struct appended *out)
{
    store_use_reserve(b->store, true);
    err_t e = store_append(b->store, m, 1, true, done, ctx, out);
    store_use_reserve(b->store, false);
    return e;
}
