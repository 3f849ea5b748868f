#include "broker/quota/table_shares.h"

#include "base/client_share.h"
#include "broker/quota/holdings.h"
#include "broker/quota/tenant.h"

#include <stdlib.h>

enum {
    /* So much of a connection's heartbeats is never refused. The share of connections bounds it. */
    ORDINARY_CLIENT_BYTES = 4 << 10,
    GUEST_BYTES = 512,
};

/* What one connection has announced. */
struct client_claim {
    struct pool_claim memory, heartbeats;
    struct pool_claim *guests;
    size_t guest_count;
};

struct slice table_shares_find_user(const struct broker *b, const struct call *call)
{
    if (!b->guard) return SLICE("");
    struct tenant tenant = tenant_of_call(b, call);
    return tenant.is_super ? SLICE("") : tenant.user;
}

struct slice table_shares_find_payer(const struct broker *b, enum created_type type,
                                     struct slice name)
{
    struct slice creator = creators_find(b, type, name);
    return creator.n ? creator : name;
}

static struct client_claim *get_client_claim(struct table_shares *shares, uint64_t connection_id)
{
    struct slice key = slice_of(&connection_id, sizeof connection_id);
    struct client_claim *claim = map_get(&shares->clients, key);
    if (!claim) map_put(&shares->clients, key, claim = must_zero(sizeof *claim));
    return claim;
}

static void release_guests(struct client_claim *claim)
{
    while (claim->guest_count) {
        pool_claim_release(&claim->guests[--claim->guest_count]);
    }
    free(claim->guests);
}

static void free_client_claim(void *value)
{
    struct client_claim *claim = value;
    if (!claim) return;
    pool_claim_release(&claim->memory);
    pool_claim_release(&claim->heartbeats);
    release_guests(claim);
    free(claim);
}

void table_shares_forget_client(struct table_shares *shares, uint64_t connection_id)
{
    free_client_claim(map_remove(&shares->clients, slice_of(&connection_id, sizeof connection_id)));
}

void table_shares_done(struct table_shares *shares)
{
    map_done_with(&shares->clients, free_client_claim);
    pool_done(&shares->memory);
    pool_done(&shares->light_queues);
    pool_done(&shares->heartbeats);
    pool_done(&shares->guests);
}

/* --- heartbeats --- */

static size_t heartbeat_bytes(struct broker *b, const struct call *call)
{
    const struct client *client = members_client_of(&b->members, rpc_conn_id(call->conn));
    return client ? client->counted_bytes : 0;
}

void table_shares_count_client(struct broker *b, const struct call *call)
{
    struct slice user = table_shares_find_user(b, call);
    if (!user.n || !rpc_conn_open(call->conn)) return;
    struct table_shares *shares = holdings_table_shares(b);
    struct client_claim *claim = get_client_claim(shares, rpc_conn_id(call->conn));
    int64_t bytes = (int64_t)heartbeat_bytes(b, call);
    pool_claim_set(&claim->memory, &shares->memory, user, bytes);
    pool_claim_set(&claim->heartbeats, &shares->heartbeats, user, bytes);
}

err_t table_shares_check_client(struct broker *b, const struct call *call, size_t more_bytes)
{
    struct slice user = more_bytes ? table_shares_find_user(b, call) : SLICE("");
    if (!user.n || heartbeat_bytes(b, call) + more_bytes <= ORDINARY_CLIENT_BYTES) return NULL;
    const struct table_shares *shares = holdings_table_shares(b);
    table_shares_count_client(b, call);
    if (client_share_is_small(pool_held(&shares->heartbeats, user) + (int64_t)more_bytes) ||
        client_share_admits(&shares->memory, user, more_bytes))
        return NULL;
    return memory_refuse(MEMORY_TABLES,
                         "groups or subscriptions beyond their user's share are refused");
}

/* --- consumers of proxies --- */

/* The subscription is left out: a proxy reports at most 1 MiB of them. */
static size_t guest_bytes(const struct guest_row *row)
{
    return GUEST_BYTES + 2 * (row->client_id.n + row->group.n + row->language.n);
}

/* Groups that do not exist have one share together. */
static struct slice find_guest_payer(const struct broker *b, const struct guest_row *row)
{
    if (!groups_find(b->groups, row->group)) return SLICE("?");
    return table_shares_find_payer(b, CREATED_GROUP, row->group);
}

static bool is_known_guest(const struct broker *b, const struct guest_row *row)
{
    const struct guest *guest = guests_find(&b->guests, row->group, row->client_id);
    return guest && guest_bytes(&guest->row) >= guest_bytes(row);
}

static void count_guest(struct broker *b, struct client_claim *claim, const struct guest_row *row)
{
    pool_claim_set(&claim->guests[claim->guest_count++], &holdings_table_shares(b)->guests,
                   find_guest_payer(b, row), (int64_t)guest_bytes(row));
}

void table_shares_admit_guests(struct broker *b, const struct call *call, struct guest_list *list)
{
    if (!b->cfg->security.authentication || !rpc_conn_open(call->conn)) return;
    struct table_shares *shares = holdings_table_shares(b);
    struct client_claim *claim = get_client_claim(shares, rpc_conn_id(call->conn));
    struct guest_row *rows = list->rows.items;
    release_guests(claim);
    claim->guests = must_zero((list->rows.count + 1) * sizeof *claim->guests);
    for (size_t i = 0; i < list->rows.count; i++) {
        if (is_known_guest(b, &rows[i])) count_guest(b, claim, &rows[i]);
    }
    size_t kept = 0, added_bytes = 0; /* The budget counts these until the list has been judged. */
    for (size_t i = 0; i < list->rows.count; i++) {
        if (!is_known_guest(b, &rows[i])) {
            size_t bytes = guest_bytes(&rows[i]);
            if (!client_share_admits(&shares->guests, find_guest_payer(b, &rows[i]), bytes))
                continue;
            count_guest(b, claim, &rows[i]);
            memory_recount(MEMORY_TABLES, &added_bytes, added_bytes + bytes);
        }
        rows[kept++] = rows[i];
    }
    memory_recount(MEMORY_TABLES, &added_bytes, 0);
    if (kept < list->rows.count)
        memory_note_refusal(MEMORY_TABLES, "gRPC consumers beyond their share are not listed");
    list->rows.count = kept;
}
