#include "net/proxy_trust.h"

#include "base/buf.h"
#include "kit/test.h"

static bool is_believed(const char *networks, bool authentication, const char *peer)
{
    struct config_security security = {.authentication = authentication,
                                       .proxy_networks = (char *)networks};
    struct addr at;
    EXPECT_OK(proxy_trust_check(&security));
    EXPECT_OK(addr_parse(slice_text(peer), &at));
    err_t e = proxy_trust_admit(&security, &at);
    if (!e) return true;
    EXPECT_ERR(e, ERR_REFUSED);
    return false;
}

TEST(proxy_trust, without_networks_authentication_decides)
{
    EXPECT(is_believed(NULL, false, "10.0.0.1:1"));
    EXPECT(is_believed("", false, "10.0.0.1:1"));
    EXPECT(!is_believed(NULL, true, "127.0.0.1:1"));
    EXPECT(!is_believed("", true, "127.0.0.1:1"));
}

TEST(proxy_trust, only_listed_networks_are_believed)
{
    const char *networks = "192.0.2.7, 10.16.0.0/12,fd00::/8";
    for (int authentication = 0; authentication < 2; authentication++) {
        EXPECT(is_believed(networks, authentication, "192.0.2.7:1"));
        EXPECT(is_believed(networks, authentication, "10.31.255.255:1"));
        EXPECT(is_believed(networks, authentication, "[fd12::1]:1"));
        EXPECT(!is_believed(networks, authentication, "192.0.2.6:1"));
        EXPECT(!is_believed(networks, authentication, "10.32.0.0:1"));
        EXPECT(!is_believed(networks, authentication, "253.0.0.1:1"));
        EXPECT(!is_believed(networks, authentication, "[a10::]:1"));
    }
    EXPECT(is_believed("0.0.0.0/0", true, "198.51.100.1:1"));
}

TEST(proxy_trust, mistakes_in_the_list_are_refused)
{
    char *wrong[] = {"lb.example", "10.0.0.0/33", "10.0.0.0/", "10.0.0/8", "::/129", "::/-1", "/8"};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        EXPECT_ERR(proxy_trust_check(&(struct config_security){.proxy_networks = wrong[i]}),
                   ERR_CONFIG);
    struct buf many = BUF_EMPTY;
    for (int i = 0; i <= PROXY_NETWORKS_MAX; i++)
        buf_put_text(&many, "::1,");
    buf_put_u8(&many, 0);
    EXPECT_ERR(proxy_trust_check(&(struct config_security){.proxy_networks = (char *)many.p}),
               ERR_CONFIG);
    buf_done(&many);
}
