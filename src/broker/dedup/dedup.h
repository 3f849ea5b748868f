/* dedup.h: recognizes repeated sends to topics with dedup.window (README.md).
 * Thread: broker loop. */
#ifndef SKYLARK_BROKER_DEDUP_DEDUP_H
#define SKYLARK_BROKER_DEDUP_DEDUP_H

#include "broker/dedup/key.h"
#include "broker/intake/known_properties.h"
#include "broker/state.h"

struct dedup_receipt;
struct dedup_topic;
struct half_facts;

/* One request of a producer. */
struct dedup_attempt {
    struct addr client;
    int64_t born_ms;    /* by the client's clock */
    int64_t arrival_ms; /* wall */
};

/* One message of a send. */
struct dedup_item {
    struct dedup_key key;
    struct dedup_content content;
    bool is_duplicate;
    bool is_settled;      /* A duplicate whose first copy cannot be recalled. */
    bool is_new;          /* It is stored, whatever the log holds. */
    int64_t last_with_id; /* Its id's last queue offset in the record that is being read. */
    uint32_t read_bytes;  /* Of the record that was read for it. */
    const struct dedup_item *twin; /* The same message earlier in this batch, or NULL. */
    /* Where its first copy is. Of a new message this is known after dedup_note_stored(). */
    struct addr store_host;
    int32_t queue_id;
    int64_t queue_offset, log_offset;
    size_t unique_key_at, unique_key_bytes; /* in `unique_keys`; of a duplicate only */
};

/* What is known of a send's messages. It is valid within the handler, and must not be moved. */
struct dedup_send {
    struct dedup_topic *topic;
    struct slice topic_name;
    struct slice properties;  /* Of the request, or of the half message that is committed. */
    struct slice user, group; /* The sender of a half message, and its producer group. */
    enum store_wait wait;
    struct dedup_attempt attempt; /* Of a commit: that of its half message. */
    int64_t begun_ms;             /* monotonic; when the request came in */
    uint64_t received_bytes;      /* of its connection so far; 0 if unknown */
    bool may_reuse_ids; /* Its client may keep a message object's id from one send to the next. */
    bool is_half, is_commit, is_from_check, is_oneway;
    bool is_one_record; /* The first copy of the first message lies in a record of a whole batch. */
    struct dedup_item *items, single;
    size_t count, duplicates;
    uint32_t *by_key; /* Of a batch: 2 * count slots, with item numbers plus 1. */
    struct buf unique_keys;
    struct buf recall_handle;
    struct buf new_messages; /* Of a partly known batch: a body without the duplicates. */
};

/* Returns what is remembered of a topic, or NULL if it has no window. */
struct dedup_topic *dedup_find_topic(const struct broker *b, struct slice name);
/* Call it when a topic was created or changed. */
void dedup_follow_topic(struct broker *b, const struct topic *topic);

/* Looks for the first copies of a send's messages. Returns false if it has taken the call, which
 * then waits or has failed. In any case, `out` needs dedup_send_done(). `out_known` gets the
 * properties of `h`, which are read while the table's memory is fetched. */
bool dedup_check_send(struct broker *b, struct dedup_topic *topic, struct call *call,
                      const struct send_header *h, struct known_properties *out_known,
                      struct dedup_send *out);
/* Remembers the new messages, which the store has accepted. `m` is the first record. */
void dedup_note_stored(struct broker *b, struct dedup_send *send, const struct message *m,
                       const struct appended *appended);
void dedup_send_done(struct dedup_send *send);

/* Counts the duplicates, and returns what the end of the send needs: mostly nothing, so NULL. */
struct dedup_receipt *dedup_receipt_new(struct broker *b, struct dedup_send *send);
void dedup_receipt_free(struct dedup_receipt *receipt);
/* Returns its memory; 0 for NULL. */
size_t dedup_receipt_bytes(const struct dedup_receipt *receipt);
/* Makes the reply name the first copies. It borrows from the receipt, which may be NULL. */
void dedup_complete_reply(const struct dedup_receipt *receipt, struct send_reply_header *reply);
/* Adds the places of a batch with duplicates to its reply. */
void dedup_put_places(const struct dedup_receipt *receipt, struct frame_writer *w);
/* Call it before a send is answered. `unique_key` is the request's, and may be empty. */
void dedup_note_reply(struct broker *b, const struct call *call, struct slice unique_key,
                      bool has_failed);
/* Call it if the reply is no success. A producer then rolls its half message back. */
void dedup_note_failure(struct broker *b, const struct dedup_receipt *receipt);

enum dedup_commit { DEDUP_COMMIT_NEW, DEDUP_COMMIT_REPEATED, DEDUP_COMMIT_TAKEN };
/* Looks for an earlier commit of the message that a half message holds. With TAKEN, the call waits
 * or has failed. */
enum dedup_commit dedup_check_commit(struct broker *b, struct call *call,
                                     const struct message *half, const struct half_facts *facts,
                                     bool is_from_check);
/* Remembers a commit or a recall that the store has accepted. It ignores exempt records. */
void dedup_note_record(struct broker *b, struct slice topic_name, const struct message *m,
                       const struct appended *appended);

#endif
