/* state.h: the gateway and its clients, shared by the files of this directory. Thread: loop. */
#ifndef SKYLARK_GATEWAY_STATE_H
#define SKYLARK_GATEWAY_STATE_H

#include "codec/mqtt/link/link.h"
#include "mqtt_gateway/mqtt_gateway.h"
#include "net/conn.h"
#include "net/sniff.h"

enum transport { TRANSPORT_TCP, TRANSPORT_TLS, TRANSPORT_WS, TRANSPORT_WSS, TRANSPORT_COUNT };

/* Why the gateway itself refuses or closes a connection. */
enum fault {
    FAULT_NONE,
    FAULT_CONNECTION_LIMIT,
    FAULT_OPEN_FILES,
    FAULT_CONNECT_TIMEOUT,
    FAULT_HANDSHAKE,
    FAULT_NOT_CONNECT,
    FAULT_MALFORMED,
    FAULT_TOO_LARGE,
    FAULT_SLOW_PACKET,
    FAULT_NOT_READING,
    FAULT_UNAVAILABLE,
    FAULT_LINK_LOST,
    FAULT_COUNT
};

enum client_state {
    CLIENT_NEW,      /* Its CONNECT has not arrived. */
    CLIENT_PARKED,   /* Its CONNECT waits for the link. */
    CLIENT_LINKED,   /* It has an id on the link. */
    CLIENT_REJECTED, /* It still has the id, but is not read; the broker will close it. */
    CLIENT_CLOSING,  /* Its last output is on the way. */
};

struct client {
    struct gateway *gateway;
    struct conn *conn;
    struct list_node node;        /* In the gateway's `clients`. */
    struct list_node wait_node;   /* In `parked` or `throttled`. */
    struct list_node queued_node; /* In `queued`. */
    struct list_node owed_node;   /* In `owed`. */
    struct list_node behind_node; /* In `behind`. */
    struct timer deadline;        /* Of the states NEW, PARKED and CLOSING. */
    struct addr remote;
    struct buf connect;  /* While it is parked. */
    size_t input_bytes;  /* Sent to the broker, and without credit. */
    size_t output_bytes; /* Received from the broker, and not yet credited. */
    size_t unsent_bytes; /* Its part of the gateway's unsent_bytes. */
    size_t queued_bytes; /* Received while in `queued`; the link has no credit for them yet. */
    int64_t behind_since_ms;
    uint32_t id;
    enum client_state state;
    enum transport transport;
    enum fault input_fault; /* What the framing has found, until the connection reports it. */
    uint8_t level;          /* The protocol level of its CONNECT. */
    bool has_output, is_inside_packet;
};

/* An id stays taken until the broker's CLOSE, also if its client has gone. */
struct id_slot {
    struct client *client;
    bool is_taken;
};

enum uplink_state { UPLINK_DOWN, UPLINK_ATTACHING, UPLINK_UP };

/* The link to the session broker. */
struct uplink {
    enum uplink_state state;
    struct locator *locator;
    struct signer *signer;
    struct rpc_peer *peer;
    char *broker_name, *address; /* Of the latest attempt. */
    char *problem;               /* Why the link is down; NULL before the first failure. */
    struct timer heartbeat, cleanup;
    struct turn_hook turn_end;
    size_t max_packet_bytes;
    bool was_up;

    /* The remaining fields are reset for each link. */
    struct mqtt_link_writer writer;
    uint32_t next_sequence;
    int silent_periods;
    struct buf slots;      /* struct id_slot, by id. */
    struct buf free_ids;   /* uint32_t */
    size_t input_bytes;    /* Sent, and without credit. */
    size_t withheld_bytes; /* Received, and not yet credited. */
};

struct gateway {
    struct gateway_options options;
    struct tasks *tasks;
    struct listener *listener;
    struct addr at;
    struct sniffer sniffer;
    struct conn_group group;
    struct uplink uplink;
    struct buf scratch;

    int64_t socket_count; /* Also those that the sniffer has. */
    struct list clients;
    struct list parked, throttled;
    size_t parked_bytes;
    bool is_saturated;  /* All clients are throttled. */
    struct list queued; /* Clients whose output waits for its turn to be written. */
    size_t write_count; /* Since `next_writes` last fired. */
    struct timer next_writes;
    struct list owed;   /* Clients whose output is accounted when the turn ends. */
    struct list behind; /* Clients with a write in progress, the longest stalled first. */
    size_t unsent_bytes;

    int64_t connections[TRANSPORT_COUNT], faults[FAULT_COUNT];

    struct {
        void (*done)(void *ctx); /* NULL: the gateway is not stopping. */
        void *ctx;
        struct timer step;
        int64_t deadline_ms;
        bool has_rejected;
    } stop;
};

/* --- gateway.c --- */

/* Returns mqttMaxConnections, or what the open files allow if that is less. */
int64_t gateway_max_connections(const struct gateway *g);
/* Counts and logs a connection that the gateway refuses or closes. */
void gateway_note_fault(struct gateway *g, enum fault fault, const struct addr *remote,
                        const char *why);
/* Counts the end of an accepted connection. */
void gateway_release_socket(struct gateway *g);

/* --- client.c --- */

/* Takes the stream. */
void client_new(struct gateway *g, const struct sniffed *what);
/* Closes the connection at once, and frees the client. */
void client_free(struct client *client);
/* Closes the connection after its output. The client must have no id. */
void client_finish(struct client *client);
/* Ends the output of a finished client whose turn has come, and waits for its close. */
void client_linger(struct client *client);
/* Answers the CONNECT of a client without an id with a refusal, and finishes. */
void client_refuse(struct client *client, int reason);
/* Stops reading a linked client, and has the broker disconnect it. */
void client_reject(struct client *client, int reason);
/* Passes the CONNECTs on that have waited for the link. */
void clients_link_parked(struct gateway *g);
/* Disconnects all clients that had an id on the link, which has ended. */
void clients_lose_link(struct gateway *g);

/* --- input.c --- */

/* The `size_for` of a client's connection. With an error it sets input_fault. */
err_t input_measure(void *ctx, const uint8_t *p, size_t n, size_t *out) MUST_CHECK;
/* Sends whole packets of a linked client to the broker, and stops reading it without credit. */
void input_forward(struct client *client, struct slice packets);
/* Reads a linked client again, if its credit allows that. */
void input_resume(struct client *client);
/* Reads the throttled clients again, if the link's credit allows that. */
void input_resume_throttled(struct gateway *g);

/* --- output.c --- */

enum { WRITES_PER_TURN = 128 };

/* Returns the output above which a client is no longer read. */
size_t output_limit_bytes(const struct gateway *g);
/* Has a client wait for its turn to be written to. output_write() must follow. */
void output_enqueue(struct client *client);
/* Queues bytes from the broker for a client. output_write() must follow. */
void output_deliver(struct client *client, struct slice bytes);
/* Has the queued output written, to WRITES_PER_TURN clients now and to the others in later turns.
 */
void output_write(struct gateway *g);
/* The `fire` of `next_writes`. */
void output_resume(void *gateway);
/* At the end of a link, keeps the queued output from earning credit on the next one. */
void output_cancel_credit(struct gateway *g);
/* The `taken` of a client's connection. */
void output_taken(void *ctx);
/* Has a client's unsent output accounted after this turn's writes. */
void output_account_later(struct client *client);
/* Takes a client that is being freed out of the accounts. */
void output_forget(struct client *client);
/* Gives credit for the output that sockets have taken, and closes stalled clients if too much is
 * unsent. It runs after the turn's writes. */
void output_settle(struct gateway *g);

/* --- uplink.c --- */

void uplink_init(struct gateway *g);
/* Ends the link and its clients, and makes no new one. */
void uplink_done(struct gateway *g);
/* Has output_settle() run and the writer flushed when the turn ends. */
void uplink_schedule(struct gateway *g);
/* Does the same, after the writes that are pending now. */
void uplink_schedule_last(struct gateway *g);
/* Gives the client an id, and announces it to the broker. False: no id is left. */
bool uplink_open(struct client *client);
/* Tells the broker that the connection of a client with an id has ended. */
void uplink_report_lost(struct client *client);
/* Returns the number of ids that the broker has not closed. */
size_t uplink_open_count(const struct gateway *g);

#endif
