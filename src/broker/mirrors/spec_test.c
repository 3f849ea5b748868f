#include "broker/mirrors/spec.h"

#include "kit/test.h"

#include <stdio.h>

static err_t parse(const char *more, struct mirror_spec *out)
{
    char text[512];
    snprintf(text, sizeof text,
             "{\"namesrv\":\"a:1; b:2\",\"topics\":[\"*\"],\"targetBrokers\":[\"y\",\"x\"]%s}",
             more);
    return mirror_spec_parse(slice_text(text), out);
}

TEST(mirror_spec, refuses_a_wrong_member_and_names_it)
{
    static const char *const cases[][2] = {
        {",\"topic\":\"T\"", "no member \"topic\""},
        {",\"topics\":\"T\"", "topics must be a list"},
        {",\"topics\":[]", "topics is required"},
        {",\"topics\":[\"T.*\"]", "character 2 of \"T.*\""},
        {",\"topics\":[\"T09:\"]", "character 4 of \"T09:\""},
        {",\"topics\":[\"%DLQ%G\"]", "internal topic"},
        {",\"namesrv\":\"host\"", "\"host\" is not HOST:PORT"},
        {",\"targetBrokers\":[]", "targetBrokers is required"},
        {",\"from\":\"now\"", "from must be"},
        {",\"maxRate\":1.5", "maxRate must be"},
        {",\"maxRate\":-1", "maxRate must be"},
        {",\"tls\":\"true\"", "tls must be"},
        {",\"tlsCa\":\"PEM\"", "tlsCa needs tls"},
        {",\"secretKey\":\"hush\"", "given together"},
        {"}", "JSON object"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct mirror_spec spec;
        err_t e = parse(cases[i][0], &spec);
        EXPECT(e && strstr(err_text(e), cases[i][1]) && !strstr(err_text(e), "hush"));
        EXPECT_ERR(e, ERR_INVALID);
    }
}

TEST(mirror_spec, a_star_never_chooses_an_internal_topic_or_group)
{
    struct mirror_spec spec;
    EXPECT_OK(parse(",\"excludeTopics\":[\"a*b?\"]", &spec));
    EXPECT(mirror_spec_has_topic(&spec, SLICE("abb_b")));
    EXPECT(!mirror_spec_has_topic(&spec, SLICE("ab_bb1")));
    EXPECT(!mirror_spec_has_topic(&spec, SLICE("rmq_sys_skylark_state")));
    EXPECT(!mirror_spec_has_topic(&spec, SLICE("%RETRY%G")));
    EXPECT(!mirror_spec_has_topic(&spec, SLICE("../T")));
    EXPECT(mirror_spec_has_group(&spec, SLICE("G")));
    EXPECT(!mirror_spec_has_group(&spec, SLICE("CID_RMQ_SYS_TRANS")));
    EXPECT(!mirror_spec_has_group(&spec, SLICE("skylark-mirror-back")));
    mirror_spec_done(&spec);
    EXPECT_OK(parse(",\"groups\":[]", &spec));
    EXPECT(!mirror_spec_has_group(&spec, SLICE("G")));
    mirror_spec_done(&spec);
}

TEST(mirror_spec, a_source_broker_keeps_its_target_over_updates)
{
    struct mirror_spec spec, reordered, grown;
    EXPECT_OK(parse("", &spec));
    EXPECT_OK(parse(",\"targetBrokers\":[\"x\",\"y\"]", &reordered));
    EXPECT_OK(parse(",\"targetBrokers\":[\"x\",\"y\",\"z\"]", &grown));
    EXPECT_TEXT(mirror_spec_target_of(&spec, SLICE("x")), "x");
    EXPECT_TEXT(mirror_spec_target_of(&spec, SLICE("a")), "y");
    EXPECT_TEXT(mirror_spec_target_of(&reordered, SLICE("a")), "y");
    EXPECT_TEXT(mirror_spec_target_of(&spec, SLICE("b")), "x");
    EXPECT_OK(mirror_spec_check_update(&spec, &reordered));
    EXPECT_ERR(mirror_spec_check_update(&spec, &grown), ERR_INVALID);
    mirror_spec_done(&spec);
    mirror_spec_done(&reordered);
    mirror_spec_done(&grown);
}

TEST(mirror_spec, a_target_copies_the_source_broker_of_its_own_name_and_cannot_be_replaced)
{
    struct mirror_spec spec, replaced;
    /* The hash of either name would choose the other one. */
    EXPECT_OK(parse(",\"targetBrokers\":[\"a\",\"b\"]", &spec));
    EXPECT_OK(parse(",\"targetBrokers\":[\"a\",\"c\"]", &replaced));
    EXPECT_TEXT(mirror_spec_target_of(&spec, SLICE("a")), "a");
    EXPECT_TEXT(mirror_spec_target_of(&spec, SLICE("b")), "b");
    EXPECT_ERR(mirror_spec_check_update(&spec, &replaced), ERR_INVALID);
    mirror_spec_done(&spec);
    mirror_spec_done(&replaced);
}
