#include "broker/classes/copies.h"

#include "broker/classes/classes.h"
#include "broker/intake/intake.h"
#include "broker/write_gate.h"
#include "codec/handle/pop_info.h"
#include "codec/stored/properties.h"
#include "meta/names.h"

#include <stdlib.h>

struct copy {
    append_done *done;
    void *ctx;
    struct appended appended;
};

void copies_put_properties(const struct broker *b, const struct copy_target *target,
                           struct slice properties, struct buf *out)
{
    struct slice name, value;
    while (properties_next(&properties, &name, &value)) {
        if (!slice_eq(name, CLASS_PROPERTY) && !slice_eq(name, SLICE("RETRY_TOPIC")) &&
            !slice_eq(name, SLICE("ORIGIN_GROUP")))
            properties_put(out, name, value);
    }
    properties_put(out, SLICE("ORIGIN_GROUP"), target->group);
    if (!target->is_for_pulls) return;
    properties_put(out, SLICE("RETRY_TOPIC"), target->origin);
    classes_mark_owner(b, target->reader, out);
}

static const struct topic *ensure_retry_topic(struct broker *b, const struct copy_target *target)
{
    struct buf name = BUF_EMPTY;
    if (target->is_for_pulls) {
        retry_topic_name(target->group, &name);
    } else {
        enum pop_kind kind = b->cfg->broker.pop_retry_v2 ? POP_RETRY_V2 : POP_RETRY_V1;
        pop_topic_name(kind, target->reader, target->origin, &name);
    }
    const struct topic *topic = topics_find(b->topics, buf_slice(&name));
    if (!topic) {
        topic = topics_ensure(b->topics, buf_slice(&name), 1, PERM_READ | PERM_WRITE, false, 0);
    }
    /* With an offset, the copies count as lag, and a consumer that restarts does not skip them. */
    if (topic && target->starts_reader &&
        offsets_query(b->offsets, buf_slice(&name), target->reader, 0) < 0)
        offsets_commit(b->offsets, SLICE("classes"), buf_slice(&name), target->reader, 0, 0);
    buf_done(&name);
    return topic;
}

static void on_stored(void *ctx, err_t e)
{
    struct copy *copy = ctx;
    copy->done(copy->ctx, e);
    free(copy);
}

static err_t append(struct broker *b, const struct topic *topic, const struct message *m,
                    struct slice properties, struct copy waiter)
{
    if (!topic) return err_new(ERR_REFUSED, "the topic for the copy cannot be created");
    if (!topics_is_saved(b->topics, topic))
        return err_new(ERR_BUSY, "the topic for the copy is not saved yet");
    struct known_properties known;
    struct message again = {
        .topic = topic->config.name,
        .flag = m->flag,
        .sys_flag = m->sys_flag &
                    ~(SYS_FLAG_TRANSACTION_MASK | SYS_FLAG_INNER_BATCH | SYS_FLAG_NEED_UNWRAP),
        .born_ms = m->born_ms,
        .born_host = m->born_host,
        .reconsume_times = m->reconsume_times,
        .body = m->body,
        .body_crc = m->body_crc,
        .properties = properties,
    };
    known_properties_read(again.properties, &known);
    intake_keys(&known, &again);
    again.further_queues = (struct slice){NULL, 0}; /* it is in its light queues already */
    struct copy *copy = must_alloc(sizeof *copy);
    *copy = waiter;
    err_t e = write_gate_append(b, &again, 1, true, on_stored, copy, &copy->appended);
    if (e) free(copy);
    return e;
}

/* The dead letter has just the message's own properties, because there may be no room for more. */
err_t copies_store_dead_letter(struct broker *b, const struct copy_target *target,
                               const struct message *m, enum dead_letter_reason reason,
                               append_done *done, void *ctx)
{
    const struct topic *topic = intake_dead_letter_topic(b, target->group);
    err_t e = append(b, topic, m, m->properties, (struct copy){done, ctx});
    if (e) return e;
    struct slice key = properties_get(m->properties, SLICE("UNIQ_KEY"));
    intake_tell_dead_letter(b, target->group, target->origin, key, reason);
    return NULL;
}

err_t copies_store(struct broker *b, const struct copy_target *target, const struct message *m,
                   struct slice properties, append_done *done, void *ctx)
{
    err_t e = append(b, ensure_retry_topic(b, target), m, properties, (struct copy){done, ctx});
    if (err_code(e) != ERR_MESSAGE_ILLEGAL) return e;
    err_drop(e, "the dead letter is logged");
    return copies_store_dead_letter(b, target, m, DEAD_TOO_LARGE, done, ctx);
}
