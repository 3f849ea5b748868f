#include "event/event_kit.h"

#include "codec/bytes/compress.h"
#include "event/json_path.h"

/* `expected` is the selected value as JSON, or the text of the error. */
static void expect_selected(const struct message *m, const char *text, const char *expected)
{
    struct event event;
    struct json_path *path;
    const struct json_value *value;
    struct buf out = BUF_EMPTY;
    event_open(&event, m);
    EXPECT_OK(json_path_compile(slice_text(text), &path));
    err_t e = json_path_evaluate(path, &event, &value);
    if (e)
        buf_put_text(&out, err_text(e));
    else
        json_value_write(value, &out);
    EXPECT_TEXT(buf_slice(&out), JSON(expected));
    err_free(e);
    buf_done(&out);
    json_path_free(path);
    event_close(&event);
}

TEST(event, shows_a_plain_message_as_a_cloudevent)
{
    struct message m = sample_message(SLICE("{\"a\": 1}"));
    expect_selected(&m, "$",
                    "{'specversion':'1.0','id':'ID1','source':'/topics/Orders','type':'paid',"
                    "'time':'2023-11-14T22:13:20.123Z','datacontenttype':'application/json',"
                    "'partitionkey':'g','rocketmqkeys':'k1 k2','topic':'Orders','tag':'paid',"
                    "'keys':['k1','k2'],'messageGroup':'g','properties':{'UNIQ_KEY':'ID1',"
                    "'TAGS':'paid','KEYS':'k1 k2','__SHARDINGKEY':'g','price':'12.5'},"
                    "'data':{'a':1}}");
}

TEST(event, a_bare_message_has_its_offset_id_and_no_time)
{
    struct message m = {.topic = SLICE("a|b%"), .log_offset = 255};
    expect_selected(&m, "$",
                    "{'specversion':'1.0','id':'000000000000000000000000000000FF',"
                    "'source':'/topics/a%7Cb%25','type':'rocketmq.message',"
                    "'datacontenttype':'application/octet-stream','topic':'a|b%','properties':{}}");
}

TEST(event, ignores_attributes_that_a_producer_wrote_wrongly)
{
    struct message m = sample_message(SLICE("1"));
    m.properties = slice_text(JSON("specversion\0011.0\2id\1e\2source\1/s\2type\1t\2time\1noon\2"
                                   "USEREXT_KEY\1{'ok':1,'A\\r':1,'id':'x','list':[],'tag':'y'}"));
    expect_selected(&m, "$.id", "'e'");
    expect_selected(&m, "$.ok", "1");
    expect_selected(&m, "$.time", "the message has no $.time");
    expect_selected(&m, "$.list", "the message has no $.list");
    expect_selected(&m, "$.tag", "the message has no $.tag");
    m.properties = SLICE("type\1t\2odd\1a\xFF");
    expect_selected(&m, "$.type", "'rocketmq.message'");
    expect_selected(&m, "$.properties.odd", "'a\xEF\xBF\xBD'");
}

TEST(event, data_is_json_or_text_or_base64)
{
    struct message m = sample_message(SLICE("{a}"));
    expect_selected(&m, "$.data", "'{a}'");
    expect_selected(
        &m, "$.data.a",
        "the message has no $.data.a (the body is not JSON: a name in double quotes was "
        "expected at character 2)");
    m.body = SLICE("\xFF\x00");
    expect_selected(&m, "$.data_base64", "'/wA='");
    m.body = SLICE("42");
    m.properties = SLICE("datacontenttype\1text/plain");
    expect_selected(&m, "$.data", "'42'");
    m.properties = SLICE("datacontenttype\1application/x-www-form-urlencoded");
    expect_selected(&m, "$.data", "42");
}

TEST(event, a_blank_that_stands_for_an_empty_body_is_no_data)
{
    struct message m = sample_message(SLICE(" "));
    expect_selected(&m, "$.data", "' '");
    m.properties = SLICE("EMPTY_BODY\1true\2datacontenttype\1a/b");
    expect_selected(&m, "$.data", "the message has no $.data (the body is empty)");
}

TEST(event, inflates_the_body_only_when_it_is_read)
{
    struct buf packed = BUF_EMPTY;
    EXPECT_OK(compress_body(COMPRESSION_ZLIB_OLD, 1, SLICE("[5]"), &packed));
    struct message m = sample_message(buf_slice(&packed));
    m.sys_flag = SYS_FLAG_COMPRESSED;
    expect_selected(&m, "$.data[0]", "5");
    m.body.n = 3;
    expect_selected(&m, "$.tag", "'paid'");
    struct event event;
    struct slice body;
    event_open(&event, &m);
    EXPECT_ERR(event_body(&event, &body), ERR_BODY);
    event_close(&event);
    buf_done(&packed);
}

TEST(json_path, selects_by_name_index_and_wildcard)
{
    struct message m = sample_message(
        slice_text(JSON("{'a':[{'n':1},{'m':2},{'n':[3]}],'b.c':{'d':null},'x':1,'x':2,'':7}")));
    static const char *const cases[][2] = {
        {"$.data.a[0].n", "1"},
        {"$['data'][\"b.c\"].d", "null"},
        {"$.data['']", "7"},
        {"$.data.x", "2"},
        {"$.data.a[-1].n[0]", "3"},
        {"$.data.a[*].n", "[1,[3]]"},
        {"$.data.a[*].*", "[1,2,[3]]"},
        {"$.data.a[*].z", "[]"},
        {"$.keys[1]", "'k2'"},
        {"$.data.a[3].n", "the message has no $.data.a[3]"},
        {"$.data.a[-4]", "the message has no $.data.a[-4]"},
        {"$.data.x[*]", "the message has no $.data.x[*]"},
        {"$.data[0]", "the message has no $.data[0]"},
    };
    for (size_t i = 0; i < COUNT(cases); i++)
        expect_selected(&m, cases[i][0], cases[i][1]);
}

TEST(json_path, refuses_with_position_and_reason)
{
    static const char *const cases[][2] = {
        {"", "a path must start with $ at character 1"},
        {"$.data.", "a name was expected at character 8"},
        {"$..a", "recursive descent (..) is not supported at character 3"},
        {"$.data[?(@.a)]", "filter expressions are not supported at character 8"},
        {"$.data[1:2]", "']' was expected at character 9"},
        {"$.data[99999999999]", "an index, a name in quotes or * was expected at character 8"},
        {"$.data['\xC3\xA9", "a closing quote was expected at character 10"},
        {"$.data x", "'.' or '[' was expected at character 7"},
        {"$.orderId", "events have no field \"orderId\" (the body is $.data) at character 2"},
    };
    struct json_path *path;
    for (size_t i = 0; i < COUNT(cases); i++)
        expect_error_text(json_path_compile(slice_text(cases[i][0]), &path), cases[i][1]);
}

TEST(json_path, renders_a_string_without_quotes_and_within_the_limit)
{
    struct message m = sample_message(SLICE("\"a\\nb\""));
    struct event event;
    struct json_path *path;
    struct buf out = BUF_EMPTY;
    bool is_json = true;
    event_open(&event, &m);
    EXPECT_OK(json_path_compile(SLICE("$.data"), &path));
    EXPECT_ERR(json_path_render(path, &event, 2, &out, &is_json), ERR_INVALID);
    EXPECT_OK(json_path_render(path, &event, 3, &out, &is_json));
    EXPECT_TEXT(buf_slice(&out), "a\nb");
    EXPECT(!is_json);
    buf_done(&out);
    json_path_free(path);
    event_close(&event);
}
