#include "broker/quota/holdings.h"

#include "auth/guard.h"
#include "auth/rules/rules.h"
#include "broker/feature_table.h"
#include "broker/handlers.h"
#include "broker/quota/limits.h"
#include "broker/quota/queue_shares.h"
#include "broker/quota/rates.h"
#include "broker/quota/table_shares.h"
#include "broker/quota/usage.h"
#include "codec/remoting/quota_refusal.h"
#include "codec/remoting/request_facts.h"
#include "rpc/connection_shares.h"

#include <assert.h>
#include <stdlib.h>

enum { REPORT_LIFETIME_MS = 15000, REPORTED_MAX = 10000000 };

/* One user on one connection. A console sends its reports and its users' requests on the same
 * connection, so the larger of what is reported and what is seen counts. */
struct holder {
    struct holder *next; /* Of the same connection. */
    struct quota_usage *usage;
    int64_t connections;
    int64_t seen_waits, reported_waits;
    int64_t reported_ms;
    struct list_node report_node;
};

struct holdings {
    struct map holders;  /* connection id -> its most recently used struct holder */
    struct list reports; /* Holders, by reported_ms. */
    struct connection_shares connections;
    struct pool slots[WAIT_KINDS], memory, locks;
    struct table_shares tables;
};

/* --- holders --- */

static struct holder *find_holder(struct holdings *all, uint64_t connection_id, struct slice user)
{
    struct slice key = slice_of(&connection_id, sizeof connection_id);
    struct holder *first = map_get(&all->holders, key), *holder = first, *previous = NULL;
    for (; holder && !slice_eq(holder->usage->name, user); holder = holder->next) {
        previous = holder;
    }
    if (!holder || !previous) return holder;
    previous->next = holder->next;
    holder->next = first;
    map_put(&all->holders, key, holder);
    return holder;
}

static struct holder *add_holder(struct holdings *all, uint64_t connection_id,
                                 struct quota_usage *usage)
{
    struct holder *holder = must_zero(sizeof *holder);
    holder->usage = usage;
    usage->held[HELD_REFERENCES]++;
    list_node_init(&holder->report_node);
    holder->next = map_put(&all->holders, slice_of(&connection_id, sizeof connection_id), holder);
    return holder;
}

static void set_connections(struct holder *holder, int64_t count)
{
    holder->usage->held[HELD_CONNECTIONS] += count - holder->connections;
    holder->connections = count;
}

static int64_t unseen_waits(const struct holder *holder)
{
    int64_t count = holder->reported_waits - holder->seen_waits;
    return count > 0 ? count : 0;
}

/* Each seen wait is counted by its claim, which may outlive the holder. */
static void set_waits(struct holder *holder, int64_t seen, int64_t reported)
{
    holder->usage->held[HELD_WAITING] -= unseen_waits(holder);
    holder->seen_waits = seen;
    holder->reported_waits = reported;
    holder->usage->held[HELD_WAITING] += unseen_waits(holder);
}

static void clear_holder(struct holder *holder)
{
    set_connections(holder, 0);
    set_waits(holder, holder->seen_waits, 0);
    list_remove(&holder->report_node);
}

static void free_holders(void *first)
{
    for (struct holder *holder = first, *next; holder; holder = next) {
        next = holder->next;
        free(holder);
    }
}

/* --- quotas --- */

/* Returns 0 for no limit. */
static int64_t find_limit(const struct broker *b, const struct quota_usage *usage,
                          enum quota_limit limit)
{
    if (!quota_is_used(b, limit)) return 0;
    return quota_limits_of(b, QUOTA_USER, usage->name, !usage->is_super).of[limit];
}

static err_t check_one_more(struct broker *b, struct quota_usage *usage, enum quota_limit limit,
                            int64_t held)
{
    int64_t most = find_limit(b, usage, limit);
    if (!most || held < most) return NULL;
    usage_note_refusal(b, usage, quota_limit_names[limit].option);
    return err_new(ERR_BUSY, QUOTA_REMARK_PREFIX " user %.*s has reached its quota: --%s %lld",
                   SLICE_ARG(usage->name), quota_limit_names[limit].option, (long long)most);
}

/* --- connections --- */

err_t holdings_check_connection(struct broker *b, struct quota_usage *usage)
{
    return check_one_more(b, usage, QUOTA_CONNECTIONS, usage->held[HELD_CONNECTIONS]);
}

/* A consumer that cannot send a message back sends it to its retry topic. */
static bool moves_messages(const struct call *call)
{
    switch (call->code) {
    case REQUEST_SEND_MESSAGE:
        return !slice_starts(frame_get(call->frame, SLICE("topic")), SLICE("%RETRY%"));
    case REQUEST_SEND_MESSAGE_V2:
    case REQUEST_SEND_BATCH_MESSAGE:
        return !slice_starts(frame_get(call->frame, SLICE("b")), SLICE("%RETRY%"));
    case REQUEST_PULL_MESSAGE:
    case REQUEST_LITE_PULL_MESSAGE:
    case REQUEST_POP_MESSAGE:
    case REQUEST_POP_LITE_MESSAGE: return true;
    default: return false;
    }
}

/* Servers sign as super users, and a follower's connection carries many clients. */
static bool admit_connection(struct holdings *all, struct call *call, const struct tenant *tenant)
{
    if (tenant->is_super || call->frame->flag & FRAME_FLAG_FORWARDED) return true;
    if (connection_shares_admit(&all->connections, rpc_conn_id(call->conn), tenant->user))
        return true;
    struct rpc_conn *conn = rpc_conn_ref(call->conn);
    call_fail(call, err_new(ERR_BUSY, "the connection is closed: " CONNECTION_SHARE_REFUSAL));
    rpc_conn_close(conn, CONNECTION_SHARE_REFUSAL);
    rpc_conn_unref(conn);
    return false;
}

/* Consumers pause after an error, but no reply makes a producer do so. Takes the call and `e`. */
static void refuse_call(struct broker *b, struct call *call, err_t e)
{
    if (request_facts(call->code)->effect == EFFECT_FETCHES ||
        call->code == REQUEST_POP_LITE_MESSAGE)
        call_fail(call, e);
    else
        quota_refuse_send(b, call, e, tasks_mono_ms(b->tasks) + QUOTA_DELAY_MAX_MS);
}

bool holdings_admit_call(struct broker *b, struct call *call)
{
    if (call->principal.kind == PRINCIPAL_DELEGATED || !rpc_conn_open(call->conn)) return true;
    struct holdings *all = feature_holdings(b);
    struct tenant tenant = tenant_of_call(b, call);
    if (tenant.kind != TENANT_USER) return true;
    struct holder *holder = find_holder(all, rpc_conn_id(call->conn), tenant.user);
    if (usually(holder && holder->connections)) return true;
    if (!admit_connection(all, call, &tenant)) return false;
    if (!moves_messages(call)) return true;
    struct quota_usage *usage = usage_of_tenant(b, &tenant);
    err_t e = holdings_check_connection(b, usage);
    if (e) {
        refuse_call(b, call, e);
        return false;
    }
    set_connections(holder ? holder : add_holder(all, rpc_conn_id(call->conn), usage), 1);
    return true;
}

/* --- waiting requests --- */

static err_t check_shares(struct holdings *all, struct slice user, struct wait_demand demand)
{
    if (pool_admits(&all->slots[demand.kind], user, 1, demand.free_slots) &&
        pool_admits_memory(&all->memory, user, MEMORY_REQUESTS, demand.bytes))
        return NULL;
    return err_new(ERR_BUSY,
                   QUOTA_REMARK_PREFIX
                   " user %.*s has reached its share of the requests that may wait",
                   SLICE_ARG(user));
}

static err_t count_wait(struct broker *b, const struct call *call, struct quota_usage *usage,
                        struct wait_claim *claim)
{
    struct holdings *all = feature_holdings(b);
    bool is_direct = call->principal.kind != PRINCIPAL_DELEGATED && rpc_conn_open(call->conn);
    uint64_t id = is_direct ? rpc_conn_id(call->conn) : 0;
    struct holder *holder = find_holder(all, id, usage->name);
    if (!holder || !unseen_waits(holder)) {
        err_t e = check_one_more(b, usage, QUOTA_WAITING, usage->held[HELD_WAITING]);
        if (e) return e;
    }
    if (is_direct && !holder) holder = add_holder(all, id, usage);
    if (holder) set_waits(holder, holder->seen_waits + 1, holder->reported_waits);
    usage->held[HELD_WAITING]++;
    claim->usage = usage;
    claim->connection_id = id;
    return NULL;
}

err_t holdings_begin_wait(struct broker *b, const struct call *call, struct wait_demand demand,
                          struct wait_claim *claim)
{
    if (!call->principal.user_id) return NULL;
    struct holdings *all = feature_holdings(b);
    struct tenant tenant = tenant_of_call(b, call);
    if (tenant.kind != TENANT_USER) return NULL;
    struct quota_usage *usage = usage_of_tenant(b, &tenant);
    err_t e = tenant.is_super ? NULL : check_shares(all, tenant.user, demand);
    if (e) usage_note_refusal(b, usage, "share");
    /* A proxy reports the receives that its notifications stand for. */
    bool is_reported =
        demand.kind == WAIT_NOTIFICATION && call->principal.kind == PRINCIPAL_DELEGATED;
    if (!e && !is_reported) e = count_wait(b, call, usage, claim);
    if (e || tenant.is_super) return e;
    pool_claim_set(&claim->slot, &all->slots[demand.kind], tenant.user, 1);
    pool_claim_set(&claim->memory, &all->memory, tenant.user, (int64_t)demand.bytes);
    return NULL;
}

void holdings_end_wait(struct broker *b, struct wait_claim *claim)
{
    pool_claim_release(&claim->slot);
    pool_claim_release(&claim->memory);
    if (!claim->usage) return;
    struct holder *holder =
        find_holder(feature_holdings(b), claim->connection_id, claim->usage->name);
    if (holder) set_waits(holder, holder->seen_waits - 1, holder->reported_waits);
    claim->usage->held[HELD_WAITING]--;
    *claim = (struct wait_claim){0};
}

/* --- REPORT_USER_LOAD --- */

/* Returns what the quota leaves beside `elsewhere`. */
static int32_t find_allowance(const struct broker *b, const struct quota_usage *usage,
                              enum quota_limit limit, int64_t elsewhere)
{
    int64_t most = find_limit(b, usage, limit);
    if (!most || most - elsewhere > INT32_MAX) return INT32_MAX;
    return most > elsewhere ? (int32_t)(most - elsewhere) : 0;
}

static void note_refusals(struct broker *b, struct quota_usage *usage, enum quota_limit limit,
                          int32_t count)
{
    if (!count) return;
    usage->refused += count - 1;
    usage_note_refusal(b, usage, quota_limit_names[limit].option);
}

static int32_t smaller(int32_t a, int32_t b)
{
    return a < b ? a : b;
}

/* The sender gives up what exceeds its allowance, so that is not counted against other senders. */
static struct user_load_reply_header apply_report(struct broker *b, struct holder *holder,
                                                  const struct user_load_header *report)
{
    struct quota_usage *usage = holder->usage;
    clear_holder(holder);
    struct user_load_reply_header allowed = {
        .connections = find_allowance(b, usage, QUOTA_CONNECTIONS, usage->held[HELD_CONNECTIONS]),
        .waiting =
            find_allowance(b, usage, QUOTA_WAITING, usage->held[HELD_WAITING] - holder->seen_waits),
    };
    set_connections(holder, smaller(report->connections, allowed.connections));
    set_waits(holder, holder->seen_waits, smaller(report->waiting, allowed.waiting));
    holder->reported_ms = tasks_mono_ms(b->tasks);
    list_add(&feature_holdings(b)->reports, &holder->report_node);
    note_refusals(b, usage, QUOTA_CONNECTIONS, report->refused_connections);
    note_refusals(b, usage, QUOTA_WAITING, report->refused_waiting);
    return allowed;
}

static err_t read_report(const struct call *call, struct user_load_header *out)
{
    if (call->frame->flag & FRAME_FLAG_FORWARDED || !rpc_conn_open(call->conn))
        return err_new(ERR_NOT_AVAILABLE, "REPORT_USER_LOAD needs a connection to the leader");
    err_t e = header_decode(&user_load_kind, call->frame, out);
    if (e) return e;
    const int32_t counts[] = {out->connections, out->waiting, out->refused_connections,
                              out->refused_waiting};
    for (size_t i = 0; i < sizeof counts / sizeof *counts; i++) {
        if (counts[i] < 0 || counts[i] > REPORTED_MAX)
            return err_new(ERR_INVALID, "each count must be from 0 to %d", REPORTED_MAX);
    }
    return NULL;
}

/* The guard admits any request while it only reports. */
static bool may_report(const struct broker *b, const struct call *call, const struct tenant *tenant)
{
    if (tenant->kind != TENANT_USER) return false;
    return guard_is_super(b->guard, &call->principal) ||
           slice_eq(guard_user_name(b->guard, &call->principal), tenant->user);
}

void handle_report_user_load(struct broker *b, struct call *call)
{
    struct user_load_header report = {0};
    err_t e = read_report(call, &report);
    if (e) {
        call_fail(call, e);
        return;
    }
    struct user_load_reply_header allowed = {.connections = INT32_MAX, .waiting = INT32_MAX};
    struct tenant tenant = tenant_of_names(b, rule_subject(call->frame), SLICE(""));
    if (may_report(b, call, &tenant)) {
        struct holdings *all = feature_holdings(b);
        struct quota_usage *usage = usage_of_tenant(b, &tenant);
        struct holder *holder = find_holder(all, rpc_conn_id(call->conn), tenant.user);
        if (!holder) holder = add_holder(all, rpc_conn_id(call->conn), usage);
        allowed = apply_report(b, holder, &report);
    }
    call_reply(call, RESPONSE_SUCCESS, NULL, &user_load_reply_kind, &allowed, (struct slice){0});
}

/* --- the feature --- */

struct pool *holdings_lock_pool(struct broker *b)
{
    return &feature_holdings(b)->locks;
}

struct table_shares *holdings_table_shares(struct broker *b)
{
    return &feature_holdings(b)->tables;
}

static void expire_reports(struct broker *b)
{
    LIST_EACH(&feature_holdings(b)->reports, node) {
        struct holder *holder = LIST_OWNER(node, struct holder, report_node);
        if (tasks_mono_ms(b->tasks) - holder->reported_ms < REPORT_LIFETIME_MS) return;
        clear_holder(holder);
    }
}

static void on_tick(struct broker *b)
{
    expire_reports(b);
    queue_shares_sweep(b);
}

static void forget_connection(struct broker *b, struct rpc_conn *conn)
{
    struct holdings *all = feature_holdings(b);
    uint64_t id = rpc_conn_id(conn);
    struct holder *first = map_remove(&all->holders, slice_of(&id, sizeof id));
    for (struct holder *holder = first; holder; holder = holder->next) {
        clear_holder(holder);
        holder->usage->held[HELD_REFERENCES]--;
    }
    free_holders(first);
    connection_shares_forget(&all->connections, id);
    table_shares_forget_client(&all->tables, id);
}

static err_t open_holdings(struct broker *b)
{
    list_init(&feature_holdings(b)->reports);
    return NULL;
}

static err_t close_holdings(struct broker *b, bool offsets_saved)
{
    struct holdings *all = feature_holdings(b);
    (void)offsets_saved;
    map_done_with(&all->holders, free_holders);
    connection_shares_done(&all->connections);
    for (enum wait_kind kind = 0; kind < WAIT_KINDS; kind++) {
        pool_done(&all->slots[kind]);
    }
    pool_done(&all->memory);
    pool_done(&all->locks);
    queue_shares_done(&all->tables);
    table_shares_done(&all->tables);
    return NULL;
}

static void recount_holders(struct broker *b)
{
    const struct map *holders = &feature_holdings(b)->holders;
    const struct map_entry *entry;
    for (size_t at = 0; holders->count && (entry = map_next(holders, &at));) {
        for (const struct holder *holder = entry->value; holder; holder = holder->next) {
            assert(holder->connections >= 0 && holder->seen_waits >= 0);
            assert(!holder->reported_waits || list_linked(&holder->report_node));
            holder->usage->recounted[HELD_CONNECTIONS] += holder->connections;
            holder->usage->recounted[HELD_WAITING] += unseen_waits(holder);
            holder->usage->recounted[HELD_REFERENCES]++;
            b->features->checked_rows++;
        }
    }
}

const struct feature holdings_feature = {
    .state_bytes = sizeof(struct holdings),
    .open = open_holdings,
    .close = close_holdings,
    .tick = on_tick,
    .conn_closed = forget_connection,
    .check_invariants = recount_holders,
};
