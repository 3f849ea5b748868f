/* lists.c: one page of sessions or of retained messages. */
#include "broker/mqtt/inspect/inspect.h"

#include "base/utf8.h"
#include "broker/accounts/access.h"
#include "codec/bytes/base64.h"
#include "codec/mqtt/topic.h"

/* Fills the rows of a page, and returns the engine's position after it. */
typedef struct slice page_filler(struct inspection *in, const struct mqtt_query *query,
                                 struct mqtt_rows *out);

static struct slice absent_if_empty(struct slice text)
{
    return text.n ? text : (struct slice){0};
}

struct mqtt_session_row inspect_session_row(const struct mqtt_session_info *info,
                                            struct arena *arena)
{
    struct mqtt_session_row row = {.info = *info, .is_connected = info->conn != NULL};
    char address[ADDR_TEXT_MAX];
    row.info.user = absent_if_empty(info->user);
    if (info->expiry_s < 0) row.info.expiry_s = UINT32_MAX; /* The standard's value for "never". */
    if (!row.is_connected) {
        row.info.keep_alive_s = -1;
        return row;
    }
    row.address = arena_copy(arena, slice_text(addr_format(&info->remote, address)));
    row.protocol = info->protocol_level == 5   ? SLICE("5.0")
                   : info->protocol_level == 3 ? SLICE("3.1")
                                               : SLICE("3.1.1");
    return row;
}

static struct slice fill_sessions(struct inspection *in, const struct mqtt_query *query,
                                  struct mqtt_rows *out)
{
    struct mqtt_session_page page = {0};
    struct mqtt_session_row *rows = out->rows.items;
    mqtt_engine_list_sessions(in->engine, query, &in->arena, &page);
    for (size_t i = 0; i < page.count; i++)
        rows[out->rows.count++] = inspect_session_row(&page.items[i], &in->arena);
    return page.next;
}

/* The start of a payload may end inside a character. Returns p NULL if it is not text. */
static struct slice payload_as_text(const struct mqtt_retained_info *info)
{
    struct slice start = info->payload_start;
    size_t may_drop = (int64_t)start.n < info->payload_bytes ? UTF8_MAX_BYTES - 1 : 0;
    for (size_t dropped = 0; dropped <= may_drop && dropped < start.n; dropped++) {
        struct slice text = slice_of(start.p, start.n - dropped);
        if (utf8_is_valid(text)) return text;
    }
    return (struct slice){0};
}

static struct mqtt_retained_row retained_row(const struct mqtt_retained_info *info,
                                             struct arena *arena)
{
    struct mqtt_retained_row row = {.info = *info};
    struct buf base64 = BUF_EMPTY;
    row.info.client_id = absent_if_empty(info->client_id);
    row.info.payload_start = payload_as_text(info);
    if (row.info.payload_start.p) return row;
    base64_encode(BASE64_STANDARD, info->payload_start, &base64);
    row.payload_base64 = arena_copy(arena, buf_slice(&base64));
    buf_done(&base64);
    return row;
}

static bool may_read(const void *ctx, struct slice store_topic, struct slice topic)
{
    const struct inspection *in = ctx;
    struct need need = {.type = RESOURCE_TOPIC,
                        .name = store_topic,
                        .actions = ACTION_SUB | ACTION_GET,
                        .mqtt = &(struct mqtt_need){.topic = topic}};
    return access_allows(in->broker, in->call, &need);
}

static struct slice fill_retained(struct inspection *in, const struct mqtt_query *query,
                                  struct mqtt_rows *out)
{
    struct mqtt_retained_page page = {0};
    struct mqtt_retained_row *rows = out->rows.items;
    mqtt_engine_list_retained(in->engine, query, &in->arena, &page);
    for (size_t i = 0; i < page.count; i++)
        rows[out->rows.count++] = retained_row(&page.items[i], &in->arena);
    return page.next;
}

static err_t write_page(struct inspection *in, page_filler *fill, const struct bean *bean,
                        bool is_position_secret)
{
    const struct get_mqtt_state_header *h = &in->header;
    struct mqtt_query query = {.match = h->match,
                               .connected_only = h->connected_only,
                               .user = access_listed_user(in->broker, in->call),
                               .shows_retained = may_read,
                               .ctx = in};
    query.limit = header_has(h, get_mqtt_state, limit) ? h->limit : MQTT_PAGE_ROWS_MAX;
    if (query.limit < 1 || query.limit > MQTT_PAGE_ROWS_MAX)
        return err_new(ERR_INVALID, "the limit must be from 1 to %d", MQTT_PAGE_ROWS_MAX);
    const struct bean *row = bean->fields[0].more;
    /* One row always fits, because ids and topics are limited. */
    for (; query.limit; query.limit /= 4) {
        arena_done(&in->arena);
        in->arena = ARENA_EMPTY;
        err_t e = inspect_read_cursor(in, &query.cursor);
        if (e) return e;
        struct mqtt_rows page = {.rows.items = arena_take(&in->arena, query.limit * row->size)};
        page.next_cursor = inspect_cursor_of(in, fill(in, &query, &page), is_position_secret);
        buf_clear(&in->reply);
        bean_encode(bean, &page, JSON_RAW, &in->reply);
        if (in->reply.n <= INSPECT_REPLY_MAX_BYTES) break;
    }
    return NULL;
}

err_t inspect_sessions(struct inspection *in)
{
    return write_page(in, fill_sessions, &mqtt_session_rows_bean, false);
}

err_t inspect_retained(struct inspection *in)
{
    struct mqtt_filter filter = {0};
    if (in->header.match.n &&
        (mqtt_filter_parse(in->header.match, &filter).reason || filter.share.n))
        return err_new(ERR_INVALID, "the filter must be an MQTT topic filter without $share");
    return write_page(in, fill_retained, &mqtt_retained_rows_bean,
                      in->broker->cfg->security.authorization);
}
