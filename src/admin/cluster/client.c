/* Who is connected: client list. */
#include "admin/group/group.h"
#include "admin/summary/listing.h"

static const struct column columns[] = {
    {"kind", CELL_TEXT}, {"group", CELL_TEXT}, {"clientId", CELL_TEXT}, {"clientAddr", CELL_TEXT}, {"language", CELL_TEXT},
    {"version", CELL_TEXT},
};

struct clients {
    struct replies producers;
    struct listings consumers;
};

/* One that is connected to several brokers is one row. The table is sorted. */
static void drop_repetitions(struct table *t)
{
    size_t kept = 0;
    for (size_t row = 0; row < table_rows(t); row++) {
        const struct cell *c = &t->cells.items[row * t->width], *last = kept ? &t->cells.items[(kept - 1) * t->width] : NULL;
        if (last && slice_eq(c[0].text, last[0].text) && slice_eq(c[1].text, last[1].text) && slice_eq(c[2].text, last[2].text)) continue;
        memmove(&t->cells.items[kept++ * t->width], c, t->width * sizeof *c);
    }
    t->cells.count = kept * t->width;
}

static void put_client(struct job *j, struct table *t, struct slice kind, struct slice group, const struct connection_row *c)
{
    row_text(t, kind);
    row_text(t, group);
    row_text(t, c->client_id);
    row_text(t, c->address);
    row_text(t, c->language);
    row_text(t, client_version_text(j, c->version));
}

static void put_producers(struct job *j, struct table *t, const struct reply *r)
{
    struct producer_table all;
    if (!job_read(j, r, &producer_table_bean, &all)) return;
    for (size_t g = 0; g < all.groups.count; g++) {
        if (param_has(j->params, "no-internal") && slice_eq(all.groups.items[g].group, SLICE("CLIENT_INNER_PRODUCER"))) continue;
        for (size_t k = 0; k < all.groups.items[g].producers.count; k++) {
            const struct producer_row *p = &all.groups.items[g].producers.items[k];
            struct connection_row c = {.client_id = p->client_id, .address = p->address, .language = p->language, .version = p->version};
            put_client(j, t, SLICE("producer"), all.groups.items[g].group, &c);
        }
    }
}

static void put_clients(struct job *j)
{
    const struct clients *clients = j->state;
    struct table *t = OUTCOME_TABLE(&j->outcome, "clients", columns);
    for (size_t i = 0; i < clients->producers.list.count; i++) put_producers(j, t, clients->producers.list.items[i]);
    listings_note_failures(j, &clients->consumers);
    for (size_t i = 0; i < clients->consumers.list.count; i++) {
        const struct listing *listing = &clients->consumers.list.items[i];
        const struct consumer_summary *rows = listing->consumers.rows.items;
        for (size_t k = 0; k < listing->consumers.rows.count; k++)
            put_client(j, t, SLICE("consumer"), rows[k].group, &rows[k].connection);
        listing_note_hidden(j, listing, listing->consumers.hidden, "consumers, which are left out");
    }
    table_sort(t, 3);
    drop_repetitions(t);
}

static void end_list(struct job *j)
{
    const struct clients *clients = j->state;
    bool well = false;
    for (size_t i = 0; i < clients->producers.list.count; i++) well |= !clients->producers.list.items[i]->code;
    if (well) job_end(j);
    else listings_end(j, &clients->consumers);
}

static void on_consumers(struct job *j) { job_compute(j, put_clients, end_list); }

static void on_producers(struct job *j)
{
    struct clients *clients = j->state = job_take(j, sizeof *clients);
    clients->producers = j->replies;
    listings_of_consumers(j, &clients->consumers, on_consumers);
}

static void ask_clients(struct job *j)
{
    struct request producers = {.code = REQUEST_GET_ALL_PRODUCER_INFO, VISIBLE_ROWS_ONLY, .timeout_ms = job_probe_timeout_ms(j)};
    job_ask_all(j, &producers, on_producers);
}

static void list_clients(struct job *j) { job_brokers(j, ask_clients); }

static const struct param params[] = {{"cluster", NULL, PARAM_VALUE, "CLUSTER",
    "Only this cluster."},
    {"no-internal", NULL, PARAM_SWITCH, NULL, "Leave out the producer that each Java client has for its own use."}, {.name = NULL}};

const struct command client_commands[] = {
    {.name = "client list", .params = params, .start = list_clients, .timeout_ms = 10000,
     .summary = "List connected producers and consumers.",
     .result = "clients:[kind group clientId clientAddr language version]!",
     .routes = API_ROUTES(
         {"GET", "/clients", "listClients", API_PARAMS(API_CLUSTER, {"noInternal", API_BOOLEAN}), .list = "clients"})},
    {.name = NULL},
};
