/* browse.c: answers BROWSE_MESSAGES (docs/internals/protocol/message-inspection.md). It reads
 * without a consumer group, so no offset, retry topic or consumption statistic changes. */
#include "broker/disk/disk.h"
#include "broker/disk/tier_reads.h"
#include "broker/handlers.h"
#include "codec/stored/excerpt.h"
#include "codec/stored/record.h"

#include <stdlib.h>

enum {
    RECORDS_MAX = 256,
    READS_MAX = 2048,          /* Gaps in a compacted queue cost reads that find nothing. */
    REPLY_BYTES = 1 << 20,     /* The record that exceeds it is the last of a reply. */
    TOUCHED_BYTES = 8 << 20,   /* Of the records read, whatever is sent of them. */
    KEY_REPLY_BYTES = 4 << 20, /* Beyond it, the records found by key go without bodies. */
};

/* Nothing can be read from the start of a compressed body or a batch, so these go whole. */
static size_t body_limit(const struct message *m, int32_t body_bytes)
{
    bool is_packed = m->sys_flag & (SYS_FLAG_COMPRESSED | SYS_FLAG_INNER_BATCH);
    return is_packed ? m->body.n : (size_t)body_bytes;
}

/* --- a range of one queue --- */

struct walk {
    const struct browse_header *header;
    int64_t begin, end; /* The offsets that are still to be read. */
    int32_t records;
    size_t touched_bytes;
    struct buf excerpts;
};

static void take_record(struct walk *w, struct slice record)
{
    struct message m;
    if (record_read(record, &m) != RECORD_WHOLE) return;
    w->touched_bytes += record.n;
    if (m.queue_offset >= w->end) return;
    excerpt_put(&w->excerpts, record, &m, body_limit(&m, w->header->body_bytes));
    w->records++;
}

/* Moves past what the read at `offset` has covered. Returns false if the queue ends there. */
static bool advance(struct walk *w, int64_t offset, const struct read_result *r)
{
    if (!w->header->backward) {
        if (r->next_offset <= offset) return false;
        w->begin = r->next_offset < w->end ? r->next_offset : w->end;
        return true;
    }
    int64_t first = r->slices ? record_queue_offset(r->slice[0].bytes.p) : offset;
    w->end = first < offset ? first : offset;
    if (r->max_offset < w->end) w->end = r->max_offset;
    if (w->end <= r->min_offset || w->end < w->begin) w->end = w->begin;
    return true;
}

static bool read_next(struct store *store, struct walk *w)
{
    struct read_result r;
    struct read_request request = {
        .topic = w->header->topic,
        .queue_id = w->header->queue_id,
        .offset = w->header->backward ? w->end - 1 : w->begin,
        .max_messages = 1,
        .max_bytes = 1,
        .max_scan = 1,
    };
    store_read(store, &request, &r);
    if (store_is_cold(store)) return false;
    if (r.slices) take_record(w, r.slice[0].bytes);
    bool goes_on = advance(w, request.offset, &r);
    read_result_release(&r);
    return goes_on;
}

static bool wants_more(const struct walk *w)
{
    return w->begin < w->end && w->records < w->header->max_num && w->excerpts.n < REPLY_BYTES &&
           w->touched_bytes < TOUCHED_BYTES;
}

static void browse_queue(struct broker *b, struct call *call, const struct browse_header *h)
{
    struct walk w = {.header = h, .begin = h->begin, .end = h->end};
    int reads = 0;
    while (reads < READS_MAX && wants_more(&w) && read_next(b->store, &w))
        reads++;
    if (reads) store_forget_cold(b->store); /* The next request waits for the disk. */
    struct offset_reply_header reply = {.offset = h->backward ? w.end : w.begin};
    if (!disk_again(b, call))
        call_reply(call, RESPONSE_SUCCESS, NULL, &offset_reply_kind, &reply,
                   buf_slice(&w.excerpts));
    buf_done(&w.excerpts);
}

/* --- by key --- */

struct key_search {
    struct call *call;
    int32_t body_bytes;
};

static void reply_found(void *ctx, struct store_found *found)
{
    struct key_search *search = ctx;
    err_t gap = tier_read_check_search(found);
    if (gap && !found->count) {
        call_fail(search->call, gap);
        free(search);
        return;
    }
    struct buf excerpts = BUF_EMPTY;
    for (size_t i = found->count; i--;) {
        struct message m;
        if (record_read(found->record[i].bytes, &m) == RECORD_WHOLE) {
            size_t limit = excerpts.n < KEY_REPLY_BYTES ? body_limit(&m, search->body_bytes) : 0;
            excerpt_put(&excerpts, found->record[i].bytes, &m, limit);
        }
        pin_release(&found->record[i]);
    }
    call_reply(search->call, RESPONSE_SUCCESS, gap ? err_text(gap) : NULL, NULL, NULL,
               buf_slice(&excerpts));
    err_free(gap);
    buf_done(&excerpts);
    free(search);
}

static void browse_key(struct broker *b, struct call *call, const struct browse_header *h)
{
    struct key_search *search = must_alloc(sizeof *search);
    *search = (struct key_search){call, h->body_bytes};
    struct store_find find = {
        .topic = h->topic,
        .key = h->key,
        .begin_ms = h->begin,
        .end_ms = h->end,
        .max = h->max_num < FIND_MAX ? h->max_num : FIND_MAX,
    };
    store_find(b->store, &find, reply_found, search);
}

static err_t check_request(const struct broker *b, const struct browse_header *h)
{
    if (!topics_find(b->topics, h->topic))
        return err_new(ERR_TOPIC_NOT_FOUND, "topic \"%.*s\" does not exist", SLICE_ARG(h->topic));
    if (h->max_num < 1 || h->max_num > RECORDS_MAX)
        return err_new(ERR_INVALID, "maxNum must be from 1 to %d", RECORDS_MAX);
    if (h->begin < 0 || h->end < h->begin || h->body_bytes < 0 || h->queue_id < 0)
        return err_new(ERR_INVALID, "begin, bodyBytes and queueId must not be negative, and end "
                                    "must not be below begin");
    if (h->key.n && !b->cfg->store.index)
        return err_new(ERR_REFUSED, "messages cannot be found by key: messageIndexEnable=false");
    return NULL;
}

void handle_browse(struct broker *b, struct call *call)
{
    struct browse_header h;
    err_t e = header_decode(&browse_kind, call->frame, &h);
    if (!e) e = check_request(b, &h);
    if (e) {
        call_fail(call, e);
    } else if (h.key.n) {
        browse_key(b, call, &h);
    } else {
        browse_queue(b, call, &h);
    }
}
