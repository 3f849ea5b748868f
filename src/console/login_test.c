#include "kit/test.h"

#include "console/login.h"

#include <stdio.h>

TEST(login, reads_a_name_and_a_password_and_nothing_else)
{
    const char *refused[] = {
        "",
        "[]",
        "{\"username\":\"a\"}",
        "{\"username\":\"\",\"password\":\"b\"}",
        "{\"username\":\"a\",\"password\":1}",
        "{\"username\":\"a\\u0000b\",\"password\":\"b\"}",
        "{\"username\":\"a\",\"password\":\"b\",\"username\":\"c\"}",
        "{\"username\":\"a\",\"password\":\"b\",\"more\":\"c\"}",
        "{\"username\":\"a\",\"password\":\"b\"}{}",
    };
    struct admin_credentials read;
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        if (login_read_json(slice_text(refused[i]), &read)) fail_msg("%s", refused[i]);
    }
    EXPECT(login_read_json(SLICE("{\"password\":\"\\\"\\u00e9\", \"username\":\"a\"}"), &read));
    assert_string_equal(read.access_key, "a");
    assert_string_equal(read.secret_key, "\"\xc3\xa9");
}

static bool reads_lengths(int name_bytes, int password_bytes)
{
    char body[2048];
    struct admin_credentials read;
    snprintf(body, sizeof body, "{\"username\":\"%0*d\",\"password\":\"%0*d\"}", name_bytes, 0,
             password_bytes, 0);
    return login_read_json(slice_text(body), &read);
}

TEST(login, refuses_texts_that_would_be_cut)
{
    EXPECT(reads_lengths(255, 1024));
    EXPECT(!reads_lengths(256, 1) && !reads_lengths(1, 1025));
}

TEST(login, a_basic_password_may_have_colons)
{
    struct admin_credentials read;
    EXPECT(login_read_basic(SLICE("bAsIc  YTpiOmM="), &read));
    assert_string_equal(read.access_key, "a");
    assert_string_equal(read.secret_key, "b:c");
    const char *refused[] = {NULL,         "Basic",      "Bearer YTpi",   "Basic !!!!",
                             "Basic YWJj", "Basic YTo=", "Basic YQBiOmM="};
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        if (login_read_basic(slice_text(refused[i]), &read)) fail_msg("%zu", i);
    }
}

static struct slice token_in(const char *fields)
{
    return login_find_token(&(struct http_request){.fields = slice_text(fields)});
}

TEST(login, finds_the_cookie_of_its_own_port)
{
    EXPECT_TEXT(token_in("Host: a:1\r\nCookie: skylark_session_12=x; skylark_session_1=y\r\n"),
                "y");
    EXPECT_TEXT(token_in("Host: a\r\nCookie: skylark_session=x;__Secure-skylark_session=y\r\n"),
                "y");
    EXPECT_TEXT(token_in("Host: a\r\nCookie: my_skylark_session=x; a=skylark_session=y\r\n"), "");
    EXPECT_TEXT(token_in("Host: a\r\n"), "");
}
