/* A producer says how a transaction ended. Facts: docs/internals/protocol/remoting.md A11 */
#include "broker/accounts/access.h"
#include "broker/breaks/breaks.h"
#include "broker/dedup/dedup.h"
#include "broker/disk/tier_reads.h"
#include "broker/feature.h"
#include "broker/handlers.h"
#include "broker/intake/put.h"
#include "broker/quota/queue_shares.h"
#include "broker/replicated/replicated.h"
#include "broker/transaction/owner.h"
#include "broker/transaction/transaction.h"

#include "base/clamped.h"
#include "base/log.h"
#include "codec/stored/record.h"
#include "rpc/reply.h"

#include <stdlib.h>

/* An end that is being stored. */
struct ending {
    struct transactions *t;
    struct call *call;
    int64_t name;
    bool commits;
    struct appended at;
    int64_t first_store_ms;
    size_t topic_bytes;
    uint8_t topic[];
};

static void count_end(struct transactions *t, const struct ending *end)
{
    const struct slice topic = slice_of(end->topic, end->topic_bytes);
    metric_count(&t->broker->metrics, end->commits ? METRIC_COMMITS : METRIC_ROLLBACKS, 1, &topic);
    int64_t age_ms = clamped_minus(tasks_wall_ms(t->broker->tasks), end->first_store_ms);
    if (end->commits) metric_observe(&t->broker->metrics, METRIC_FINISH_LATENCY, age_ms / 1000, &topic);
}

static err_t not_found(void) { return err_new(ERR_REFUSED, "Find prepared transaction message failed"); }

static err_t find_record(struct broker *b, int64_t log_offset, struct pinned *record, struct message *m, struct half_facts *facts)
{
    err_t e = replicated_client_record_at(b, log_offset, record);
    if (!e && record_read(record->bytes, m) == RECORD_WHOLE && half_facts_read(m, facts)) return NULL;
    if (err_code(e) == ERR_NOT_IN_MEMORY) return e;
    if (e) err_drop(e, "the producer gets Apache RocketMQ's error text instead");
    else pin_release(record);
    return not_found();
}

static bool is_late(struct broker *b, const struct end_transaction_header *h,
                    const struct half *half, const struct half_facts *facts)
{
    int64_t age_ms = clamped_minus(tasks_wall_ms(b->tasks), half->first_store_ms);
    if (h->from_transaction_check) return false;
    return half_is_late(facts, age_ms, b->cfg->broker.transaction_timeout_ms);
}

static err_t check(const struct end_transaction_header *h, const struct message *m,
                   const struct half_facts *facts)
{
    if (!slice_eq(facts->group, h->producer_group)) return err_new(ERR_REFUSED, "The producer group wrong");
    if (m->queue_offset != h->tran_state_table_offset) return err_new(ERR_REFUSED, "The transaction state table offset wrong");
    if (m->log_offset != h->commit_log_offset) return err_new(ERR_REFUSED, "The commit log offset wrong");
    return NULL;
}

/* A failover can truncate a half message, and give its offsets to another one. */
static err_t check_key(const struct end_transaction_header *h, const struct half_facts *facts)
{
    struct slice key = facts->unique_key;
    bool can_tell = key.n && h->transaction_id.n;
    if (!can_tell || slice_eq(h->transaction_id, key) || slice_eq(h->msg_id, key)) return NULL;
    return err_new(ERR_REFUSED, "the half message at this offset belongs to another transaction; "
                                "this one's half message was lost in a failover");
}

static void on_stored(void *ctx, err_t e)
{
    struct ending *end = ctx;
    struct transactions *t = end->t;
    struct half *half = halves_find(&t->halves, end->name);
    transactions_release(t, half);
    if (e && err_code(e) != ERR_FLUSH_DISK_TIMEOUT) {   /* not stored: it stays open */
        call_fail(end->call, e);
    } else {
        e = replicated_append_outcome(t->broker, e);
        if (e) t->unconfirmed_end = store_log_max(t->broker->store);
        count_end(t, end);
        if (end->commits) transactions_ended(t, half, OUTCOME_COMMITTED);
        if (end->commits && !end->call->oneway) ops_flush(t);   /* answered is written down, also for the original after a kill */
        /* The op record of a rollback is what was just stored. */
        if (!end->commits) transactions_forget(t, half, OUTCOME_ROLLED_BACK);
        reply_outcome(end->call, e);
    }
    free(end);
}

static err_t commit(struct ending *end, const struct end_transaction_header *h, const struct message *m, const struct half_facts *facts)
{
    struct broker *b = end->t->broker;
    struct message out;
    const struct topic *topic = topics_find(b->topics, facts->topic);
    if (!topic) return err_new(ERR_TOPIC_NOT_FOUND, "topic[%.*s] not exist", SLICE_ARG(facts->topic));
    struct buf text = BUF_EMPTY;
    half_commit(m, facts, h->commit_log_offset, &text, &out);
    out.batch_topic = topic->batches;
    err_t e = intake_put(b, &out, on_stored, end, &end->at);
    buf_done(&text);
    return e;
}

/* Nobody waits for it: it is written down with others. */
static void roll_back_soon(struct transactions *t, struct call *call, struct half *half, const struct half_facts *facts)
{
    metric_count(&t->broker->metrics, METRIC_ROLLBACKS, 1, &facts->topic);
    transactions_ended(t, half, OUTCOME_ROLLED_BACK);
    call_reply_ok(call);
}

/* Takes the call unless the message is new to its topic. The earlier commit is durable, so this one need not wait for its op record. */
static bool skip_repeated_commit(struct transactions *t, struct call *call, const struct end_transaction_header *h, struct half *half,
                                 const struct message *m, const struct half_facts *facts)
{
    enum dedup_commit verdict = dedup_check_commit(t->broker, call, m, facts, h->from_transaction_check);
    if (verdict != DEDUP_COMMIT_REPEATED) return verdict == DEDUP_COMMIT_TAKEN;
    transactions_ended(t, half, OUTCOME_COMMITTED);
    ops_flush(t);
    call_reply_ok(call);
    return true;
}

static void end_it(struct transactions *t, struct call *call, const struct end_transaction_header *h, struct half *half, const struct message *m,
                   const struct half_facts *facts)
{
    bool commits = h->commit_or_rollback == SYS_FLAG_TRANSACTION_COMMIT;
    if (!commits && call->oneway) {
        queue_shares_roll_back(t->broker, m, facts->topic, facts->queue_id);
        roll_back_soon(t, call, half, facts);
        return;
    }
    if (commits && breaks_drop_leftover(t->broker, m, facts->topic, "transaction")) {
        transactions_ended(t, half, OUTCOME_ROLLED_BACK);
        call_fail(call, err_new(ERR_TOPIC_NOT_FOUND, "topic[%.*s] was deleted during the transaction, which is rolled back",
                                SLICE_ARG(facts->topic)));
        return;
    }
    if (commits && skip_repeated_commit(t, call, h, half, m, facts)) return;
    struct ending *end = must_zero(sizeof *end + facts->topic.n);
    end->first_store_ms = half->first_store_ms;
    end->topic_bytes = facts->topic.n;
    if (facts->topic.n) memcpy(end->topic, facts->topic.p, facts->topic.n);
    end->t = t;
    end->call = call;
    end->name = half->first_offset;
    end->commits = commits;
    half->busy = true;
    err_t e = commits ? commit(end, h, m, facts) : ops_write(t, half, on_stored, end);
    if (!e && !commits) queue_shares_roll_back(t->broker, m, facts->topic, facts->queue_id);
    if (!e) return;
    transactions_release(t, half);
    free(end);
    log_warn("transaction.not_ended group=\"%.*s\" key=\"%.*s\" why=\"%s\"", SLICE_ARG(facts->group), SLICE_ARG(facts->unique_key), err_text(e));
    call_fail(call, e);
}

static void refuse_end(struct transactions *t, struct call *call, err_t e)
{
    if (err_code(e) != ERR_NOT_IN_MEMORY) {
        call_fail(call, e);
        return;
    }
    err_free(e);
    if (tier_read_gives_up(t->broker)) call_fail(call, tier_read_error(t->broker));
    else transactions_fetch(t, call);
}

/* A producer that has reconnected has another address, so only a connected sender counts. */
static bool has_other_sender(struct broker *b, const struct call *call, const struct message *m, struct slice group)
{
    enum { VISITED_MAX = 64 };
    const struct member_group *producers = members_producers(&b->members, group);
    size_t visited = 0;
    if (!producers) return false;
    MEMBERS_EACH(producers, node) {
        const struct client *client = MEMBER_OF(node)->client;
        if (visited++ == VISITED_MAX) break;
        if (addr_eq(rpc_conn_remote(client->conn), &m->born_host)) return client->conn != call->conn;
    }
    return false;
}

static void note_rollback(struct transactions *t, const struct call *call, const struct message *m, const struct half_facts *facts)
{
    for (struct sent_check *sent = t->sent_checks; sent < t->sent_checks + SENT_CHECKS_MAX; sent++) {
        if (sent->first_offset != facts->first_offset || sent->conn_id != rpc_conn_id(call->conn)) continue;
        sent->rolled_back_ms = tasks_wall_ms(t->broker->tasks);
        sent->topic_hash = map_hash(facts->topic);
        sent->is_from_other = has_other_sender(t->broker, call, m, facts->group);
    }
}

static void note_late_commit(struct transactions *t, int64_t first_offset)
{
    for (struct sent_check *sent = t->sent_checks; sent < t->sent_checks + SENT_CHECKS_MAX; sent++)
        sent->got_late_commit |= sent->rolled_back_ms && sent->first_offset == first_offset;
}

/* Ends it, or waits until it is known how. A repeated end is told how it ended. */
static void end_when_known(struct transactions *t, struct call *call, const struct end_transaction_header *h, const struct message *m,
                           const struct half_facts *facts)
{
    struct half *half = halves_find(&t->halves, facts->first_offset);
    err_t e;
    if (m->queue_offset >= t->halves.next) {
        transactions_later(t, NULL, call);
    } else if ((e = access_check_record(t->broker, call, m, (struct slice){NULL, 0}, ACTION_PUB))) {
        refuse_end(t, call, e);
    } else if ((e = transaction_owner_require(t->broker, call, facts->owner))) {
        call_fail(call, e);
    } else if (half && half->busy) {
        transactions_later(t, half, call);
    } else if (!half && m->log_offset < store_log_min(t->broker->store) && outcomes_find(&t->outcomes, facts->first_offset) == OUTCOME_UNKNOWN) {
        call_fail(call, not_found());   /* Its committed copy may have expired. */
    } else if (!half) {
        bool commits = h->commit_or_rollback == SYS_FLAG_TRANSACTION_COMMIT;
        if (commits) note_late_commit(t, facts->first_offset);
        transactions_answer_ended(t, call, m, facts, commits);
    } else if (!half->sure) {
        transactions_look_up(t, half, m, facts, false);
        transactions_later(t, half, call);
    } else if (is_late(t->broker, h, half, facts)) {
        call_fail(call, err_new(ERR_ILLEGAL_OPERATION,
                                "the commit or rollback arrived after "
                                "CHECK_IMMUNITY_TIME_IN_SECONDS had passed; a transaction check "
                                "will ask the producer for the outcome"));
    } else {
        if (h->from_transaction_check && h->commit_or_rollback == SYS_FLAG_TRANSACTION_ROLLBACK) note_rollback(t, call, m, facts);
        end_it(t, call, h, half, m, facts);
    }
}

static bool has_outcome(const struct end_transaction_header *h)
{
    return h->commit_or_rollback == SYS_FLAG_TRANSACTION_COMMIT || h->commit_or_rollback == SYS_FLAG_TRANSACTION_ROLLBACK;
}

static void note_unknown(struct transactions *t, const struct call *call, int64_t log_offset)
{
    for (struct sent_check *sent = t->sent_checks; sent < t->sent_checks + SENT_CHECKS_MAX; sent++)
        sent->got_unknown |= sent->log_offset == log_offset && sent->conn_id == rpc_conn_id(call->conn);
}

void handle_end_transaction(struct broker *b, struct call *call)
{
    struct end_transaction_header h;
    struct pinned record;
    struct message m;
    struct half_facts facts;
    err_t e = header_decode(&end_transaction_kind, call->frame, &h);
    if (e) {
        call_fail(call, e);
    } else if (!has_outcome(&h)) {
        if (h.from_transaction_check) note_unknown(feature_transactions(b), call, h.commit_log_offset);
        call_drop(call);   /* it is asked later, or again; as with the original there is no answer */
    } else if (!feature_transactions(b)->ready) {
        transactions_later(feature_transactions(b), NULL, call);
    } else if ((e = find_record(b, h.commit_log_offset, &record, &m, &facts))) {
        refuse_end(feature_transactions(b), call, e);
    } else {
        e = check(&h, &m, &facts);
        if (!e && replicated_is_on(b)) e = check_key(&h, &facts);
        if (e) call_fail(call, e);
        else end_when_known(feature_transactions(b), call, &h, &m, &facts);
        pin_release(&record);
    }
}
