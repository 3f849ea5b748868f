/* presence.h: gives the messages of a killed or frozen push consumer to other consumers.
 *
 * A consumer counts as killed if its calls were cut off, and it has made no other for 5 s; the SDKs
 * reconnect after 1 s. It counts as frozen after 35 s without a call; the SDKs send a heartbeat
 * every 10 s, or every 30 s (Rust). The client itself stays known, and goes on if it returns.
 * Thread: proxy loop.
 */
#ifndef SKYLARK_PROXY_SESSION_PRESENCE_H
#define SKYLARK_PROXY_SESSION_PRESENCE_H

#include <stdbool.h>

struct client;
struct proxy;

/* Of one client. Seconds are counted by scans, so a stall of the proxy is nobody's silence. */
struct presence {
    int silent_s;
    int cut_s;
    bool is_cut;    /* A call was cancelled or lost its connection, and none has begun since. */
    bool has_moved; /* Another proxy has the client now. */
};

/* The client may be NULL in both. */
void presence_note_call(struct client *client);
void presence_note_cut(struct client *client);

void presence_init(struct proxy *proxy);
/* Scans the clients once a second, until no message is renewed any more. */
void presence_watch(struct proxy *proxy);

#endif
