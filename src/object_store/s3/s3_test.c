/* What the real servers of tests/system/storage/object_store do not show. */
#include "base/text.h"
#include "kit/test.h"
#include "object_store/s3/bucket.h"
#include "object_store/s3/credentials/profile.h"
#include "object_store/s3/reply.h"
#include "object_store/s3/signature.h"

TEST(s3, signs_the_get_example_of_aws)
{
    static const struct s3_credentials credentials = {
        "AKIAIOSFODNN7EXAMPLE", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", ""};
    struct s3_signing signing = {
        .credentials = &credentials,
        .region = "us-east-1",
        .method = "GET",
        .path = SLICE("/test.txt"),
        .payload_hash = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855",
        .time_s = 1369353600,
    };
    struct buf headers = BUF_EMPTY;
    s3_add_header(&headers, "host", SLICE("examplebucket.s3.amazonaws.com"));
    s3_add_header(&headers, "range", SLICE("bytes=0-9"));
    s3_sign(&signing, &headers);
    EXPECT(text_contains(buf_slice(&headers),
                         "=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41"));
    buf_done(&headers);
}

TEST(s3, finds_the_region_in_the_endpoint)
{
    const char *hosts[] = {"s3.eu-west-1.amazonaws.com", "s3-eu-west-1.amazonaws.com/",
                           "https://s3.dualstack.eu-west-1.amazonaws.com",
                           "bucket.vpce-1a-2.s3.eu-west-1.vpce.amazonaws.com"};
    for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++) {
        struct object_store_options options = {
            .endpoint = hosts[i], .bucket = "mq-2", .is_host_style = true};
        struct s3_bucket bucket;
        EXPECT_OK(s3_bucket_init(&bucket, &options, fs_real()));
        EXPECT_TEXT(slice_text(bucket.region), "eu-west-1");
        EXPECT(slice_starts(buf_slice(&bucket.address.origin), SLICE("https://mq-2.")) &&
               !bucket.address.path.n);
        s3_bucket_done(&bucket);
    }
}

TEST(s3, reads_one_profile)
{
    struct slice text =
        SLICE("k=0\n[ profile a ] ; Note\r\nK = x#y== # Note\r\nkey=2\n#k=3\n[ab]\nk=4");
    EXPECT_TEXT(s3_profile_value(text, "a", "k"), "x#y==");
    EXPECT_TEXT(s3_profile_value(text, "ab", "k"), "4");
    EXPECT_EQ(s3_profile_value(text, "default", "k").n, 0);
}

static bool accepts(enum object_method method, int status, const char *header, const char *body)
{
    struct object_call call = {.method = method, .key = "a/", .offset = 2, .size = 3};
    struct s3_reply reply = {.call = &call, .status = status};
    EXPECT(s3_reply_add_header(&reply, slice_text(header)));
    s3_reply_add_body(&reply, slice_text(body));
    err_t e = s3_reply_finish(&reply);
    bool is_accepted = !e;
    EXPECT(err_code(e) != ERR_NOT_FOUND);
    err_free(e);
    s3_reply_done(&reply);
    buf_done(&call.result);
    return is_accepted;
}

TEST(s3, accepts_only_the_requested_range)
{
    EXPECT(accepts(OBJECT_GET, 200, "Content-Range: bytes 2-4/9\r\n", "cde"));
    EXPECT(accepts(OBJECT_GET, 206, "Content-Range: bytes 2-3/4\r\n", "cd"));
    EXPECT(!accepts(OBJECT_GET, 200, "", "abc"));
    EXPECT(!accepts(OBJECT_GET, 200, "", "abcdefghi"));
    EXPECT(!accepts(OBJECT_GET, 206, "Content-Range: bytes 2-3/9\r\n", "cd"));
    EXPECT(!accepts(OBJECT_GET, 206, "Content-Range: bytes 2-4/9\r\n", "cd"));
    EXPECT(!accepts(OBJECT_GET, 206, "Content-Range: bytes 0-2/9\r\n", "abc"));
}

TEST(s3, status_200_alone_is_no_success)
{
    EXPECT(accepts(OBJECT_LIST, 200, "", "<IsTruncated>false</IsTruncated></ListBucketResult>"));
    EXPECT(!accepts(OBJECT_LIST, 200, "", "<IsTruncated>true</IsTruncated></ListBucketResult>"));
    EXPECT(!accepts(OBJECT_LIST, 200, "", "<IsTruncated>false</IsTruncated><Contents>"));
    EXPECT(!accepts(OBJECT_LIST, 200, "", "<html>Sign in</html>"));
    EXPECT(!accepts(OBJECT_PUT, 200, "", "<html>Sign in</html>"));
    EXPECT(!accepts(OBJECT_PUT, 200, "", "<Error><Code>InternalError</Code></Error>"));
}
