#include "event/event_kit.h"

#include "event/pattern.h"

static err_t match(struct slice text, struct slice body, struct buf *why, bool *out)
{
    struct message m = sample_message(body);
    struct event event;
    struct pattern *pattern;
    event_open(&event, &m);
    EXPECT_OK(pattern_compile(text, &pattern));
    err_t e = pattern_match(pattern, &event, why, out);
    pattern_free(pattern);
    event_close(&event);
    return e;
}

static bool matches(const char *pattern, const char *body)
{
    bool result = false;
    EXPECT_OK(match(slice_text(JSON(pattern)), slice_text(JSON(body)), NULL, &result));
    return result;
}

static bool value_matches(const char *list, const char *value)
{
    char pattern[200], body[200];
    snprintf(pattern, sizeof pattern, "{'data':{'x':%s}}", list);
    snprintf(body, sizeof body, "{'x':%s}", value);
    return matches(pattern, body);
}

TEST(pattern, each_condition_accepts_one_value_and_rejects_another)
{
    static const char *const cases[][3] = {
        {"['a','b']", "'b'", "'B'"},
        {"['5']", "'5'", "5"},
        {"[5]", "5.0", "'5'"},
        {"[0]", "-0", "false"},
        {"[9007199254740993]", "9007199254740993", "9007199254740992"},
        {"[true]", "true", "'true'"},
        {"[null]", "null", "''"},
        {"['a']", "['b',['a']]", "[]"},
        {"[{'prefix':'1'}]", "'12'", "12"},
        {"[{'suffix':'.png'}]", "'.png'", "'png'"},
        {"[{'anything-but':'a'}]", "1", "'a'"},
        {"[{'anything-but':[1,2]}]", "[1,3]", "[2.0,1]"},
        {"[{'anything-but':{'prefix':'a'}}]", "'ba'", "'ab'"},
        {"[{'anything-but':{'suffix':'a'}}]", "'ab'", "{}"},
        {"[{'numeric':['>',0,'<=',5]}]", "5", "0"},
        {"[{'numeric':['>=',-1e9,'<',5]}]", "-1e9", "5"},
        {"[{'numeric':['>',1700000000]}]", "1700000001", "1700000000"},
        {"[{'numeric':['<',1700000000000001]}]", "1700000000000000", "1700000000000001"},
        {"[{'numeric':['=',1]}]", "1.00000001", "1.000001"},
        {"[{'numeric':['!=',1]}]", "1e999", "'2'"},
        {"[{'cidr':'10.0.0.128/25'}]", "'10.0.0.255'", "'10.0.0.127'"},
        {"[{'cidr':'10.0.0.1/32'}]", "'10.0.0.1'", "'10.0.0.1:80'"},
        {"[{'cidr':'10.1.2.3'}]", "'10.1.2.3'", "'10.1.2.2'"},
        {"[{'cidr':'fd00::1'}]", "'FD00:0::1'", "'fd00::'"},
        {"[{'cidr':'0.0.0.0/0'}]", "'192.0.2.1'", "'fd00::1'"},
        {"[{'cidr':'2001:db8::/33'}]", "'2001:DB8:7fff::1'", "'2001:db8:8000::1'"},
        {"{'y':[{'exists':true}]}", "{'y':null}", "{'z':1}"},
        {"{'y':[{'exists':false}]}", "3", "{'y':{}}"},
        {"{'y':[{'anything-but':1}]}", "{'y':2}", "{}"},
        {"{'y':[{'exists':false},1]}", "{'y':1}", "{'y':2}"},
        {"{'a':[1],'b':[2]}", "[{'a':0},{'a':1,'b':2}]", "[{'a':1},{'b':2}]"},
    };
    for (size_t i = 0; i < COUNT(cases); i++)
        if (!value_matches(cases[i][0], cases[i][1]) || value_matches(cases[i][0], cases[i][2]))
            fail_msg("%s must match %s, and not %s", cases[i][0], cases[i][1], cases[i][2]);
}

TEST(pattern, all_fields_must_match)
{
    EXPECT(matches("{}", "not JSON"));
    EXPECT(matches("{'type':['paid'],'keys':['k2'],'subject':[{'exists':false}]}", ""));
    EXPECT(!matches("{'type':['paid'],'topic':['Other']}", ""));
    EXPECT(matches("{'data':[{'prefix':'not'}]}", "not JSON"));
    EXPECT(matches("{'properties':{'price':[{'numeric':['>',12]}]}}", ""));
    EXPECT(!matches("{'properties':{'TAGS':[{'numeric':['<',12]}]}}", ""));
}

TEST(pattern, explains_a_miss)
{
    static const char *const cases[][3] = {
        {"{'data':{'a':{'b':[1, 2]}}}", "{'a':{'b':3}}",
         "data.a.b is 3, which does not match [1,2]"},
        {"{'data':{'a':[1]},'tag':['new']}", "{}", "tag is 'paid', which does not match ['new']"},
        {"{'data':{'a':[1]}}", "x",
         "data.a is missing, which does not match [1] (the body is not JSON: a value was expected "
         "at character 1)"},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct buf why = BUF_EMPTY;
        bool result;
        EXPECT_OK(
            match(slice_text(JSON(cases[i][0])), slice_text(JSON(cases[i][1])), &why, &result));
        EXPECT_TEXT(buf_slice(&why), JSON(cases[i][2]));
        buf_done(&why);
    }
}

TEST(pattern, refuses_with_position_and_reason)
{
    static const char *const cases[][2] = {
        {"[]", "a JSON object was expected at character 1"},
        {"{'id':[1],}", "a name in double quotes was expected at character 11"},
        {"{'id':[1],'id':[2]}", "the name occurs twice at character 11"},
        {"{'id':'a'}", "'id' needs a list of values in [ ] at character 7"},
        {"{'id':{'prefix':['a']}}", "'id' needs a list of values in [ ] at character 7"},
        {"{'id':[]}", "a list of values must not be empty at character 7"},
        {"{'Data':[1]}", "events have no field 'Data' at character 9"},
        {"{'$or':[]}", "$or is not supported: use one rule for each case at character 8"},
        {"{'id':[[1]]}", "a value or an object with one operator was expected at character 8"},
        {"{'id':[{'prefix':''}]}",
         "a prefix or suffix must be a string that is not empty at character 18"},
        {"{'id':[{'anything-but':[]}]}",
         "anything-but takes a value, a list of values, a prefix or a suffix at character 24"},
        {"{'id':[{'numeric':['>']}]}",
         "numeric takes one or two comparisons, as in ['>', 0, '<=', 5] at character 19"},
        {"{'id':[{'numeric':['==',1]}]}", "one of = != < <= > >= was expected at character 20"},
        {"{'id':[{'numeric':['>','1']}]}", "a number was expected at character 24"},
        {"{'id':[{'numeric':['>',2e999]}]}", "the bound is too large at character 24"},
        {"{'id':[{'cidr':'10.0.0.0/33'}]}",
         "cidr takes a network, as in '10.0.0.0/24' at character 16"},
        {"{'id':[{'cidr':'10.0.0.0/'}]}",
         "cidr takes a network, as in '10.0.0.0/24' at character 16"},
        {"{'id':[{'exists':1}]}", "exists takes true or false at character 18"},
        {"{'id':[{'like':1}]}", "unknown operator 'like' (known: prefix, suffix, anything-but, "
                                "numeric, cidr, exists) at character 8"},
    };
    struct pattern *pattern;
    for (size_t i = 0; i < COUNT(cases); i++)
        expect_error_text(pattern_compile(slice_text(JSON(cases[i][0])), &pattern),
                          JSON(cases[i][1]));
}

static struct buf repeat(const char *start, const char *piece, int count, const char *end)
{
    struct buf text = BUF_EMPTY;
    buf_put_text(&text, start);
    while (count--)
        buf_put_text(&text, piece);
    buf_put_text(&text, end);
    return text;
}

TEST(pattern, a_message_beyond_the_limits_gets_an_error_and_no_verdict)
{
    struct buf pattern = repeat("{\"data\":[", "true,", 1000, "true]}");
    struct buf long_list = repeat("[", "null,", 3000, "true]");
    struct buf too_deep = repeat("", "[", JSON_DEPTH_MAX + 1, "");
    bool result;
    expect_error_text(match(buf_slice(&pattern), buf_slice(&long_list), NULL, &result),
                      "the message needs more than 2000000 comparisons");
    expect_error_text(match(buf_slice(&pattern), buf_slice(&too_deep), NULL, &result),
                      "the body has more than 60 levels of nesting at character 61");
    EXPECT_OK(match(SLICE("{\"data\":[1],\"tag\":[1]}"), buf_slice(&too_deep), NULL, &result));
    buf_done(&pattern);
    buf_done(&long_list);
    buf_done(&too_deep);
}
