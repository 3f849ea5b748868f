#include "base/units.h"

#include "kit/test.h"

enum { REFUSED = -77 };

static int64_t parsed(const char *text, enum amount_unit unit)
{
    int64_t value = REFUSED;
    bool is_valid = amount_parse(slice_text(text), unit, &value);
    EXPECT_EQ(is_valid, value != REFUSED);
    return value;
}

TEST(units, every_spelling_of_a_size_has_the_same_value)
{
    const char *same[] = {"10485760", "10M",       "10MiB",  "10Mi",
                          "10mb",     " +10 MiB ", "10240K", "10485760B"};
    for (size_t i = 0; i < sizeof same / sizeof *same; i++)
        EXPECT_EQ(parsed(same[i], UNIT_BYTES), 10485760);
    EXPECT_EQ(parsed("1.5G", UNIT_BYTES), 1610612736);
    EXPECT_EQ(parsed("0.1K", UNIT_BYTES), 103);
    EXPECT_EQ(parsed("2TiB", UNIT_BYTES), 2199023255552);
    EXPECT_EQ(parsed("-1", UNIT_BYTES), -1);
}

TEST(units, a_malformed_or_overflowing_size_is_refused)
{
    const char *wrong[] = {NULL,
                           "",
                           "M",
                           "1.5",
                           "1.G",
                           "1,5G",
                           "-1B",
                           "1X",
                           "1iB",
                           "1G1M",
                           "1e3",
                           "8192P",
                           "9223372036854775807P",
                           "9223372036854775808"};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        EXPECT_EQ(parsed(wrong[i], UNIT_BYTES), REFUSED);
}

TEST(units, a_duration_is_counted_in_the_unit_of_its_setting)
{
    EXPECT_EQ(parsed("2m", UNIT_SECONDS), 120);
    EXPECT_EQ(parsed("2", UNIT_SECONDS), 2);
    EXPECT_EQ(parsed("+30 d", UNIT_HOURS), 720);
    EXPECT_EQ(parsed("2w", UNIT_HOURS), 336);
    EXPECT_EQ(parsed("1h30m", UNIT_MINUTES), 90);
    EXPECT_EQ(parsed("1.05s", UNIT_MS), 1050);
    EXPECT_EQ(parsed("9223372036854775807h", UNIT_HOURS), INT64_MAX);
    EXPECT_EQ(parsed("2m", UNIT_NONE), REFUSED);
}

TEST(units, a_duration_is_never_rounded_or_guessed)
{
    const char *wrong[] = {NULL, "",     "h",    "90m",  "0.5h", "60M",
                           "1y", "1d12", "1h1h", "1h1d", "-1h",  "9223372036854775807d"};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        EXPECT_EQ(parsed(wrong[i], UNIT_HOURS), REFUSED);
}

TEST(units, booleans_take_the_words_of_yaml)
{
    bool value = false;
    EXPECT(boolean_parse(SLICE(" TRUE "), &value) && value);
    EXPECT(boolean_parse(SLICE("Off"), &value) && !value);
    EXPECT(boolean_parse(SLICE("yes"), &value) && value);
    EXPECT(!boolean_parse(SLICE("flase"), &value) && value);
    EXPECT(!boolean_parse(SLICE(""), &value));
}
