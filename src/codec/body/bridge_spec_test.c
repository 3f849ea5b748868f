#include "codec/body/body_bridges.h"

#include "kit/test.h"

/* The texts of these tests have ' for ". A result is valid until the eighth call after it. */
static struct slice json(const char *text)
{
    static char texts[8][512];
    static size_t next;
    char *out = texts[next++ % 8];
    size_t n = strlen(text);
    for (size_t i = 0; i <= n; i++)
        out[i] = text[i] == '\'' ? '"' : text[i];
    return slice_of(out, n);
}

static void expect_json(struct buf *got, const char *expected)
{
    EXPECT_TEXT(buf_slice(got), (const char *)json(expected).p);
    buf_done(got);
}

static void expect_refusal(err_t e, const char *part)
{
    EXPECT(e);
    if (!strstr(err_text(e), part)) EXPECT_TEXT(slice_text(err_text(e)), part);
    err_free(e);
}

static void expect_merge(const char *base, const char *patch, const char *expected)
{
    struct buf out = BUF_EMPTY;
    EXPECT(!bridge_spec_merge(json(base), json(patch), &out));
    expect_json(&out, expected);
}

TEST(bridge_spec, a_patch_sets_replaces_and_removes_whole_members)
{
    expect_merge("", "", "{}");
    expect_merge("{'a':1,'b':{'x':1},'c':3}", "{'c':null,'b':{'y':null},'0':[],'d':null}",
                 "{'0':[],'a':1,'b':{'y':null}}");
}

TEST(bridge_spec, the_dialect_of_the_servers_becomes_strict_json)
{
    expect_merge("", "{ 'b' : [1.5e3, true,], /* why */ '\\u0061':{7:'\\x41'} }",
                 "{'a':{'7':'A'},'b':[1.5e3,true]}");
}

TEST(bridge_spec, what_is_no_valid_object_is_refused_and_writes_nothing)
{
    static const char *const cases[][2] = {
        {"[]", "an object was expected"},
        {"null", "an object was expected"},
        {"{'a':1,'a':2}", "given twice"},
        {"{'a':1} x", "unexpected text"},
        {"{'a':'\xff'}", "not UTF-8"},
        {"{'a':1-2}", "invalid number"},
        {"{'a':01}", "invalid number"},
        {"{'a':1.}", "invalid number"},
        {"{'a':{{}:1}}", "a key was expected"},
        {"{'a':", "at byte 5"},
        {"{'a':[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[1]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]"
         "]}",
         "too deep"},
    };
    struct buf out = BUF_EMPTY;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        expect_refusal(bridge_spec_merge(SLICE(""), json(cases[i][0]), &out), cases[i][1]);
        EXPECT_EQ(out.n, 0);
    }
    buf_done(&out);
}

TEST(bridge_spec, patches_cannot_add_up_beyond_the_limits)
{
    struct buf base = BUF_EMPTY, out = BUF_EMPTY;
    buf_printf(&base, "{\"a\":\"%*s\"}", BRIDGE_SPEC_MAX_BYTES - 8, "");
    EXPECT(!bridge_spec_merge(SLICE(""), buf_slice(&base), &out));
    expect_refusal(bridge_spec_merge(buf_slice(&base), json("{'b':1}"), &out), "the limit is");
    buf_clear(&base);
    for (int i = 0; i < BRIDGE_SPEC_MAX_MEMBERS; i++)
        buf_printf(&base, "%c\"m%d\":1", i ? ',' : '{', i);
    buf_put_u8(&base, '}');
    EXPECT(!bridge_spec_merge(buf_slice(&base), json("{'b':1,'m0':null}"), &out));
    expect_refusal(bridge_spec_merge(buf_slice(&base), json("{'b':1}"), &out), "more than 64");
    buf_done(&base);
    buf_done(&out);
}

TEST(bridge_spec, a_masked_spec_has_the_names_of_secrets_but_no_value)
{
    struct buf out = BUF_EMPTY;
    struct json_out w;
    json_out_init(&w, &out, JSON_RAW);
    bridge_spec_put_masked(&w, json("{'secret':'s','secretHeaders':{'A':'s'},'secretKey':['s'],"
                                    "'tokenHash':'s','url':'u'}"));
    expect_json(&out, "{'secret':'***','secretHeaders':{'A':'***'},'secretKey':'***',"
                      "'tokenHash':'***','url':'u'}");
}

static void expect_audited(const char *patch, const char *expected)
{
    struct buf out = BUF_EMPTY;
    struct json_out w;
    json_out_init(&w, &out, JSON_RAW);
    bridge_spec_put_audited(&w, json(patch));
    expect_json(&out, expected);
}

TEST(bridge_spec, the_audit_log_gets_only_source_and_target)
{
    expect_audited("{'topic':'T','sekret':'s','sql':null,'url':'https://h:1/s?s'}",
                   "{'topic':'T','sekret':'***','sql':null,'url':'https://h:1'}");
    expect_audited("{'url':'https://u:s@h/'}", "{'url':'***'}");
    expect_audited("s", "{}");
}

static err_t check_update(const char *base, const char *patch)
{
    struct buf merged = BUF_EMPTY;
    EXPECT(!bridge_spec_merge(json(base), json(patch), &merged));
    err_t e = bridge_spec_check_secrets(json(base), json(patch), buf_slice(&merged));
    buf_done(&merged);
    return e;
}

TEST(bridge_spec, a_stored_secret_does_not_move_to_another_server)
{
    const char *rule = "{'secret':'s','secretHeaders':{'A':'s'},'url':'https://a/x'}";
    const char *mirror = "{'namesrv':'a:1','secretKey':'s'}";
    EXPECT(!check_update(rule, "{'url':'https://a/y?z'}"));
    EXPECT(!check_update(rule, "{'url':'https://b/x','secret':'t','secretHeaders':null}"));
    expect_refusal(check_update(rule, "{'url':'https://b/x','secret':'t'}"), "secretHeaders");
    expect_refusal(check_update(rule, "{'url':'http://a/x'}"), "another server");
    expect_refusal(check_update(rule, "{'url':'https://a:8/x'}"), "another server");
    expect_refusal(check_update(rule, "{'url':'https://a@b/x'}"), "another server");
    expect_refusal(check_update(rule, "{'url':null}"), "another server");
    EXPECT(!check_update(mirror, "{'topics':['T']}"));
    expect_refusal(check_update(mirror, "{'namesrv':'a:1;b:1'}"), "secretKey");
    expect_refusal(check_update(mirror, "{'secretKey':'***'}"), "only stands for a secret");
}

TEST(bridge_spec, a_diff_has_what_differs_and_each_secret_that_is_known)
{
    struct buf out = BUF_EMPTY;
    bridge_spec_diff(json("{'a':1,'b':2,'c':3,'secret':'***','secretKey':'***','tokenHash':'***'}"),
                     json("{'a':1,'b':4,'d':5,'secret':'***','secretKey':'k'}"), &out);
    expect_json(&out, "{'b':4,'d':5,'secretKey':'k','c':null,'tokenHash':null}");
}

TEST(bridge_spec, each_secret_keeps_the_version_of_the_change_that_set_it)
{
    struct buf out = BUF_EMPTY;
    bridge_spec_stamp_secrets(json("{'secret':'1','secretHeaders':'1','secretKey':'1'}"),
                              json("{'a':1,'secretHeaders':null,'secretKey':'k'}"), SLICE("2"),
                              &out);
    expect_json(&out, "{'secret':'1','secretKey':'2'}");
}

TEST(bridge_list, a_list_with_one_bad_definition_is_refused_as_a_whole)
{
    static const char *const bad[] = {
        "{}",
        "{'bridges':null}",
        "{'bridges':[null]}",
        "{'bridges':[{'kind':'pipe','name':'a','spec':{}}]}",
        "{'bridges':[{'kind':'rule','name':'a b','spec':{}}]}",
        "{'bridges':[{'kind':'rule','name':'a'}]}",
        "{'bridges':[{'kind':'rule','name':'a','spec':{}},{'kind':'rule','name':'b','spec':1}]}",
    };
    struct arena arena = ARENA_EMPTY;
    struct bridge_list list;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        expect_refusal(bridge_list_decode(json(bad[i]), &arena, &list), "at byte");
    EXPECT(!bridge_list_decode(json("{'later':1,'bridges':[{'kind':'rule','later':1,'name':'a',"
                                    "'spec':{ 'b':1, 'a':2 }}]}"),
                               &arena, &list));
    EXPECT_EQ(list.count, 1);
    EXPECT_TEXT(list.items[0].definition.spec, "{\"a\":2,\"b\":1}");
    arena_done(&arena);
}
