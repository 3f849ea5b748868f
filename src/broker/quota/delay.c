#include "broker/quota/delayed.h"

#include "base/memory_budget.h"
#include "broker/quota/meter.h"

#include <stdlib.h>

/* All delayed requests may take one of so many parts of the memory budget. */
enum { DELAYED_MAX_BYTES = 32 << 20, BUDGET_PARTS = 32 };

_Static_assert((int)QUOTA_DELAY_MAX_MS < (int)RPC_SILENCE_MS, "a delay would look like a failure");

static size_t size_of(const struct quota_resume *resume)
{
    return sizeof(struct delayed) + sizeof(struct call) + resume->kept_bytes;
}

static void count(const struct delayed *delayed, int step)
{
    int64_t bytes = step * (int64_t)size_of(&delayed->resume);
    feature_quota_usage(delayed->broker)->delayed_bytes += (size_t)bytes;
    memory_count(MEMORY_REQUESTS, bytes);
    if (delayed->tenant) delayed->tenant->rates->delayed_count += (size_t)step;
}

static void end_delay(struct waiter *waiter, enum wake_reason reason)
{
    struct delayed *delayed = LIST_OWNER(waiter, struct delayed, waiter);
    struct quota_resume resume = delayed->resume;
    list_remove(&waiter->in_conn);
    list_remove(&delayed->in_readers);
    count(delayed, -1);
    free(delayed);
    resume.run(resume.ctx, reason);
}

/* The second half of the memory is for tenants that have few requests waiting. */
static bool has_room(struct broker *b, struct quota_usage *tenant, size_t bytes)
{
    enum { FEW = 64 };
    size_t own_count = tenant ? meter_rates_of(b, tenant)->delayed_count : FEW;
    size_t max_bytes = memory_budget_cap(DELAYED_MAX_BYTES, BUDGET_PARTS);
    if (own_count >= FEW) max_bytes /= 2;
    return own_count < QUOTA_DELAYED_PER_TENANT_MAX &&
           feature_quota_usage(b)->delayed_bytes + bytes <= max_bytes;
}

struct delayed *delayed_start(struct broker *b, struct call *call,
                              const struct quota_resume *resume)
{
    if (b->stopping || call->oneway || call_is_abandoned(call)) return NULL;
    if (resume->until_ms <= tasks_mono_ms(b->tasks)) return NULL;
    struct tenant tenant = tenant_of_call(b, call);
    struct quota_usage *usage = usage_of_tenant(b, &tenant);
    if (!has_room(b, usage, size_of(resume))) return NULL;
    struct delayed *delayed = must_alloc(sizeof *delayed);
    *delayed = (struct delayed){
        .waiter = {.wake = end_delay, .principal = &call->principal},
        .resume = *resume,
        .broker = b,
        .tenant = usage,
    };
    list_node_init(&delayed->in_readers);
    count(delayed, 1);
    call->held = true;
    list_add(rpc_conn_waiting(call->conn), &delayed->waiter.in_conn);
    hold_park(&b->hold, &delayed->waiter, resume->until_ms);
    return delayed;
}

bool quota_delay(struct broker *b, struct call *call, const struct quota_resume *resume)
{
    return delayed_start(b, call, resume);
}
