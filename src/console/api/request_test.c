#include "console/api/request_fixture.h"
#include "kit/test.h"

#define V1 API_PREFIX

TEST(api_request, decodes_the_path_after_splitting_it_and_plus_only_in_the_query)
{
    struct api_input in;
    EXPECT_OK(read_request("HEAD", V1 "/users/a%2Fb+%25?cluster=x+y%26", NULL, &in));
    EXPECT_TEXT(slice_text(in.route->command), "user show");
    EXPECT_TEXT(api_input_value(&in, "username"), "a/b+%");
    EXPECT_TEXT(api_input_value(&in, "cluster"), "x y&");
    api_input_done(&in);
}

TEST(api_request, an_integer_may_be_written_with_a_fraction_or_an_exponent)
{
    const char *body = "{\"queues\":4.0,\"readQueueNums\":1.6e1}";
    struct api_input in;
    EXPECT_OK(read_request("PATCH", V1 "/topics/t", body, &in));
    EXPECT_TEXT(api_input_value(&in, "queues"), "4");
    EXPECT_TEXT(api_input_value(&in, "readQueueNums"), "16");
    api_input_done(&in);
}

TEST(api_request, refuses_with_the_status_and_the_reason)
{
    static const struct {
        const char *method, *target, *body;
        int status;
        const char *reason;
    } cases[] = {
        {"GET", V1 "/topics/", NULL, 404, "no such path"},
        {"GET", V1 "x/topics", NULL, 404, "no such path"},
        {"PUT", V1 "/topics/t", NULL, 405, "GET, HEAD, PATCH, DELETE"},
        {"GET", V1 "/groups/g/offsets/t/reset", NULL, 405, "only POST"},
        {"GET", V1 "/topics/%DLQ%g", NULL, 400, "%25"},
        {"GET", V1 "/topics/a%2", NULL, 400, "%25"},
        {"GET", V1 "/topics/a%0A", NULL, 400, "control character"},
        {"GET", V1 "/topics/a.b", NULL, 400, "must match"},
        {"GET", V1 "/users/%ff", NULL, 400, "UTF-8"},
        {"GET", V1 "/topics?q=%00", NULL, 400, "control character"},
        {"GET", V1 "/topics?namesrv=a:1", NULL, 400, "unknown query parameter"},
        {"GET", V1 "/topics/t?page=1", NULL, 400, "unknown query parameter"},
        {"GET", V1 "/topics/t?topic=u", NULL, 400, "unknown query parameter"},
        {"GET", V1 "/groups/g/scale?apply=auto", NULL, 400, "unknown query parameter"},
        {"GET", V1 "/topics?all=1", NULL, 400, "true|false"},
        {"GET", V1 "/topics?page=0", NULL, 400, "from 1 to"},
        {"GET", V1 "/topics?pageSize=1001", NULL, 400, "from 1 to 1000"},
        {"GET", V1 "/topics?page=1&page=2", NULL, 400, "twice"},
        {"GET", V1 "/topics?sort=-", NULL, 400, "no column"},
        {"GET", V1 "/topics?sort", NULL, 400, "empty"},
        {"GET", V1 "/why/send", NULL, 400, "topic is required"},
        {"POST", V1 "/topics", "[]", 400, "JSON object"},
        {"POST", V1 "/topics", "{\"topic\":\"t\"", 400, "not JSON"},
        {"POST", V1 "/topics", "{\"topic\":\"t\"}x", 400, "not JSON"},
        {"POST", V1 "/topics", "{\"topic\":1}", 400, "a string"},
        {"POST", V1 "/topics", "{\"topic\":\"t\",\"queues\":\"1\"}", 400, "an integer"},
        {"POST", V1 "/topics", "{\"topic\":\"t\",\"queues\":1.5}", 400, "an integer"},
        {"POST", V1 "/topics", "{\"topic\":\"t\",\"queues\":1e999}", 400, "an integer"},
        {"POST", V1 "/topics", "{\"topic\":\"t\",\"order\":null}", 400, "true or false"},
        {"POST", V1 "/users", "{\"username\":\"u\",\"passwordFile\":\"f\"}", 400, "unknown member"},
        {"PATCH", V1 "/topics/t", "{}", 400, "nothing to change"},
        {"PATCH", V1 "/brokers/b/config", "{\"key\":\"a\",\"value\":\"1\\nb=2\"}", 400, "control"},
        {"POST", V1 "/dead-letters/g/resend", "{\"all\":false}", 400, "exactly one"},
        {"POST", V1 "/dead-letters/g/resend", "{\"all\":true,\"ids\":[\"a\"]}", 400, "exactly one"},
        {"POST", V1 "/dead-letters/g/resend", "{\"ids\":[]}", 400, "empty"},
        {"POST", V1 "/topics/t/webhook?a=1", NULL, 400, "token is required"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct api_input in;
        err_t e = read_request(cases[i].method, cases[i].target, cases[i].body, &in);
        if (!e || !strstr(err_text(e), cases[i].reason))
            fail_msg("%s: %s", cases[i].target, e ? err_text(e) : "accepted");
        EXPECT_EQ(in.status, cases[i].status);
        err_free(e);
        api_input_done(&in);
    }
}

static int status_of_resend(size_t id_count, size_t id_chars)
{
    struct buf body = BUF_EMPTY;
    struct api_input in;
    buf_put_text(&body, "{\"ids\":[");
    for (size_t i = 0; i < id_count; i++) {
        buf_put_text(&body, i ? ",\"" : "\"");
        for (size_t k = 0; k < id_chars; k++) {
            buf_put_text(&body, "\xe4\xb8\xad");
        }
        buf_put_u8(&body, '"');
    }
    buf_put(&body, "]}", 3);
    err_t e = read_request("POST", V1 "/dead-letters/g/resend", (const char *)body.p, &in);
    int status = e ? in.status : 0;
    err_free(e);
    api_input_done(&in);
    buf_done(&body);
    return status;
}

TEST(api_request, limits_count_characters_elements_and_bytes)
{
    EXPECT_EQ(status_of_resend(1, 255), 0);
    EXPECT_EQ(status_of_resend(1, 256), 400);
    EXPECT_EQ(status_of_resend(1000, 1), 0);
    EXPECT_EQ(status_of_resend(1001, 1), 400);
    EXPECT_EQ(status_of_resend(1000, 255), 413);
}

TEST(api_request, csv_has_all_rows_unless_a_page_is_named)
{
    static const struct {
        const char *target;
        int64_t page_size;
    } cases[] = {
        {V1 "/topics", 50},
        {V1 "/topics?format=csv", 0},
        {V1 "/topics?format=csv&page=1", 50},
        {V1 "/topics?format=csv&pageSize=7", 7},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct api_input in;
        EXPECT_OK(read_request("GET", cases[i].target, NULL, &in));
        EXPECT_EQ(in.selection.page_size, cases[i].page_size);
        api_input_done(&in);
    }
}
