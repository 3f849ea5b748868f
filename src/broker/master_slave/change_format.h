/* change_format.h: the bodies of GET_SLAVE_CHANGES. No I/O; any thread.
 *
 * The fields follow each other as listed. Numbers are big-endian, and a slice has a u32 length.
 * Bytes after the last field are skipped. Decoded slices point into the body.
 */
#ifndef SKYLARK_BROKER_CHANGE_FORMAT_H
#define SKYLARK_BROKER_CHANGE_FORMAT_H

#include "base/buf.h"
#include "base/err.h"

enum { CHANGE_POLL_MS = 100 };

/* How far a slave has come. All zero at first. */
struct change_position {
    int64_t run;       /* Differs for each start of a master. */
    int64_t offsets;   /* bytes of offset changes */
    int64_t deletions; /* bytes of deletions */
    int64_t settings;  /* a hash of their text */
};

struct change_request {
    struct change_position after;
    struct slice stream_address; /* the slave's brokerIP2 and haListenPort, or empty */
    int64_t wanted_tier_end;     /* Optional. The slave wants to delete its log below it. */
    int64_t slave_id;            /* Optional. Its brokerId; 0 from release 0.3.0. */
};

struct change_reply {
    struct change_position next;
    int64_t tables;         /* Changes with the topics, groups and users. */
    int64_t log_end;        /* The changes hold for a slave that has the log up to here. */
    int64_t now_ms;         /* the master's clock */
    int64_t rewound_ms;     /* No offset was reset or deleted on the master after this time. */
    bool has_gap;           /* One byte. Changes are missing, so the slave must copy all offsets. */
    struct slice offsets;   /* as in replicated/offset_changes.h */
    struct slice deletions; /* for each topic, its name and the log's end at its deletion */
    struct slice settings;  /* a properties text; empty if the slave has it */
    struct slice tier;      /* Optional; as in replicated/tier_position.h. */
};

/* Appends the body of a request. */
void change_request_encode(const struct change_request *request, struct buf *out);

/* Reads the body of a request. Errors: BODY. */
err_t change_request_decode(struct slice body, struct change_request *out) MUST_CHECK;

/* Appends the body of a reply. */
void change_reply_encode(const struct change_reply *reply, struct buf *out);

/* Reads the body of a reply. Errors: BODY. */
err_t change_reply_decode(struct slice body, struct change_reply *out) MUST_CHECK;

/* Takes the first entry off a list of deletions. Returns false if no whole one is left. */
bool change_next_deletion(struct slice *list, struct slice *out_topic, int64_t *out_log_offset);

#endif
