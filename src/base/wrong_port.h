/* wrong_port.h: names the protocol of bytes that a port cannot read. Thread: any. */
#ifndef SKYLARK_BASE_WRONG_PORT_H
#define SKYLARK_BASE_WRONG_PORT_H

#include "base/slice.h"

/* Starts the reason of such a refusal. */
#define WRONG_PORT "wrong port: "
/* Starts the reason with which the remoting port of a proxy refuses an admin request. */
#define NOT_RELAYED "the proxy does not relay "
/* A format that takes the result of wrong_port_guess(). */
#define WRONG_PORT_FORMAT(served)                                                                  \
    WRONG_PORT "the peer seems to speak %s, but this port serves " served

/* Returns the name of the protocol that starts like this, or NULL. */
static inline const char *wrong_port_guess(struct slice first)
{
    static const struct {
        const char *start, *name;
    } known[] = {
        {"PRI ", "gRPC (HTTP/2)"},
        {"GET ", "HTTP"},
        {"HEAD", "HTTP"},
        {"POST", "HTTP"},
        {"PUT ", "HTTP"},
        {"HTTP", "HTTP"},
        {"\x16\x03", "TLS"},
        {"\x15\x03", "TLS"},
        {"\x10", "MQTT"},
        {"AMQP", "AMQP"},
        {"PROX", "a load balancer's PROXY protocol"},
        {"\r\n\r\n", "a load balancer's PROXY protocol"},
    };
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        if (slice_starts(first, slice_text(known[i].start))) return known[i].name;
    }
    return first.n && !first.p[0] ? "remoting" : NULL;
}

#endif
