/* chunked.h: decodes the chunked transfer coding (RFC 9112, 7.1), from input in pieces of any size.
 *
 * Lines end with CR LF and nothing else. Extensions and trailers are skipped; together with the
 * sizes and line ends they may take CHUNKED_OVERHEAD_MAX bytes. No I/O. Thread: its owner's.
 */
#ifndef SKYLARK_HTTP_CHUNKED_H
#define SKYLARK_HTTP_CHUNKED_H

#include "base/buf.h"

enum { CHUNKED_OVERHEAD_MAX = 256 << 10 };

enum chunked_state {
    CHUNKED_SIZE_START,
    CHUNKED_SIZE,
    CHUNKED_EXTENSION,
    CHUNKED_DATA,
    CHUNKED_DATA_END,
    CHUNKED_TRAILER_START,
    CHUNKED_TRAILER,
    CHUNKED_LINE_FEED,
    /* The decoder takes no input in these three. */
    CHUNKED_DONE,
    CHUNKED_MALFORMED,
    CHUNKED_TOO_LARGE,
};

/* Starts out zeroed. */
struct chunked {
    enum chunked_state state;
    enum chunked_state after_line;
    size_t chunk_bytes; /* Those that the current chunk still lacks. */
    size_t overhead_bytes;
};

/* Appends the data in `input` to `out`, which never exceeds `max_bytes`. Returns the bytes used:
 * all, unless the state has become one of the last three. */
size_t chunked_decode(struct chunked *decoder, struct slice input, size_t max_bytes,
                      struct buf *out);

#endif
