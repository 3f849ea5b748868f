/* delay.h: requests that wait because of a rate quota. Thread: broker loop. */
#ifndef SKYLARK_BROKER_QUOTA_DELAY_H
#define SKYLARK_BROKER_QUOTA_DELAY_H

#include "broker/hold/hold.h"

struct broker;
struct call;

enum {
    /* A proxy suspects a failover after RPC_SILENCE_MS. */
    QUOTA_DELAY_MAX_MS = 500,
    /* Further requests of a tenant are answered at once. */
    QUOTA_DELAYED_PER_TENANT_MAX = 4096,
};

struct quota_resume {
    /* Runs once, and not inside the function that takes it. WAKE_DROPPED: the connection has
     * closed, or the broker ends. WAKE_ARRIVED: it is a reader's turn. */
    void (*run)(void *ctx, enum wake_reason reason);
    void *ctx;
    size_t kept_bytes; /* The memory behind `ctx`, unless its owner counts it. */
    int64_t until_ms;  /* Monotonic. */
};

/* Returns false, and does not run `resume`, if its time has come or there is no room to wait. */
bool quota_delay(struct broker *b, struct call *call, const struct quota_resume *resume);

#endif
