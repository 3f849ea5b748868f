#include "kit/test.h"

#include "console/console.h"
#include "console/path_prefix.h"

static bool is_accepted(const char *setting)
{
    err_t e = console_check_prefix(setting);
    bool accepted = !e;
    err_free(e);
    return accepted;
}

TEST(path_prefix, is_a_short_path_that_needs_no_escape)
{
    static const char *const good[] = {NULL, "", "/", "/mq", "/mq/", "/a/b-1.2_~", "/apis"};
    static const char *const bad[] = {"mq",    "//",   "//host",    "/a//",
                                      "/a/..", "/a b", "/a\"",      "/a;b",
                                      "/a%20", "/api", "/assets/x", "https://host/mq"};
    for (size_t i = 0; i < sizeof good / sizeof *good; i++)
        EXPECT(is_accepted(good[i]));
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        EXPECT(!is_accepted(bad[i]));
    char longest[PATH_PREFIX_MAX_BYTES + 2] = "/";
    memset(longest + 1, 'a', PATH_PREFIX_MAX_BYTES - 1);
    EXPECT(is_accepted(longest));
    longest[PATH_PREFIX_MAX_BYTES] = 'a';
    EXPECT(!is_accepted(longest));
}

TEST(path_prefix, is_removed_only_as_whole_segments)
{
    struct slice prefix = path_prefix_of("/a/");
    EXPECT(slice_eq(path_prefix_skip(prefix, SLICE("/a/api")), SLICE("/api")));
    EXPECT(slice_eq(path_prefix_skip(prefix, SLICE("/api")), SLICE("/api")));
    EXPECT_EQ(path_prefix_skip(prefix, SLICE("/a")).n, 0);
}
