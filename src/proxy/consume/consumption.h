/* consumption.h - what is done with popped messages: acknowledged, made invisible for another time, put among the dead letters.
 * Facts    docs/internals/protocol/pop.md 3.3, 3.4; docs/internals/protocol/grpc.md 9
 * Threads  loop */
#ifndef SKYLARK_PROXY_CONSUMPTION_H
#define SKYLARK_PROXY_CONSUMPTION_H

#include "codec/handle/receipt_handle.h"
#include "proxy/state.h"

enum { CONSUMPTION_MS = 2000 };

/* A popped message: of a topic, as the group asked for it, with the text of its handle. */
struct held_message {
    struct slice group;
    struct slice topic;
    struct slice text;
    struct receipt_handle handle;    /* what `text` says */
    struct slice lite_topic;
};

/* done as in rpc_request; NULL: the outcome is of no interest. */
void consumption_ack(struct broker_peer *b, const struct held_message *m, rpc_done *done, void *ctx);
/* Tells the broker, for its diagnosis, that the handle had expired when the client acknowledged. */
void consumption_report_late(struct broker_peer *b, const struct held_message *m);
enum change_flag {
    CHANGE_SUSPENDS = 1, /* This is no attempt of its own. */
    CHANGE_BY_PROXY = 2, /* The client has not asked for it, so it has not failed the message. */
};
void consumption_change(struct broker_peer *b, const struct held_message *m, int64_t invisible_ms, unsigned flags, rpc_done *done, void *ctx);
/* Others get it soon; nothing is waited for. */
void consumption_give_back(struct proxy *p, const struct held_message *m, bool suspend);
/* Returns how long a handle stays valid, by the clock of its broker. */
int64_t consumption_left_ms(struct proxy *p, const struct receipt_handle *handle);
/* Whether the broker refused the handle itself: it was replaced, its message is acknowledged, or it
 * names a queue or an offset that does not exist. Trying again cannot help. */
bool consumption_is_bad_handle(const struct frame *reply);
/* Which reply of a burial the caller waits for. A failure to store is reported in both cases. */
enum burial_step { BURIAL_STORED, BURIAL_ACKNOWLEDGED };
/* Stores the message as a dead letter, then acknowledges it. `asker` is the request that has
 * brought the handle; NULL if the handle is the proxy's own. `is_used_up` says that the message
 * has had all its attempts, which becomes the letter's reason. */
void consumption_bury(struct request *asker, struct broker_peer *b, const struct held_message *m, struct slice message_id,
                      bool is_used_up, enum burial_step awaited, rpc_done *done, void *ctx);
/* The handle after a change, from the broker's reply; appended. Errors: FIELD. */
err_t consumption_changed_handle(const struct held_message *m, const struct frame *reply, struct buf *out) MUST_CHECK;

#endif
