/* What tools ask about transactions, and do to them. */
#include "broker/accounts/access.h"
#include "broker/feature.h"
#include "broker/handlers.h"
#include "broker/replicated/replicated.h"
#include "broker/transaction/selection.h"
#include "broker/transaction/transaction.h"
#include "rpc/reply.h"

#include "base/log.h"
#include "codec/body/body_transaction.h"
#include "codec/handle/message_id.h"
#include "codec/stored/record.h"
#include "store/try_read.h"

#include <stdlib.h>

enum { LIST_MAX = 64 };   /* in one answer: each costs a look at a record */

/* --- those that are open (90001; docs/internals/protocol/transactions.md) --- */

static bool is_wanted(const struct open_transactions_header *h, const struct half_facts *facts)
{
    return (!h->producer_group.n || slice_eq(h->producer_group, facts->group)) && (!h->topic.n || slice_eq(h->topic, facts->topic));
}

static void add_row(const struct half *half, const struct half_facts *facts, struct arena *arena, struct open_transactions *list)
{
    struct open_transaction *row = arena_list_add(arena, (void **)&list->rows.items, &list->rows.count, sizeof *row);
    if (!row) return;
    *row = (struct open_transaction){
        .born_ms = half->born_ms, .checks = half->checks, .log_offset = half->log_offset, .queue_offset = half->queue_offset,
        .queue_id = facts->queue_id, .group = arena_copy(arena, facts->group), .topic = arena_copy(arena, facts->topic),
        .key = arena_copy(arena, facts->unique_key),
    };
}

/* False: not in memory. */
static MUST_CHECK bool show(struct broker *b, const struct half *half, const struct open_transactions_header *h, struct arena *arena,
                            struct open_transactions *list)
{
    struct pinned record;
    struct message m;
    struct half_facts facts;
    if (!store_try_record_at(b->store, half->log_offset, &record)) return false;
    if (!record.bytes.n) return true;   /* gone or damaged: the next round says so */
    if (record_read(record.bytes, &m) == RECORD_WHOLE && half_facts_read(&m, &facts) && is_wanted(h, &facts)) add_row(half, &facts, arena, list);
    pin_release(&record);
    return true;
}

/* A request that names a topic needs no right on the cluster, but the count covers all topics. */
static struct principal viewer_of(const struct broker *b, const struct call *call, const struct open_transactions_header *h)
{
    struct principal viewer = call->principal;
    struct need cluster = {.type = RESOURCE_CLUSTER, .actions = ACTION_GET};
    struct need topic = {.type = RESOURCE_TOPIC, .name = h->topic, .actions = ACTION_GET};
    if (h->topic.n && !access_allows(b, call, &cluster) && access_allows(b, call, &topic)) viewer.list_scope = LIST_OWN;
    return viewer;
}

/* Returns false after a cold read. */
static MUST_CHECK bool list_open(struct broker *b, const struct call *call, const struct open_transactions_header *h,
                                 struct arena *arena, struct open_transactions *list)
{
    int32_t most = header_has(h, open_transactions, max_num) && h->max_num > 0 && h->max_num < LIST_MAX ? h->max_num : LIST_MAX;
    int32_t looked = 0;
    struct halves *halves = &feature_transactions(b)->halves;
    struct principal viewer = viewer_of(b, call, h);
    struct half_selection selection = half_selection_of(halves, h, b->guard, &viewer);
    const struct half *resumed = halves_find(halves, halves->next_listed);
    const struct list_node *end = &halves->open.head;
    const struct list_node *node = resumed && resumed->queue_offset <= h->from_offset ? &resumed->node : end->next;
    if (!h->from_offset || viewer.list_scope == LIST_WHOLE) list->open = half_selection_count_open(&selection, halves);
    list->omitted = selection.omitted;
    list->next_offset = -1;
    for (; node != end; node = node->next) {
        const struct half *half = LIST_OWNER(node, struct half, node);
        if (half->queue_offset > selection.last_queue_offset) break;
        if (half->queue_offset < h->from_offset || !half_selection_has(&selection, half)) continue;
        halves->next_listed = half->first_offset;
        list->next_offset = half->queue_offset;
        if (looked++ == most) break;
        if (!show(b, half, h, arena, list)) return false;
        list->next_offset = -1;
    }
    return true;
}

void handle_open_transactions(struct broker *b, struct call *call)
{
    struct open_transactions_header h;
    struct arena arena = ARENA_EMPTY;
    struct open_transactions list = {.open = 0};
    err_t e = header_decode(&open_transactions_kind, call->frame, &h);
    if (e) {
        call_fail(call, e);
        return;
    }
    if (!feature_transactions(b)->ready) {
        transactions_later(feature_transactions(b), NULL, call);
        return;
    }
    if (list_open(b, call, &h, &arena, &list)) reply_bean(call, NULL, NULL, &open_transactions_bean, &list);
    else disk_fetch_and_repeat(b, call);
    arena_done(&arena);
}

/* --- asking from the beginning (323) --- */

static err_t check_resumed(const struct message *m, const struct half *half)
{
    bool given_up = slice_eq(m->topic, GIVEN_UP_TOPIC);
    if (!given_up && !slice_eq(m->topic, HALF_TOPIC))
        return err_new(ERR_REFUSED, "the message is not a half message");
    if (!given_up && !half) return err_new(ERR_REFUSED, "the transaction has already ended");
    if (half && half->busy)
        return err_new(ERR_BUSY,
                       "a check, commit or rollback of the transaction is in progress; retry "
                       "later");
    return NULL;
}

struct resuming {
    struct transactions *t;
    struct call *call;
    int64_t name;           /* -1: it was given up */
    int64_t queue_offset;
    struct appended at;
};

static void on_resumed(void *ctx, err_t e)
{
    struct resuming *r = ctx;
    struct half *half = r->name >= 0 ? halves_find(&r->t->halves, r->name) : NULL;
    if (half) transactions_release(r->t, half);
    if (!e && r->name < 0) transactions_note_resumed(r->t, r->queue_offset);
    reply_outcome(r->call, e);
    free(r);
}

/* An open one is put back; one that was given up begins anew, and what it was put back for before does not count. */
static void resume(struct broker *b, struct call *call, const struct message *m, struct half *half)
{
    struct buf text = BUF_EMPTY;
    struct message out;
    struct resuming *r = must_zero(sizeof *r);
    r->t = feature_transactions(b);
    r->call = call;
    r->name = half ? half->first_offset : -1;
    r->queue_offset = m->queue_offset;
    half_put_back(m, r->name, 0, &text, &out);
    out.topic = HALF_TOPIC;
    out.queue_id = 0;
    if (half) half->busy = true;
    err_t e = transactions_put(r->t, &out, on_resumed, r, &r->at);
    if (e) on_resumed(r, e);
    buf_done(&text);
}

static void refuse_resume(struct broker *b, struct call *call, err_t e)
{
    if (err_code(e) != ERR_NOT_IN_MEMORY) {
        call_fail(call, e);
        return;
    }
    err_drop(e, "the request is repeated after the fetch");
    disk_fetch_and_repeat(b, call);
}

void handle_resume_check_half(struct broker *b, struct call *call)
{
    struct resume_check_half_header h;
    struct addr host;
    struct pinned record;
    struct message m;
    int64_t log_offset;
    err_t e = header_decode(&resume_check_half_kind, call->frame, &h);
    if (!e) e = offset_id_parse(h.msg_id, &host, &log_offset);
    if (!e && !feature_transactions(b)->ready) {
        transactions_later(feature_transactions(b), NULL, call);
        return;
    }
    if (!e) e = replicated_client_record_at(b, log_offset, &record);
    if (e) {
        refuse_resume(b, call, e);
        return;
    }
    struct half_facts facts;
    bool is_half = record_read(record.bytes, &m) == RECORD_WHOLE && half_facts_read(&m, &facts);
    struct half *half =
        is_half ? halves_find(&feature_transactions(b)->halves, facts.first_offset) : NULL;
    e = access_check_record(b, call, &m, (struct slice){NULL, 0}, ACTION_UPDATE);
    if (!e) e = check_resumed(&m, half);
    if (e) refuse_resume(b, call, e);
    else resume(b, call, &m, half);
    pin_release(&record);
}
