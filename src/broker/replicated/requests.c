/* Keeps a request from being acknowledged before its effect would survive a failover (RP3), and
 * from reading the state topic (RP9). */
#include "broker/replicated/state_log.h"

#include "broker/write_gate.h"
#include "codec/remoting/request_facts.h"
#include "codec/stored/record.h"
#include "codec/remoting/requests.h"
#include "meta/names.h"

#include <stdlib.h>

err_t replicated_check_request(const struct broker *b, int32_t code)
{
    const char *why = replicated_is_on(b) ? write_gate_refusal(b) : NULL;
    if (!why || request_facts(code)->effect != EFFECT_REPLICATES) return NULL;
    if (code == REQUEST_LOCK_BATCH_MQ && b->state_log->confirmed_lock_changes == b->locks.changes)
        return NULL; /* Its handler then only repeats recent grants. */
    return err_new(ERR_NOT_AVAILABLE, "%s", why);
}

err_t replicated_append_outcome(const struct broker *b, err_t e)
{
    if (err_code(e) != ERR_FLUSH_DISK_TIMEOUT) return e;
    err_free(e);
    if (!replicated_is_on(b)) return NULL;
    return err_new(ERR_NOT_AVAILABLE, "the in-sync replicas did not confirm the request in time, "
                                      "so it may or may not take effect; retry");
}

/* A message body can look like a record whose length reaches over the records after it. Those start
 * with a magic number and state their own offset, unless `record` ends before that field. */
static bool covers_other_record(struct slice record, int64_t log_offset)
{
    enum { MAGIC_AT = 4, MAGIC_END = 8, LOG_OFFSET_END = 36 };
    for (size_t at = 1; at + MAGIC_END <= record.n; at++) {
        const uint8_t *first = memchr(record.p + at + MAGIC_AT, (int)(RECORD_MAGIC_V1 >> 24),
                                      record.n - at - MAGIC_END + 1);
        if (!first) break;
        at = (size_t)(first - record.p) - MAGIC_AT;
        uint32_t magic = record_magic(record.p + at);
        if (magic != RECORD_MAGIC_V1 && magic != RECORD_MAGIC_V2) continue;
        if (at + LOG_OFFSET_END > record.n) return true;
        if (record_log_offset(record.p + at) == log_offset + (int64_t)at) return true;
    }
    return false;
}

err_t replicated_client_record_at(const struct broker *b, int64_t log_offset, struct pinned *out)
{
    struct pinned record;
    struct message m;
    err_t e = store_record_at(b->store, log_offset, &record);
    if (e) return e;
    if (record_read(record.bytes, &m) == RECORD_WHOLE && !topic_name_is_private(m.topic) &&
        !covers_other_record(record.bytes, log_offset)) {
        *out = record;
        return NULL;
    }
    pin_release(&record);
    return err_new(ERR_NOT_FOUND, "no message starts at commit log offset %lld",
                   (long long)log_offset);
}

/* --- replies with a body --- */

struct held_reply {
    struct saver_waiter waiter;
    struct call *call;
    struct buf body;
};

static void send_reply(struct saver_waiter *waiter, err_t e)
{
    struct held_reply *reply = LIST_OWNER(waiter, struct held_reply, waiter);
    if (e) {
        call_fail(reply->call, e);
    } else {
        call_reply(reply->call, RESPONSE_SUCCESS, NULL, NULL, NULL, buf_slice(&reply->body));
    }
    buf_done(&reply->body);
    free(reply);
}

void replicated_reply_bean(struct broker *b, struct call *call, const struct bean *bean,
                           const void *value)
{
    struct held_reply *reply = must_zero(sizeof *reply);
    reply->waiter.done = send_reply;
    reply->call = call;
    bean_encode(bean, value, JSON_RAW, &reply->body);
    replicated_wait(b, &reply->waiter);
}

/* --- a planned switch --- */

struct saving {
    struct saver_waiter waiter;
    struct state_log *log;
    void (*done)(void *ctx);
    void *ctx;
};

static void end_saving(struct saver_waiter *waiter, err_t e)
{
    struct saving *saving = LIST_OWNER(waiter, struct saving, waiter);
    struct saving copy = *saving;
    free(saving);
    err_drop(e, "the next leader starts from the state that was confirmed");
    if (copy.log->is_running) copy.done(copy.ctx);
}

void replicated_save(struct broker *b, void (*done)(void *ctx), void *ctx)
{
    struct state_log *log = b->state_log;
    struct saving *saving = must_alloc(sizeof *saving);
    *saving = (struct saving){{.done = end_saving}, log, done, ctx};
    list_add(&log->waiters, &saving->waiter.node);
    state_log_wake(log);
}
