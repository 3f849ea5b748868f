/* page.c: the rows of one call. They have a fixed size, so that the records can be forgotten. */
#include "admin/message/browse/browse.h"

#include "admin/message/selector.h"
#include "base/utf8.h"
#include "filter/filter.h"

#include <assert.h>

enum { ID_BYTES = 128, TAGS_BYTES = 256, KEYS_BYTES = 512 };

struct page_row {
    struct rank rank;
    struct row_source source;
    struct slice broker_name;
    int32_t queue_id;
    int64_t store_ms, born_ms;
    int64_t body_bytes; /* -1: the body cannot be decompressed. */
    struct slice id, offset_id, tags, keys, preview;
    char texts[2 * ID_BYTES + TAGS_BYTES + KEYS_BYTES + BROWSE_PREVIEW_BYTES + 5];
};

struct rank rank_of(const struct browse *b, const struct message *m)
{
    if (b->scan.is_backward) return (struct rank){~m->store_ms, ~m->log_offset};
    return (struct rank){m->store_ms, m->log_offset};
}

bool rank_is_before(struct rank x, struct rank y)
{
    return x.time != y.time ? x.time < y.time : x.log_offset < y.log_offset;
}

err_t page_open(struct browse *b)
{
    return b->sql.p ? filter_compile(b->sql, &b->filter) : NULL;
}

void page_close(struct browse *b)
{
    filter_free(b->filter);
    b->filter = NULL;
}

bool page_matches(struct browse *b, const struct message *m)
{
    assert(!b->sql.p || b->filter);
    if (m->store_ms < b->from_ms || m->store_ms > b->to_ms) return false;
    if (!selector_has_tag(b->tags, m)) return false;
    if (b->filter && filter_evaluate(b->filter, m->properties) != FILTER_TRUE) return false;
    return !b->search.text.p || body_search_matches(&b->search, &b->opening, m);
}

bool page_has_room(const struct browse *b, struct rank rank)
{
    return b->row_count < (size_t)b->limit || rank_is_before(rank, b->rows[b->row_count - 1]->rank);
}

void page_init(struct job *j, struct browse *b)
{
    struct page_row *rows = job_take(j, (size_t)b->limit * sizeof *rows);
    b->rows = job_take(j, (size_t)b->limit * sizeof(struct page_row *));
    for (int32_t i = 0; i < b->limit; i++)
        b->rows[i] = &rows[i];
    opening_begin(&b->opening);
}

/* Returns the start of the body, or p NULL if that is not text. */
static struct slice preview_of(const struct found *f)
{
    struct slice text = utf8_cut(f->message.body, BROWSE_PREVIEW_BYTES);
    bool is_packed = f->message.sys_flag & (SYS_FLAG_COMPRESSED | SYS_FLAG_INNER_BATCH);
    if (is_packed || (!text.n && f->body_bytes)) return (struct slice){0};
    for (size_t i = 0; i < text.n; i++)
        if (text.p[i] < ' ' && text.p[i] != '\n' && text.p[i] != '\r' && text.p[i] != '\t')
            return (struct slice){0};
    if (!text.n) return SLICE("");
    return utf8_is_valid(text) ? text : (struct slice){0};
}

static struct slice place_text(char **room, struct slice text, size_t max_bytes)
{
    if (!text.p) return text;
    text = utf8_cut(text, max_bytes);
    return slice_of(slice_place(room, text), text.n);
}

static void fill_row(struct job *j, struct page_row *row, const struct found *f)
{
    const struct message *m = &f->message;
    struct slice key = message_property(m, "UNIQ_KEY");
    char *room = row->texts;
    row->broker_name = f->broker.name;
    row->queue_id = m->queue_id;
    row->store_ms = m->store_ms;
    row->born_ms = m->born_ms;
    row->body_bytes = m->sys_flag & SYS_FLAG_COMPRESSED ? -1 : f->body_bytes;
    row->offset_id = place_text(&room, found_offset_id(j, f), ID_BYTES);
    row->id = key.n && key.n <= ID_BYTES ? place_text(&room, key, ID_BYTES) : row->offset_id;
    row->tags = place_text(&room, message_property(m, "TAGS"), TAGS_BYTES);
    row->keys = place_text(&room, message_property(m, "KEYS"), KEYS_BYTES);
    row->preview = place_text(&room, preview_of(f), BROWSE_PREVIEW_BYTES);
}

struct row_source page_add(struct job *j, struct browse *b, const struct found *f, struct rank rank,
                           struct span *span)
{
    struct row_source dropped = {0};
    struct founds opened = {0};
    assert(page_has_room(b, rank));
    if (b->row_count == (size_t)b->limit) {
        dropped = b->rows[--b->row_count]->source;
        b->is_cut = true;
    }
    size_t at = b->row_count++;
    struct page_row *row = b->rows[at];
    for (; at && rank_is_before(rank, b->rows[at - 1]->rank); at--)
        b->rows[at] = b->rows[at - 1];
    b->rows[at] = row;
    row->rank = rank;
    row->source = (struct row_source){span, f->message.queue_offset};
    if (!f->wrong.p && !(f->message.sys_flag & SYS_FLAG_INNER_BATCH))
        message_unpack(j, &b->opening, f, &opened);
    struct found shown = opened.list.count ? *opened.list.items : *f;
    if (b->search.text.p) shown.message.body = slice_of(b->search.excerpt, b->search.excerpt_bytes);
    fill_row(j, row, &shown);
    return dropped;
}

static const struct column columns[] = {
    {"msgId", CELL_TEXT},         {"offsetId", CELL_TEXT},      {"brokerName", CELL_TEXT},
    {"queueId", CELL_NUMBER},     {"queueOffset", CELL_NUMBER}, {"storeTimestamp", CELL_TIME},
    {"bornTimestamp", CELL_TIME}, {"tags", CELL_TEXT},          {"keys", CELL_TEXT},
    {"bodySize", CELL_NUMBER},    {"preview", CELL_TEXT},
};

static void put_row(struct table *t, const struct page_row *row)
{
    row_text(t, row->id);
    row_text(t, row->offset_id);
    row_text(t, row->broker_name);
    row_number(t, row->queue_id);
    row_number(t, row->source.queue_offset);
    row_time(t, row->store_ms);
    row_time_if_known(t, row->born_ms);
    row_text(t, row->tags);
    row_text(t, row->keys);
    if (row->body_bytes >= 0) {
        row_number(t, row->body_bytes);
    } else {
        row_none(t);
    }
    row_text(t, row->preview);
}

void page_report(struct job *j, const struct browse *b, struct slice cursor,
                 struct slice older_cursor, bool has_more)
{
    struct table *t = OUTCOME_TABLE(&j->outcome, "messages", columns);
    for (size_t i = 0; i < b->row_count; i++)
        put_row(t, b->rows[i]);
    /* The counts of a search add up, so they leave out what the next call reads again. */
    outcome_number(&j->outcome, "scanned", b->search.text.p ? b->passed : b->scanned);
    if (b->search.text.p) {
        outcome_number(&j->outcome, "remaining", b->remaining);
        outcome_number(&j->outcome, "unreadable", b->search.unreadable);
    }
    outcome_flag(&j->outcome, "more", has_more);
    outcome_text(&j->outcome, SLICE("cursor"), cursor);
    outcome_text(&j->outcome, SLICE("olderCursor"), older_cursor);
}
