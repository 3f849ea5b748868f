#include "codec/stored/excerpt.h"

#include "codec/stored/record.h"

enum { LENGTH_BYTES = 4 };

void excerpt_put(struct buf *out, struct slice record, const struct message *m, size_t body_bytes)
{
    size_t kept = m->body.n < body_bytes ? m->body.n : body_bytes;
    size_t total = record_total_size(record.p);
    size_t body_at = (size_t)(m->body.p - record.p);
    buf_put_be32(out, (uint32_t)m->body.n);
    buf_put_be32(out, (uint32_t)(total - m->body.n + kept));
    buf_put(out, record.p + LENGTH_BYTES, body_at - LENGTH_BYTES - LENGTH_BYTES);
    buf_put_counted(out, slice_of(m->body.p, kept));
    buf_put(out, m->body.p + m->body.n, total - body_at - m->body.n);
}

bool excerpt_next(struct slice *rest, struct message *out, int64_t *out_body_bytes)
{
    struct slice record = slice_skip(*rest, LENGTH_BYTES);
    struct message m;
    if (!record.n || record_read(record, &m) != RECORD_WHOLE) return false;
    if (get_be32(rest->p) < m.body.n) return false;
    *out = m;
    *out_body_bytes = get_be32(rest->p);
    *rest = slice_skip(record, record_total_size(record.p));
    return true;
}
