#include "kit/test.h"

#include "console/console.h"
#include "console/same_site.h"

#include <stdio.h>

static bool knows(const char *host)
{
    char fields[128];
    snprintf(fields, sizeof fields, "Host: %s\r\n", host);
    struct http_request request = {.fields = slice_text(fields)};
    return same_site_knows_host(&request, "mq.example.org, other,,");
}

TEST(same_site, knows_addresses_localhost_and_listed_names)
{
    EXPECT(knows("127.0.0.1:8082") && knows("192.0.2.7") && knows("[::1]:8082") && knows("[::1]"));
    EXPECT(knows("LocalHost:1") && knows("MQ.example.org") && knows("other:443"));
}

TEST(same_site, knows_no_name_that_only_resembles_one)
{
    const char *hosts[] = {"",
                           ":8082",
                           "example.org",
                           "a.mq.example.org",
                           "localhost.example.org",
                           "127.0.0.1.example.org",
                           "localhost@example.org",
                           "localhost:1:2",
                           "localhost:123456",
                           "::1",
                           "[localhost]"};
    for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++) {
        if (knows(hosts[i])) fail_msg("%s", hosts[i]);
    }
}

TEST(same_site, tells_other_origins_from_its_own)
{
    static const struct {
        const char *fields;
        bool is_foreign, is_foreign_for_pages;
    } cases[] = {
        {"Accept: */*", false, false},
        {"Origin: http://mq:8082", false, false},
        {"Origin: https://mq:8082\r\nSec-Fetch-Site: same-origin", false, false},
        {"Referer: http://mq:8082/topics", false, false},
        {"Sec-Fetch-Site: none", false, false},
        {"Referer: http://wiki/mq:8082", true, false},
        {"Sec-Fetch-Site: cross-site\r\nSec-Fetch-Dest: document", true, false},
        {"Sec-Fetch-Site: cross-site\r\nSec-Fetch-Dest: iframe", true, true},
        {"Sec-Fetch-Site: same-site\r\nSec-Fetch-Dest: script", true, true},
        {"Origin: http://mq:8083", true, true},
        {"Origin: http://mq:8082.example.org", true, true},
        {"Origin: null\r\nSec-Fetch-Site: same-origin", true, true},
        {"Origin:", true, true},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char fields[128];
        snprintf(fields, sizeof fields, "Host: mq:8082\r\n%s\r\n", cases[i].fields);
        struct http_request request = {.fields = slice_text(fields)};
        if (same_site_is_foreign(&request, false) != cases[i].is_foreign ||
            same_site_is_foreign(&request, true) != cases[i].is_foreign_for_pages)
            fail_msg("%s", cases[i].fields);
    }
}

TEST(same_site, a_plaintext_page_is_foreign_to_a_tls_request)
{
    struct http_request request = {.fields = SLICE("Host: mq\r\nOrigin: http://mq\r\n")};
    EXPECT(!same_site_is_foreign(&request, false));
    request.is_tls = true;
    EXPECT(same_site_is_foreign(&request, false));
}

TEST(same_site, allowed_hosts_are_plain_names)
{
    EXPECT_OK(console_check_hosts(NULL));
    EXPECT_OK(console_check_hosts("a.example.org, b_1"));
    EXPECT_ERR(console_check_hosts("a,*.example.org"), ERR_CONFIG);
    EXPECT_ERR(console_check_hosts("a:8082"), ERR_CONFIG);
}
