/* device.h: an MQTT client that follows the standard, and reports to the oracle.
 *
 * It keeps its session across connections, resends in order with DUP, and always takes the lowest
 * free packet id, so ids are reused at once. It sends nothing before CONNACK and has no timeouts: a
 * reply that never comes must show. Its functions do nothing where they do not apply.
 */
#ifndef SKYLARK_TESTS_SIM_MQTT_DEVICE_H
#define SKYLARK_TESTS_SIM_MQTT_DEVICE_H

#include "sim/mqtt/wire.h"
#include "sim/mqtt/oracle.h"

enum {
    GATEWAYS = 2,
    WINDOW_MAX = 6,     /* Of a device's own publishes. */
    WIRES = 3,          /* The current one, and those that the server still has to end. */
    INBOUND_MAX = 1024, /* The server's greatest window. */
    WILL_DELAY_S = 1,
};

extern const char *const gateway_ips[GATEWAYS];

enum device_mood {
    DEVICE_OFF,
    DEVICE_RESTLESS, /* It may be slow to acknowledge, and let its keep-alive expire. */
    DEVICE_CALM,     /* It does neither. */
    DEVICE_PLAIN,    /* It has no will either. */
};

enum device_exit {
    EXIT_DROP,       /* Closes the connection, with whatever is in flight. */
    EXIT_ABANDON,    /* Leaves it open, so that the next one takes over. */
    EXIT_DISCONNECT, /* Sends DISCONNECT. */
    EXIT_WITH_WILL,  /* Sends a DISCONNECT that asks for the will, if the version can. */
};

struct outbound {
    struct note *note;
    uint16_t packet_id;
    bool is_released; /* PUBREC has come. */
};

struct inbound {
    uint16_t packet_id;
    int number; /* 0 for an empty payload. */
};

/* The client's half of a session. */
struct device_session {
    bool is_transient;
    bool is_established; /* A CONNACK has come for it. */
    int stream;
    struct outbound outbound[WINDOW_MAX]; /* In the order in which they are resent. */
    int outbound_count;
    struct inbound inbound[INBOUND_MAX]; /* QoS 2 messages until their PUBREL. */
    int inbound_count;
    bool awaits_reply[FILTERS];
};

struct device_connection {
    struct wire *wire;    /* NULL: there is none. */
    bool has_clean_start; /* In the CONNECT that was sent. */
    bool is_accepted;
    bool has_keep_alive;
    int stream; /* Of its QoS 0 publishes. */
    struct note *will;
    bool has_will_delay;
    int window;       /* What the server allows. */
    int server_quota; /* What the device's Receive Maximum still allows. */
    uint32_t ack_delay_ms;
    struct buf acks; /* The type and packet id of each one that is held back. */
};

struct device {
    int index;
    struct oracle *oracle;
    struct sim *sim;
    struct loop *loop;
    enum mqtt_version version;
    enum device_mood mood;
    int generation;              /* Part of the client id. */
    struct slice user, password; /* p is NULL: none */
    struct device_session session;
    struct device_connection connection;
    struct wire wires[WIRES];
    struct timer reconnect, send_acks, resume_reading;
};

/* The device begins switched off. Only the auditor and visitors begin with a transient session. */
void device_init(struct device *device, int index, struct oracle *oracle, struct loop *loop);
void device_done(struct device *device);
/* Unless it is DEVICE_OFF, a device connects whenever it has no connection. */
void device_set_mood(struct device *device, enum device_mood mood);
/* Ends the connection, and connects again after the pause. */
void device_leave(struct device *device, enum device_exit exit, int64_t pause_ms);
/* Gives up its session, and begins another. */
void device_reset(struct device *device, bool is_transient);
void device_pause_reading(struct device *device, int64_t ms);
/* `draft` has the topic, the QoS, retain and is_empty. */
void device_publish(struct device *device, struct note draft);
/* A filter that the device has keeps its QoS. */
void device_subscribe(struct device *device, int filter, int qos);
void device_unsubscribe(struct device *device, int filter);
/* Returns what the device still waits for, or NULL if it is connected and idle. */
const char *device_unfinished(const struct device *device);

/* --- between device.c and device_flows.c --- */

uint32_t device_draw(struct device *device, uint32_t limit);
void device_send(struct device *device, struct mqtt_packet *packet);
void device_fail(struct device *device, const char *rule, const char *problem, int packet_id);
/* Sends again what was not answered on the previous connection. */
void device_resend(struct device *device);
/* Handles any packet but CONNACK and DISCONNECT. */
void device_handle(struct device *device, const struct mqtt_packet *packet);
void device_send_acks(void *ctx);

#endif
