/* The parsers, and the choice of a source. URLs are only compared here: nothing is requested. */
#include "kit/test.h"
#include "object_store/s3/credentials/profile.h"
#include "object_store/s3/credentials/source.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

TEST(s3_credentials, reads_the_forms_of_the_aws_cli)
{
    struct slice text = SLICE("\xEF\xBB\xBF[profile \"a b\"]\nregion: eu\ns3 =\n  region = no\n"
                              "credential_process = get '#1' ;x\n  --more\n[DEFAULT]\nk=a:b\n");
    EXPECT_TEXT(s3_profile_value(text, "a b", "region"), "eu");
    EXPECT_TEXT(s3_profile_value(text, "a b", "credential_process"), "get '#1' ;x\n  --more");
    EXPECT_TEXT(s3_profile_value(text, "a b", "k"), "a:b");
    EXPECT_EQ(s3_profile_value(text, "absent", "k").n, 0);
}

TEST(s3_credentials, splits_a_command_without_expanding_it)
{
    struct buf words = BUF_EMPTY;
    EXPECT(s3_split_command(SLICE(" \"a b\"  c\\ d '' '\\'$X \"\\\"\\n\""), &words));
    EXPECT(slice_eq(buf_slice(&words), SLICE("a b\0c d\0\0\\$X\0\"\\n\0")));
    EXPECT(!s3_split_command(SLICE("a 'b"), &words));
    buf_done(&words);
}

static int64_t expiry_of(const char *value)
{
    char text[200];
    struct s3_credentials credentials = {.expiry_s = -1};
    snprintf(text, sizeof text,
             "{\"AccessKeyId\":\"a\",\"SecretAccessKey\":\"b\",\"Expiration\":%s}", value);
    err_free(s3_credentials_parse_json(slice_text(text), false, &credentials));
    return credentials.expiry_s;
}

TEST(s3_credentials, reads_an_expiry_in_any_zone)
{
    EXPECT_EQ(expiry_of("\"2001-09-09T01:46:40Z\""), 1000000000);
    EXPECT_EQ(expiry_of("\"2001-09-09T09:46:40.123456789+08:00\""), 1000000000);
    EXPECT_EQ(expiry_of("\"2001-09-09 00:16:40-0130\""), 1000000000);
    EXPECT_EQ(expiry_of("null"), INT64_MAX);
    EXPECT_EQ(expiry_of("\"2001-09-09\""), -1);
}

/* With only these variables, the source's URL or the error must contain `expected`. */
static void expect_choice(const char *first, const char *second, const char *expected)
{
    const char *variables[] = {"HOME=/nonexistent", first, second, NULL};
    char **saved = environ;
    struct s3_source source = {0};
    struct s3_credentials keys;
    environ = (char **)variables;
    err_t e = s3_source_find(fs_real(), "eu-west-1", &source, &keys);
    environ = saved;
    const char *found = e ? err_text(e) : (const char *)source.target.p;
    if (!strstr(found, expected)) fail_msg("%s: %s", first, found);
    err_free(e);
    s3_source_done(&source);
}

#define RELATIVE "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI="
#define FULL "AWS_CONTAINER_CREDENTIALS_FULL_URI="

TEST(s3_credentials, chooses_the_container_url_as_a_string)
{
    expect_choice(RELATIVE "/v2/id", NULL, "http://169.254.170.2/v2/id");
    expect_choice(RELATIVE "v2", NULL, "must start with /");
    expect_choice(RELATIVE "/v2/id", "AWS_PROFILE=typo", "profile typo: /nonexistent/.aws/");
    expect_choice(FULL "no URL", NULL, "must be a URL");
    expect_choice("AWS_WEB_IDENTITY_TOKEN_FILE=/token", NULL, "needs AWS_ROLE_ARN");
}
