#include "broker/disk/tier_reads.h"
#include "broker/handlers.h"
#include "meta/names.h"
#include "rpc/reply_parts.h"

enum { UNIQUE_KEY_MAX = 32 };   /* defaultQueryMaxNum: of a query by unique key, whatever is asked for */

/* Releases the oldest records until the others fit in a reply. Returns how many it has released. */
static size_t drop_oldest(struct store_found *found, size_t max_bytes)
{
    size_t dropped = 0, bytes = 0;
    for (size_t i = 0; i < found->count; i++) bytes += found->record[i].bytes.n;
    for (; bytes > max_bytes && dropped + 1 < found->count; dropped++) {
        bytes -= found->record[dropped].bytes.n;
        pin_release(&found->record[dropped]);
    }
    return dropped;
}

static void on_found(void *ctx, struct store_found *found)
{
    struct call *call = ctx;
    struct query_message_reply_header reply = {.index_last_update_timestamp = 0};
    err_t gap = tier_read_check_search(found);
    if (gap && !found->count) {
        call_fail(call, gap);
        return;
    }
    if (!found->count) {
        call_reply(call, RESPONSE_QUERY_NOT_FOUND, "can not find message, maybe time range not correct", &query_message_reply_kind, &reply,
                   (struct slice){NULL, 0});
        return;
    }
    reply.index_last_update_timestamp = found->index_ms;
    reply.index_last_update_phyoffset = found->index_offset;
    size_t dropped = drop_oldest(found, call_max_reply_bytes(call));
    call_reply_pinned(call, RESPONSE_SUCCESS, gap ? err_text(gap) : NULL, &query_message_reply_kind, &reply,
                      found->record + dropped, found->count - dropped);
    err_free(gap);
}

/* A unique key names one message, so any copy of it is an answer. */
static void on_found_unique(void *ctx, struct store_found *found)
{
    if (found->count) found->incomplete = false;
    on_found(ctx, found);
}

/* Messages of a topic by a key: UNIQ_KEY, a word of KEYS, or the tags. Facts: docs/internals/protocol/remoting.md A18 */
void handle_query_message(struct broker *b, struct call *call)
{
    struct query_message_header h;
    err_t e = header_decode(&query_message_kind, call->frame, &h);
    if (!e && topic_name_is_private(h.topic))
        e = err_new(ERR_NO_PERMISSION, "only the broker may read %.*s", SLICE_ARG(h.topic));
    if (e) {
        call_fail(call, e);
        return;
    }
    bool is_unique = slice_eq(h.unique_key_query, SLICE("true"));
    struct store_find f = {
        .topic = h.topic, .key = h.key, .by_tags = slice_eq(h.index_type, SLICE("T")), .begin_ms = h.begin_timestamp,
        .end_ms = h.end_timestamp, .max = is_unique ? UNIQUE_KEY_MAX : h.max_num,
    };
    store_find(b->store, &f, is_unique ? on_found_unique : on_found, call);
}
