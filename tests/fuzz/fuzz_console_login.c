/* What the console reads before a login: Host, Origin, Referer, Cookie, Authorization, and the
 * login's JSON. The input is an HTTP request. */
#include "fuzz/fuzz.h"

#include "console/console.h"
#include "console/login.h"
#include "console/same_site.h"

static void check_credentials(const struct admin_credentials *c)
{
    FUZZ_EXPECT(c->access_key[0] && memchr(c->access_key, 0, sizeof c->access_key));
    FUZZ_EXPECT(c->secret_key[0] && memchr(c->secret_key, 0, sizeof c->secret_key));
}

static void read_fields(const struct http_request *request)
{
    struct admin_credentials credentials;
    struct slice host = http_field(request, "Host"), name, port;
    struct slice origin = http_field(request, "Origin"), token = login_find_token(request);
    bool is_valid = same_site_split_host(host, &name, &port);
    FUZZ_EXPECT(is_valid || !same_site_knows_host(request, "a.example, b"));
    if (is_valid) FUZZ_EXPECT(name.n && name.n + port.n <= host.n && port.n <= 5);
    bool is_foreign = same_site_is_foreign(request, false);
    FUZZ_EXPECT(is_foreign || !same_site_is_foreign(request, true));
    if (origin.p && !is_foreign) FUZZ_EXPECT(origin.n > host.n);
    FUZZ_EXPECT(!token.n || !memchr(token.p, ';', token.n));
    if (login_read_basic(http_field(request, "Authorization"), &credentials))
        check_credentials(&credentials);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    uint8_t *copy = fuzz_copy(p, n);
    struct admin_credentials credentials;
    struct http_head head;
    size_t size = 0;
    err_free(http_head_size(copy, n, &size));
    if (size && !http_head_read(slice_of(copy, size), &head))
        read_fields(&(struct http_request){.fields = head.fields, .is_tls = n & 1});
    if (login_read_json(slice_of(copy + size, n - size), &credentials))
        check_credentials(&credentials);
    FUZZ_EXPECT(!n || !memcmp(copy, p, n));
    free(copy);
    return 0;
}
