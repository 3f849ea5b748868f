/* body_search.c: looks for the text of --contains in whole bodies, in time linear in their size. */
#include "admin/message/browse/browse.h"

#include "base/utf8.h"
#include "codec/bytes/compress.h"

#include <stdlib.h>

enum { BODY_BYTES_MAX = 32 << 20, BEFORE_MATCH_BYTES = 12 };

#define ELLIPSIS SLICE("\xe2\x80\xa6")

static uint8_t *copy_in_lower_case(struct slice text)
{
    uint8_t *copy = must_alloc(text.n);
    for (size_t i = 0; i < text.n; i++)
        copy[i] = text.p[i] >= 'A' && text.p[i] <= 'Z' ? text.p[i] | ('a' - 'A') : text.p[i];
    return copy;
}

/* Returns the offset of the first match, or -1. */
static ptrdiff_t find_text(const struct body_search *search, struct slice body)
{
    if (body.n < search->text.n) return -1;
    uint8_t *lower_body = search->ignores_case ? copy_in_lower_case(body) : NULL;
    uint8_t *lower_text = search->ignores_case ? copy_in_lower_case(search->text) : NULL;
    const uint8_t *start = lower_body ?: body.p;
    const uint8_t *match = memmem(start, body.n, lower_text ?: search->text.p, search->text.n);
    ptrdiff_t at = match ? match - start : -1;
    free(lower_body);
    free(lower_text);
    return at;
}

static void keep_excerpt(struct body_search *search, struct slice body, size_t match)
{
    size_t from = match > BEFORE_MATCH_BYTES ? match - BEFORE_MATCH_BYTES : 0;
    while (from < match && (body.p[from] & 0xc0) == 0x80)
        from++;
    struct slice lead = from ? ELLIPSIS : SLICE("");
    struct slice part = utf8_cut(slice_skip(body, from), sizeof search->excerpt - lead.n);
    slice_move(slice_move(search->excerpt, lead), part);
    search->excerpt_bytes = lead.n + part.n;
}

bool body_search_matches(struct body_search *search, struct opening *opening,
                         const struct message *m)
{
    struct buf plain = BUF_EMPTY;
    struct slice body = m->body;
    if (m->sys_flag & SYS_FLAG_COMPRESSED) {
        err_t e = decompress_body(m->sys_flag, m->body, BODY_BYTES_MAX, &plain);
        opening->opened_bytes += (int64_t)(e ? plain.cap : plain.n);
        search->unreadable += e != NULL;
        body = e ? SLICE("") : buf_slice(&plain);
        err_drop(e, "the result counts such bodies");
    }
    ptrdiff_t at = find_text(search, body);
    if (at >= 0) keep_excerpt(search, body, (size_t)at);
    buf_done(&plain);
    return at >= 0;
}
