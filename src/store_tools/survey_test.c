#include "kit/test.h"

#include "kit/sim_fs.h"
#include "store_tools/store_tools.h"

#define LOG "/s/commitlog/00000000000000000000"

/* Surveys a store that has one file. */
static err_t survey_with(const char *path, struct slice content, struct store_survey *out)
{
    struct sim_fs *disk = sim_fs_new(1);
    struct tools_options options = {.fs = sim_fs_disk(disk), .folder = "/s"};
    EXPECT_OK(fs_put_file(options.fs, path, content));
    err_t e = tools_survey(&options, out);
    sim_fs_free(disk);
    return e;
}

TEST(survey, refuses_each_format_that_the_store_cannot_read)
{
    static const char *const paths[] = {
        "/s/dledger-n0/data/00000000000000000000",
        "/s/consumequeue/CURRENT",
        "/s/consumequeue_rocksdb/CURRENT",
        "/s/config/rdb/000009.sst",
        "/s/config/metadata/000004.log",
        "/s/config/topics/000011.sst",
        "/s/config/subscriptionGroups/000004.log",
        "/s/config/consumerOffsets/000009.sst",
        "/s/rocksdbstore/000013.sst",
        "/s/kvStore/000010.log",
        "/s/timerwheel.52",
        "/s/config/tieredStoreMetadata.json",
        LOG,
    };
    struct store_survey survey;
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
        EXPECT_ERR(survey_with(paths[i], SLICE("not a record"), &survey), ERR_NOT_SUPPORTED);
    }
}

TEST(survey, takes_unused_databases_and_a_topic_named_like_a_rocksdb_file)
{
    struct store_survey survey = {0};
    EXPECT_OK(survey_with("/s/rocksdbstore/000004.log", SLICE(""), &survey));
    EXPECT_OK(survey_with("/s/consumequeue/CURRENT/0/00000000000000000000", SLICE("abc"), &survey));
    EXPECT(!survey.has_log);
    EXPECT_EQ(survey.queue_file_bytes, 3);
}

TEST(survey, tells_a_dledger_log_from_a_corrupt_first_record)
{
    uint8_t log[256] = {0};
    struct store_survey survey = {0};
    put_be32(log + 4, 0x12345678);
    put_be32(log + 52, 0xDAA320A7);
    EXPECT_OK(survey_with(LOG, slice_of(log, sizeof log), &survey));
    EXPECT(survey.has_log);
    EXPECT_EQ(survey.log_file_bytes, sizeof log);
    put_be32(log, 1);
    EXPECT_ERR(survey_with(LOG, slice_of(log, sizeof log), &survey), ERR_NOT_SUPPORTED);
}

TEST(survey, store_check_names_a_dledger_log_and_the_mirror)
{
    struct sim_fs *disk = sim_fs_new(1);
    struct tools_options options = {.fs = sim_fs_disk(disk), .folder = "/s"};
    EXPECT_OK(fs_put_file(options.fs, "/s/store/dledger-n0/data/0", SLICE("entries")));
    bool is_whole;
    err_t e = tools_check(&options, 10, &is_whole);
    EXPECT(e && strstr(err_text(e), "mirror or drain the DLedger group"));
    err_free(e);
    sim_fs_free(disk);
}
