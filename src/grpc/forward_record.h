/* forward_record.h: the records on the stream between a forwarding server and its dispatcher.
 *
 * Both ends are in one process, so structs are copied as they are, and records are trusted. A
 * record for a call that the receiver has ended meanwhile is dropped. Internal to the module.
 */
#ifndef SKYLARK_GRPC_FORWARD_RECORD_H
#define SKYLARK_GRPC_FORWARD_RECORD_H

#include "grpc/internal.h"
#include "net/conn.h"

enum forward_kind {
    /* To the dispatcher. */
    FORWARD_BEGIN,       /* The body is described at struct forward_begin. */
    FORWARD_REQUEST,     /* The body is a message. The call's next one waits for FORWARD_CONFIRM. */
    FORWARD_HALF_CLOSE,  /* The client sends no more messages. */
    FORWARD_GONE,        /* The value is the status that the server gave, or GRPC_OK if none. */
    FORWARD_CONNECTIONS, /* The value is the change in the number of connections. */
    FORWARD_REFUSALS,    /* The value is a number of refused connections or requests. */
    FORWARD_REPORT,      /* The body is a struct grpc_conn_report, and the certificate name. */
    /* To the server. */
    FORWARD_CLOSE,    /* The call id is that of a connection, which the server closes. */
    FORWARD_RESPONSE, /* The body is a message. */
    FORWARD_CONFIRM,  /* The service has handled the call's last message. */
    FORWARD_FINISH,   /* The value is the status, and the body its text. */
};

struct forward_head {
    uint64_t call_id; /* It is never reused on a stream. */
    uint64_t body_bytes;
    enum forward_kind kind;
    int32_t value;
};

enum { FORWARD_BEGIN_TEXTS = 3 };

/* Three texts follow, as buf_put_counted() writes them: the path, the certificate name with its NUL
 * (empty if there is none), and the PROXY attributes. Then come each header's name and value. */
struct forward_begin {
    struct grpc_peer peer;         /* Its certificate name is NULL. */
    int64_t begun_ms, deadline_ms; /* All loops read the same monotonic clock. */
};

/* Queues a record, and sets its body_bytes. */
static inline void forward_write(struct conn *conn, struct forward_head head, struct slice body)
{
    struct buf *out = conn_out(conn);
    head.body_bytes = body.n;
    buf_put(out, &head, sizeof head);
    buf_put_slice(out, body);
    conn_sent(conn);
}

/* Returns the head of the record at p, which need not be aligned. */
static inline struct forward_head forward_read_head(const uint8_t *p)
{
    struct forward_head head;
    memcpy(&head, p, sizeof head);
    return head;
}

/* Serves as `size` in struct conn_events. */
static inline err_t forward_measure(const uint8_t *p, size_t n, size_t *out)
{
    size_t head_bytes = sizeof(struct forward_head);
    *out = n < head_bytes ? 0 : head_bytes + forward_read_head(p).body_bytes;
    return NULL;
}

/* Returns the key of a call in a map. */
static inline struct slice forward_key(const uint64_t *call_id)
{
    return slice_of(call_id, sizeof *call_id);
}

#endif
