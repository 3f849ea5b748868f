/* epoch_frame.h: encodes and decodes the replication stream of a failover group, without I/O.
 *
 * HANDSHAKE, TRANSFER and REPORT begin with the bytes of Apache RocketMQ's AutoSwitch frames, and
 * Skylark's extension follows them. The other kinds are Skylark's own. Every header ends with its
 * checksum, so a corrupt size is noticed before the body is awaited. Layouts:
 * docs/internals/protocol/replication.md. Thread: any.
 */
#ifndef SKYLARK_REPLICATION_EPOCH_FRAME_H
#define SKYLARK_REPLICATION_EPOCH_FRAME_H

#include "replication/classic_frame.h"
#include "replication/epochs.h"

enum {
    NONCE_BYTES = 16,
    PROOF_BYTES = 32,
    EPOCH_LIST_MAX_BYTES = 64 << 20, /* More than five million epochs. */
    COPY_BYTES_MAX = 64 << 10,
    GAP_TOPIC_BYTES_MAX = 255,
    BACKFILL_BYTES_MAX = 17 << 20, /* A topic, and a record with the largest maxMessageSize. */
};

/* Only a kind of frame can be FROM_EITHER. */
enum frame_source { FROM_FOLLOWER, FROM_LEADER, FROM_EITHER };

/* In the order of a connection. Each comment names the fields that the kind carries. */
enum epoch_frame_kind {
    FRAME_HELLO,     /* Follower: epoch, id, nonce. */
    FRAME_CHALLENGE, /* Leader: epoch, nonce, proof. */
    FRAME_PROOF,     /* Follower: proof. */
    FRAME_REFUSAL,   /* Leader, instead of the handshake: the follower is not admitted. */
    FRAME_HANDSHAKE, /* Leader: log_end, epoch, log_first, file_bytes; the body lists its epochs. */
    FRAME_REPORT,    /* Follower: offset, start. */
    FRAME_TRANSFER,  /* Leader: offset, epoch, epoch_start, confirmed, log_end; log bytes. */
    FRAME_FETCH,     /* Either: offset, start. */
    FRAME_COPY,      /* Either: offset, is_busy; log bytes. */
    FRAME_GAP,       /* Follower: queue_id, start; a topic, or no body if it has no gap. */
    FRAME_BACKFILL,  /* Leader: queue_id, start, offset; a u8 length, the topic, and records. */
    FRAME_KINDS,
};

/* As the `start` of a later report: the follower's disk is too full for it to take sends. */
#define REPORT_NEARLY_FULL LOG_OFFSET_MAX
/* Plus an offset, as the `start` of a later report: the follower wants to delete its log below that
 * offset, and waits for the tier. Older leaders ignore it. */
#define REPORT_WANTS_TIER (LOG_OFFSET_MAX / 2)
/* As the `start` of a later report: the follower has disk space, and is registered with a name
 * server that answers. It subtracts the ms that its reads from etcd take. Older leaders ignore it.
 */
#define REPORT_REGISTERED (REPORT_WANTS_TIER - 1)
enum { REPORT_ETCD_MAX_MS = 60000 };
/* As the `start` of a leader's FETCH: the follower is to time an upload of `offset` bytes. */
#define FETCH_PROBE LOG_OFFSET_MAX

/* All 64-bit fields are between 0 and LOG_OFFSET_MAX, but a report's offset may be -1. */
struct epoch_frame {
    enum epoch_frame_kind kind;
    int32_t epoch;
    int64_t id;
    uint8_t nonce[NONCE_BYTES];
    uint8_t proof[PROOF_BYTES];
    int64_t log_first, log_end, file_bytes; /* They describe the leader's commit log. */
    /* TRANSFER: where the body belongs. REPORT: how far the log is durable; -1 promises nothing. */
    int64_t offset;
    int64_t start; /* Where the leader is to begin; only the first report's value counts. */
    int64_t epoch_start;
    int64_t confirmed;
    /* FETCH asks for the bytes from `offset` on, of the record at `start`. COPY answers it. */
    uint32_t is_busy;
    /* GAP asks for a compacted queue from the queue offset `start` on. BACKFILL has all of its
     * records from there to the queue offset `offset`. */
    int32_t queue_id;
    struct slice body; /* Borrowed. A TRANSFER without a body is a heartbeat. */
};

/* Appends the header of a frame. The caller sends the body after it. */
void epoch_frame_encode_header(const struct epoch_frame *frame, struct buf *out);

/* Tells the size of the frame that begins at p, or 0 if its header is incomplete.
 * Errors: FRAME if it is no frame of that source, CORRUPT if the header fails its checksum. */
err_t epoch_frame_size(enum frame_source source, const uint8_t *p, size_t n,
                       size_t *out) MUST_CHECK;

/* Decodes the whole frame that epoch_frame_size() accepted.
 * Errors: FRAME if a field is out of range, CORRUPT if the body fails its checksum. */
err_t epoch_frame_decode(enum frame_source source, const uint8_t *p,
                         struct epoch_frame *out) MUST_CHECK;

/* Appends the body of a HANDSHAKE. */
void epoch_frame_encode_epochs(const struct epoch_list *list, struct buf *out);

/* Decodes the body of a HANDSHAKE, and checks it against the header. Errors: CORRUPT. */
err_t epoch_frame_decode_epochs(const struct epoch_frame *handshake,
                                struct epoch_list *out) MUST_CHECK;

#endif
