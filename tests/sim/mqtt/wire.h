/* wire.h: a device's connection to a gateway, on the simulated network. */
#ifndef SKYLARK_TESTS_SIM_MQTT_WIRE_H
#define SKYLARK_TESTS_SIM_MQTT_WIRE_H

#include "codec/mqtt/packet.h"
#include "net/loop.h"

enum { GATEWAY_PORT = 1883 };

/* The wire may be closed inside each of them. */
struct wire_events {
    void (*opened)(void *ctx);
    void (*packet)(void *ctx, struct slice packet);
    /* The connection has failed or ended. The wire is closed already. */
    void (*ended)(void *ctx);
};

/* Zeroes are a closed wire. */
struct wire {
    const struct wire_events *events; /* NULL: all input is discarded. */
    void *ctx;
    struct connect *connect;
    struct stream *stream;
    struct buf input, output;
    struct buf writing; /* Not empty while the stream has it. */
};

void wire_open(struct wire *wire, struct loop *loop, const char *ip,
               const struct wire_events *events, void *ctx);
bool wire_is_open(const struct wire *wire);
void wire_send(struct wire *wire, const struct mqtt_packet *packet);
/* Discards all further input, and leaves it to the server to end the connection. */
void wire_abandon(struct wire *wire);
/* Drops the bytes that were not written or read yet. Harmless if the wire is closed. */
void wire_close(struct wire *wire);
/* Closes the wire, and frees its buffers. */
void wire_done(struct wire *wire);

#endif
