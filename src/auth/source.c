/* Where a request comes from: addresses, and networks of them. */
#include "auth/internal.h"

#include "base/addr.h"

#include <stdio.h>

enum { ADDRESS_MAX = 64 };

bool source_parse_ip(struct slice text, struct addr *out)
{
    char with_port[ADDRESS_MAX + 8];
    if (!text.n || text.n > ADDRESS_MAX || memchr(text.p, '[', text.n)) return false;
    bool v6 = memchr(text.p, ':', text.n);
    snprintf(with_port, sizeof with_port, v6 ? "[%.*s]:1" : "%.*s:1", SLICE_ARG(text));
    err_t e = addr_parse(slice_text(with_port), out);
    err_free(e);
    return !e && out->v6 == v6;
}

/* bits: how many of the address must agree. */
static bool read_source(struct slice text, struct addr *out, int32_t *bits)
{
    struct slice rest = text, ip;
    if (!memchr(text.p ? text.p : (const uint8_t *)"", '/', text.n)) {
        if (!source_parse_ip(text, out)) return false;
        *bits = out->v6 ? 128 : 32;
        return true;
    }
    return slice_split(&rest, '/', &ip) && source_parse_ip(ip, out) && slice_to_i32(rest, bits) && *bits >= 0 && *bits <= (out->v6 ? 128 : 32);
}

bool source_is_valid(struct slice text)
{
    struct addr at;
    int32_t bits;
    return read_source(text, &at, &bits);
}

bool network_parse(struct slice text, struct network *out)
{
    struct addr at;
    int32_t bits;
    if (!read_source(text, &at, &bits)) return false;
    *out = (struct network){.bits = (uint8_t)bits, .v6 = at.v6};
    memcpy(out->ip, at.ip, at.v6 ? 16 : 4);
    return true;
}

bool network_contains(const struct network *network, const struct addr *address)
{
    int whole = network->bits / 8, rest = network->bits % 8;
    if (network->v6 != address->v6) return false;
    for (int i = 0; i < whole; i++)
        if (network->ip[i] != address->ip[i]) return false;
    return !rest || (network->ip[whole] ^ address->ip[whole]) >> (8 - rest) == 0;
}

bool source_matches(struct slice text, struct slice ip)
{
    struct network network;
    struct addr at;
    return network_parse(text, &network) && source_parse_ip(ip, &at) && network_contains(&network, &at);
}
