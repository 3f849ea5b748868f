#include "codec/handle/recall_handle.h"

#include "codec/bytes/base64.h"

enum { PARTS = 5 };

void recall_handle_encode(const struct recall_handle *h, struct buf *out)
{
    const struct slice parts[] = {h->topic, h->broker, h->time_ms, h->unique_key};
    struct buf plain = BUF_EMPTY;
    buf_put_text(&plain, "v1");
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
        buf_put_u8(&plain, ' ');
        buf_put_slice(&plain, parts[i]);
    }
    base64_encode(BASE64_URL, buf_slice(&plain), out);
    buf_done(&plain);
}

static bool has_control(struct slice s)
{
    for (size_t i = 0; i < s.n; i++)
        if (s.p[i] < ' ') return true;
    return false;
}

bool recall_handle_decode(struct slice text, struct buf *plain, struct recall_handle *out)
{
    struct slice part[PARTS], rest;
    size_t n = 0;
    if (!base64_decode(BASE64_URL, text, plain)) return false;
    rest = buf_slice(plain);
    if (has_control(rest)) return false;   /* its parts become properties */
    while (n < PARTS && slice_split(&rest, ' ', &part[n])) n++;
    if (n < PARTS || !slice_eq(part[0], SLICE("v1")) || !part[4].n) return false;
    *out = (struct recall_handle){.topic = part[1], .broker = part[2], .time_ms = part[3], .unique_key = part[4]};
    return true;
}
