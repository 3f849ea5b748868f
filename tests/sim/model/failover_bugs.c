/* failover_bugs.c: the planted bugs of the preset "failover". */
#include "etcd/etcd.h"
#include "failover/record.h"
#include "replication/sender.h"
#include "sim/model/model.h"

const struct replica_link *__real_sender_next(const struct sender *sender, size_t *at);
const struct replica_link *__wrap_sender_next(const struct sender *sender, size_t *at);
void __real_etcd_swap(struct etcd *etcd, struct slice key, struct slice expected,
                      struct slice value, etcd_done *done, void *ctx);
void __wrap_etcd_swap(struct etcd *etcd, struct slice key, struct slice expected,
                      struct slice value, etcd_done *done, void *ctx);
err_t __real_group_record_decode(struct slice text, struct group_record *out);
err_t __wrap_group_record_decode(struct slice text, struct group_record *out);

/* Every follower that has reported anything seems to have the whole log. */
const struct replica_link *__wrap_sender_next(const struct sender *sender, size_t *at)
{
    static struct replica_link false_link;
    const struct replica_link *link = __real_sender_next(sender, at);
    if (!bug_is_planted("confirm-alone") || !link || link->offset < 0) return link;
    false_link = *link;
    false_link.offset = INT64_MAX;
    return &false_link;
}

static bool shrinks_set(struct slice expected, struct slice value)
{
    struct group_record before, after;
    err_t e = __real_group_record_decode(expected, &before);
    if (!e) e = __real_group_record_decode(value, &after);
    bool shrinks = !e && before.epoch == after.epoch &&
                   group_in_sync_count(&after) < group_in_sync_count(&before);
    err_free(e);
    return shrinks;
}

static void ignore_result(void *ctx, err_t e, const struct etcd_result *result)
{
    (void)ctx;
    (void)result;
    err_free(e);
}

/* A swap that shrinks the set is sent, but seems to succeed at once. */
void __wrap_etcd_swap(struct etcd *etcd, struct slice key, struct slice expected,
                      struct slice value, etcd_done *done, void *ctx)
{
    bool lies = bug_is_planted("shrink-early") && expected.p && shrinks_set(expected, value);
    __real_etcd_swap(etcd, key, expected, value, lies ? ignore_result : done, ctx);
    if (lies) done(ctx, NULL, &(struct etcd_result){.value = value, .swapped = true});
}

/* Every replica finds itself in the in-sync set. */
err_t __wrap_group_record_decode(struct slice text, struct group_record *out)
{
    err_t e = __real_group_record_decode(text, out);
    const struct host *reader = bug_is_planted("elect-outside-set") ? host_running() : NULL;
    for (size_t i = 0; !e && reader && i < out->count; i++)
        if (!strcmp(out->members[i].address, reader->address)) out->members[i].in_sync = true;
    return e;
}
