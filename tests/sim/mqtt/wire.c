#include "sim/mqtt/wire.h"

#include <assert.h>

bool wire_is_open(const struct wire *wire)
{
    return wire->connect || wire->stream;
}

void wire_close(struct wire *wire)
{
    if (wire->connect) connect_cancel(wire->connect);
    if (wire->stream) stream_close(wire->stream);
    wire->connect = NULL;
    wire->stream = NULL;
    wire->events = NULL;
}

void wire_done(struct wire *wire)
{
    wire_close(wire);
    buf_done(&wire->input);
    buf_done(&wire->output);
    buf_done(&wire->writing);
}

void wire_abandon(struct wire *wire)
{
    wire->events = NULL;
    stream_pause(wire->stream, false);
}

static void write_output(struct wire *wire)
{
    if (wire->writing.n || !wire->output.n) return;
    struct buf spare = wire->writing;
    wire->writing = wire->output;
    wire->output = spare;
    struct iovec part = {wire->writing.p, wire->writing.n};
    if (stream_write(wire->stream, &part, 1) == WRITE_DONE) buf_clear(&wire->writing);
}

void wire_send(struct wire *wire, const struct mqtt_packet *packet)
{
    mqtt_packet_encode(packet, &wire->output);
    write_output(wire);
}

static void on_written(void *ctx)
{
    struct wire *wire = ctx;
    buf_clear(&wire->writing);
    write_output(wire);
}

static void on_data(void *ctx, uint8_t *bytes, size_t size)
{
    struct wire *wire = ctx;
    if (!wire->events) return;
    buf_put(&wire->input, bytes, size);
    struct slice rest = buf_slice(&wire->input);
    for (struct slice packet; wire->events && mqtt_frame_next(&rest, &packet);)
        wire->events->packet(wire->ctx, packet);
    slice_move(wire->input.p, rest);
    wire->input.n = rest.n;
}

static void on_end(void *ctx, err_t e)
{
    struct wire *wire = ctx;
    const struct wire_events *events = wire->events;
    err_free(e);
    wire_close(wire);
    if (events) events->ended(wire->ctx);
}

static void on_connected(void *ctx, err_t e, struct stream *stream)
{
    static const struct stream_events events = {on_data, on_end, on_written};
    struct wire *wire = ctx;
    wire->connect = NULL;
    if (e) {
        on_end(wire, e);
        return;
    }
    wire->stream = stream;
    stream_start(stream, &events, wire);
    wire->events->opened(wire->ctx);
}

void wire_open(struct wire *wire, struct loop *loop, const char *ip,
               const struct wire_events *events, void *ctx)
{
    wire_done(wire);
    wire->events = events;
    wire->ctx = ctx;
    err_t e =
        loop_connect(loop, slice_text(ip), GATEWAY_PORT, 0, on_connected, wire, &wire->connect);
    assert(!e);
}
