#include "admin/pattern_check.h"
#include "kit/test.h"

/* The texts are separated by '~'. */
static void expect_all(const char *(*check)(struct slice), bool warns, const char *texts)
{
    for (struct slice rest = slice_text(texts), one; slice_split(&rest, '~', &one);) {
        if (!check(one) == warns) EXPECT_TEXT(one, warns ? "a warning" : "no warning");
    }
}

TEST(pattern_check, resources)
{
    expect_all(pattern_check_resource, true,
               "Topic:*-prod~group:a*b~Topic:a.*~Topic:**~Topic:a?~Topic:[ab]~Topic:~Topic: a~"
               "Cluster:*a~Group:${G}~Topic:%RETRY%g~Topic:a/*/b~Topic:a|b~Namespace:n");
    expect_all(pattern_check_resource, false,
               "*~Topic:*~Topic:ns%*~Group:a-b_c~Cluster:a.b~Topic:m/${username}/#~Topic:%DLQ%g");
}

TEST(pattern_check, tag_expressions)
{
    expect_all(pattern_check_tags, true, "A, B~A;B~A|B~A or B~A&&B~A*~A || *~!A~'A'~A || B,C");
    expect_all(pattern_check_tags, false, "*~A~A || B~order.paid||a:b||");
}

#define PATTERN(item) "{\"pattern\":{\"data\":{\"n\":[" item "]}}}~"

TEST(pattern_check, rules)
{
    expect_all(pattern_check_rule, true,
               PATTERN("\"a.*\"") PATTERN("{\"numeric\":[\">\",5,\"<\",1]}")
                   PATTERN("{\"numeric\":[\">\",5,\"<=\",5]}") "{\"tags\":\"A,B\"}");
    expect_all(pattern_check_rule, false,
               PATTERN("1,null,\"a\"") PATTERN("{\"numeric\":[\">=\",5,\"<=\",5]}")
                   PATTERN("{\"numeric\":[\">\",1,\"=\",5]}") "{\"path\":\"$.*\",\"tags\":null}");
}
