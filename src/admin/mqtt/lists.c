/* lists.c: `mqtt clients`, `mqtt sessions` and `mqtt retained`. */
#include "admin/mqtt/mqtt.h"

#include "codec/mqtt/topic.h"

enum { ROWS_DEFAULT = 100, LISTED_MAX_BYTES = 4 << 20 };

struct list_kind {
    const char *name; /* Of the table. */
    const char *view;
    const char *match_param;
    const struct bean *page, *row;
    size_t spare_columns;
    bool connected_only;
};

static const struct list_kind clients = {
    "clients", "sessions", "prefix", &mqtt_session_rows_bean, &mqtt_session_row_bean, 6, true};
static const struct list_kind sessions = {
    "sessions", "sessions", "prefix", &mqtt_session_rows_bean, &mqtt_session_row_bean, 6, false};
static const struct list_kind retained = {
    "retained", "retained", "filter", &mqtt_retained_rows_bean, &mqtt_retained_row_bean, 2, false};

/* A broker does bounded work for a request, so one page of the command may take several. */
struct paging {
    const struct list_kind *kind;
    struct get_mqtt_state_header header; /* Its limit is the number of rows still wanted. */
    struct table *table;
    size_t bytes;
    int64_t stop_ms; /* From then on, the rows so far are the page. */
};

static void take_page(struct job *j)
{
    struct paging *p = j->state;
    struct mqtt_rows page;
    if (!mqtt_read_reply(j, p->kind->page, &page)) return;
    for (size_t i = 0; i < page.rows.count && p->header.limit; i++, p->header.limit--)
        mqtt_add_row(p->table, p->kind->row, (char *)page.rows.items + i * p->kind->row->size);
    p->bytes += j->replies.list.items[0]->body.n;
    p->header.cursor = page.next_cursor;
    if (page.next_cursor.n && p->header.limit && p->bytes < LISTED_MAX_BYTES &&
        job_mono_ms(j) < p->stop_ms) {
        mqtt_ask_state(j, &p->header, take_page);
        return;
    }
    table_sort(p->table, 1);
    outcome_text(&j->outcome, SLICE("nextCursor"), page.next_cursor);
    job_end(j);
}

static void ask_first_page(struct job *j)
{
    struct paging *p = j->state;
    p->table = mqtt_add_table(j, p->kind->name, p->kind->row);
    p->table->spare_columns = p->kind->spare_columns;
    p->stop_ms = job_mono_ms(j) + job_probe_timeout_ms(j);
    mqtt_ask_state(j, &p->header, take_page);
}

static err_t check_filter(struct slice text)
{
    struct mqtt_filter filter = {0};
    struct mqtt_verdict verdict = mqtt_filter_parse(text, &filter);
    if (verdict.reason) return err_new(ERR_USAGE, "FILTER is not valid: %s", verdict.text);
    return filter.share.n ? err_new(ERR_USAGE, "FILTER must not start with $share/") : NULL;
}

static void list(struct job *j, const struct list_kind *kind)
{
    struct paging *p = j->state = job_take(j, sizeof *p);
    struct get_mqtt_state_header *h = &p->header;
    p->kind = kind;
    h->view = slice_text(kind->view);
    h->match = job_param(j, kind->match_param);
    h->cursor = job_param(j, "cursor");
    h->connected_only = kind->connected_only;
    header_set(h, get_mqtt_state, connected_only);
    header_set(h, get_mqtt_state, limit);
    err_t e = param_count(j->params, "limit", ROWS_DEFAULT, MQTT_PAGE_ROWS_MAX, &h->limit);
    if (!e && kind == &retained && h->match.n) e = check_filter(h->match);
    if (e)
        job_fail(j, e);
    else
        mqtt_find_broker(j, ask_first_page);
}

void mqtt_list_clients(struct job *j)
{
    list(j, &clients);
}

void mqtt_list_sessions(struct job *j)
{
    list(j, &sessions);
}

void mqtt_list_retained(struct job *j)
{
    list(j, &retained);
}
