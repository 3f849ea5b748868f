#include "console/api/invocation.h"
#include "console/api/request_fixture.h"
#include "kit/test.h"

static void expect_line(const char *method, const char *target, const char *body,
                        const char *expected)
{
    struct api_input in;
    struct buf line = BUF_EMPTY;
    EXPECT_OK(read_request(method, target, body, &in));
    api_invocation_print(&in, &(struct api_options){.namesrv = "127.0.0.1:9876"}, &line);
    EXPECT_TEXT(buf_slice(&line), expected);
    buf_done(&line);
    api_input_done(&in);
}

TEST(api_invocation, words_come_in_the_commands_order_and_switches_only_when_on)
{
    expect_line("GET", API_PREFIX "/topics?all=false&page=2", NULL, "skylark admin topic list");
    expect_line("GET", API_PREFIX "/why/message?group=g&id=i&topic=t", NULL,
                "skylark admin why message t i g");
    expect_line("GET", API_PREFIX "/groups/g/offsets/t/preview?to=-2h&brokerAddr=h:1", NULL,
                "skylark admin group reset-offset g t --to -2h --dry-run -b h:1");
}

TEST(api_invocation, a_word_with_a_leading_dash_follows_two_dashes)
{
    expect_line("DELETE", API_PREFIX "/groups/--yes?keepOffset=true", NULL,
                "skylark admin group delete --keepOffset -- --yes");
}

TEST(api_invocation, secrets_are_not_shown)
{
    expect_line("POST", API_PREFIX "/users", "{\"username\":\"u\",\"password\":\"hunter2\"}",
                "skylark admin user create u --passwordFile FILE");
    expect_line("PATCH", API_PREFIX "/brokers/h:1/config",
                "{\"value\":\"hunter2\",\"key\":\"etcdPassword\"}",
                "skylark admin broker config set etcdPassword \"${SECRET:?}\" -b h:1");
}
