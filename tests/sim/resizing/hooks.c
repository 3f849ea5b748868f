/* hooks.c: what the linker puts between the product's files (--wrap), with the planted bugs. */
#include "broker/barrier/cut_backlog.h"
#include "broker/drain/state.h"
#include "broker/handlers.h"
#include "broker/layout/layout.h"
#include "codec/route_layout.h"
#include "os/process.h"
#include "sim/resizing/model.h"

static struct model *model;
static enum bug planted;

__typeof__(process_id) __wrap_process_id;
__typeof__(cut_backlog_ask) __real_cut_backlog_ask, __wrap_cut_backlog_ask;
__typeof__(layout_check_send) __real_layout_check_send, __wrap_layout_check_send;
__typeof__(backlog_measure) __real_backlog_measure, __wrap_backlog_measure;
__typeof__(handle_broadcast_consumers) __real_handle_broadcast_consumers,
    __wrap_handle_broadcast_consumers;

void hooks_attach(struct model *m, enum bug bug)
{
    model = m;
    planted = bug;
}

/* Message ids contain it, which would make two runs of a seed differ. */
int64_t __wrap_process_id(void)
{
    return 1;
}

#define AIM_FAULTS_AT(handler)                                                                     \
    __typeof__(handler) __real_##handler, __wrap_##handler;                                        \
    void __wrap_##handler(struct broker *b, struct call *call)                                     \
    {                                                                                              \
        faults_aim_at_move(model);                                                                 \
        __real_##handler(b, call);                                                                 \
    }

AIM_FAULTS_AT(handle_move_messages)
AIM_FAULTS_AT(handle_mqtt_copy)
AIM_FAULTS_AT(handle_mqtt_hand_over)

/* --- planted bugs --- */

void __wrap_cut_backlog_ask(struct broker *b, struct slice broker_name,
                            const struct cut_question *question)
{
    if (planted == BUG_BARRIER_IS_LOCAL) broker_name = slice_text(b->cfg->broker.name);
    __real_cut_backlog_ask(b, broker_name, question);
}

err_t __wrap_layout_check_send(struct broker *b, struct slice topic, int32_t queue_id,
                               int64_t version)
{
    if (planted == BUG_OLD_LAYOUT_ACCEPTED) version = LAYOUT_UNKEYED;
    return __real_layout_check_send(b, topic, queue_id, version);
}

enum walk_result __wrap_backlog_measure(struct walk *walk)
{
    return planted == BUG_DRAIN_IGNORES_LAG ? WALK_DONE : __real_backlog_measure(walk);
}

void __wrap_handle_broadcast_consumers(struct broker *b, struct call *call)
{
    if (planted == BUG_BROADCASTERS_HIDDEN)
        call_fail(call, err_new(ERR_NOT_SUPPORTED, "planted"));
    else
        __real_handle_broadcast_consumers(b, call);
}
