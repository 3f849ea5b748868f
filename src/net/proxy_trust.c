#include "net/proxy_trust.h"

#include <arpa/inet.h>
#include <stdio.h>

enum { IPV4_BITS = 32, IPV6_BITS = 128 };

struct network {
    struct addr base;
    unsigned prefix_bits;
};

static bool parse_prefix(struct slice digits, unsigned max_bits, unsigned *out)
{
    unsigned bits = 0;
    for (size_t i = 0; i < digits.n; i++) {
        if (digits.p[i] < '0' || digits.p[i] > '9') return false;
        bits = bits * 10 + (unsigned)(digits.p[i] - '0');
        if (bits > max_bits) return false;
    }
    *out = bits;
    return digits.n > 0;
}

/* Reads "10.0.0.1", "10.0.0.0/8" or "fd00::/8". */
static bool parse_network(struct slice text, struct network *out)
{
    char ip[INET6_ADDRSTRLEN];
    const uint8_t *slash = memchr(text.p, '/', text.n);
    size_t ip_bytes = slash ? (size_t)(slash - text.p) : text.n;
    if (ip_bytes >= sizeof ip) return false;
    snprintf(ip, sizeof ip, "%.*s", (int)ip_bytes, (const char *)text.p);
    *out = (struct network){.base.v6 = strchr(ip, ':') != NULL};
    if (inet_pton(out->base.v6 ? AF_INET6 : AF_INET, ip, out->base.ip) != 1) return false;
    out->prefix_bits = out->base.v6 ? IPV6_BITS : IPV4_BITS;
    if (!slash) return true;
    return parse_prefix(slice_skip(text, ip_bytes + 1), out->prefix_bits, &out->prefix_bits);
}

static bool contains(const struct network *network, const struct addr *peer)
{
    if (network->base.v6 != peer->v6) return false;
    for (unsigned bit = 0; bit < network->prefix_bits; bit++)
        if ((network->base.ip[bit / 8] ^ peer->ip[bit / 8]) & (0x80U >> bit % 8)) return false;
    return true;
}

static bool next_entry(struct slice *rest, struct slice *out)
{
    while (slice_split(rest, ',', out)) {
        *out = slice_trim(*out);
        if (out->n) return true;
    }
    return false;
}

err_t proxy_trust_check(const struct config_security *security)
{
    struct slice entry;
    struct network network;
    int count = 0;
    for (struct slice rest = slice_text(security->proxy_networks); next_entry(&rest, &entry);) {
        if (!parse_network(entry, &network))
            return err_new(ERR_CONFIG,
                           "proxyProtocolNetworks: \"%.*s\" is neither an IP address nor a "
                           "network such as 10.0.0.0/8",
                           SLICE_ARG(entry));
        if (++count > PROXY_NETWORKS_MAX)
            return err_new(ERR_CONFIG, "proxyProtocolNetworks has more than %d entries",
                           PROXY_NETWORKS_MAX);
    }
    return NULL;
}

err_t proxy_trust_admit(const struct config_security *security, const struct addr *peer)
{
    if (!security) return NULL;
    struct slice entry;
    struct slice rest = slice_text(security->proxy_networks);
    if (!rest.n && !security->authentication) return NULL;
    for (struct network network; next_entry(&rest, &entry);)
        if (parse_network(entry, &network) && contains(&network, peer)) return NULL;
    return err_new(ERR_REFUSED, "the peer sent a PROXY protocol header, but is not in "
                                "proxyProtocolNetworks; add it if it is your load balancer");
}
