#include "console/same_site.h"

#include "console/console.h"

#include <ctype.h>
#include <strings.h>

enum { HOST_NAME_MAX_BYTES = 253, PORT_MAX_DIGITS = 5 };

static bool is_same_name(struct slice a, struct slice b)
{
    return a.n && a.n == b.n && !strncasecmp((const char *)a.p, (const char *)b.p, a.n);
}

static bool is_host_name(struct slice name)
{
    for (size_t i = 0; i < name.n; i++) {
        uint8_t c = name.p[i];
        if (!isalnum(c) && c != '.' && c != '-' && c != '_') return false;
    }
    return name.n && name.n <= HOST_NAME_MAX_BYTES;
}

/* An IPv6 address has its brackets. */
static bool is_ip_address(struct slice name)
{
    char text[ADDR_TEXT_MAX];
    struct addr address;
    if (!name.n || name.n + sizeof ":1" > sizeof text) return false;
    memcpy(slice_move((uint8_t *)text, name), ":1", sizeof ":1");
    err_t e = addr_parse(slice_text(text), &address);
    bool is_address = !e && address.v6 == (name.p[0] == '[');
    err_free(e);
    return is_address;
}

err_t console_check_hosts(const char *hosts)
{
    for (struct slice rest = slice_text(hosts), name; slice_split(&rest, ',', &name);) {
        name = slice_trim(name);
        if (name.n && !is_host_name(name))
            return err_new(ERR_CONFIG,
                           "\"%.*s\" is not a host name; list names such as mq.example.org, "
                           "without scheme, port or wildcard, separated by commas",
                           SLICE_ARG(name));
    }
    return NULL;
}

bool same_site_split_host(struct slice authority, struct slice *out_name, struct slice *out_port)
{
    size_t digits = 0;
    while (digits < authority.n && isdigit(authority.p[authority.n - 1 - digits]))
        digits++;
    size_t port_at = authority.n - digits;
    bool has_port = port_at && authority.p[port_at - 1] == ':';
    struct slice name = has_port ? slice_of(authority.p, port_at - 1) : authority;
    if (has_port && digits > PORT_MAX_DIGITS) return false;
    if (!is_host_name(name) && !is_ip_address(name)) return false;
    *out_name = name;
    *out_port = has_port ? slice_skip(authority, port_at) : SLICE("");
    return true;
}

bool same_site_knows_host(const struct http_request *request, const char *names)
{
    struct slice name, port;
    if (!same_site_split_host(http_field(request, "Host"), &name, &port)) return false;
    if (is_ip_address(name) || is_same_name(name, SLICE("localhost"))) return true;
    for (struct slice rest = slice_text(names), listed; slice_split(&rest, ',', &listed);) {
        if (is_same_name(name, slice_trim(listed))) return true;
    }
    return false;
}

/* A plaintext request may come from an https page, through a proxy that ends the TLS. */
static bool is_own_url(const struct http_request *request, struct slice url)
{
    struct slice secure = SLICE("https://"), plain = SLICE("http://"), authority;
    if (slice_starts(url, secure))
        url = slice_skip(url, secure.n);
    else if (slice_starts(url, plain) && !request->is_tls)
        url = slice_skip(url, plain.n);
    else
        return false;
    return slice_split(&url, '/', &authority) &&
           is_same_name(authority, http_field(request, "Host"));
}

/* Browsers send Sec-Fetch-Site only to https and loopback origins, and no Origin with most GET
 * requests. Referer is what remains in the other cases. */
bool same_site_is_foreign(const struct http_request *request, bool allows_links)
{
    struct slice origin = http_field(request, "Origin");
    struct slice site = http_field(request, "Sec-Fetch-Site");
    struct slice referer = http_field(request, "Referer");
    if (origin.p && !is_own_url(request, origin)) return true;
    if (!site.p) return !allows_links && referer.p && !is_own_url(request, referer);
    if (slice_eq(site, SLICE("same-origin")) || slice_eq(site, SLICE("none"))) return false;
    return !allows_links || !slice_eq(http_field(request, "Sec-Fetch-Dest"), SLICE("document"));
}
