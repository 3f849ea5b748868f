/* Tests the controller's view of a group, and the identity files. */
#include "failover/controller/broker_identity.h"
#include "failover/controller/group_view.h"
#include "kit/sim_fs.h"
#include "kit/test.h"

#define REPLICA(id) "{\"alive\":true,\"brokerAddress\":\"10.0.0." #id ":1\",\"brokerId\":" #id "}"
#define GROUP(master, in_sync, others)                                                             \
    SLICE("{\"replicasInfoTable\":{\"b\":{" master "\"masterEpoch\":4,\"syncStateSetEpoch\":7,"    \
          "\"inSyncReplicas\":[" in_sync "],\"notInSyncReplicas\":[" others "]}}}")
#define MASTER(id) "\"masterBrokerId\":" #id ","

TEST(group_view, reads_the_named_group_with_or_without_a_master)
{
    struct group_view view;
    EXPECT_OK(group_view_decode(GROUP(MASTER(2), REPLICA(2), REPLICA(1)), SLICE("b"), &view));
    EXPECT(view.epoch == 4 && view.set_epoch == 7 && view.master_id == 2 && view.count == 2);
    EXPECT(group_view_find(&view, 2)->in_sync && !group_view_find(&view, 1)->in_sync);
    EXPECT_TEXT(slice_text(group_view_find(&view, 1)->address), "10.0.0.1:1");
    EXPECT_OK(group_view_decode(GROUP("", REPLICA(2), ""), SLICE("b"), &view));
    EXPECT_EQ(view.master_id, -1);
    EXPECT_ERR(group_view_decode(GROUP("", "", ""), SLICE("other"), &view), ERR_NOT_FOUND);
}

TEST(group_view, refuses_a_group_that_contradicts_itself)
{
    const struct slice bodies[] = {
        GROUP(MASTER(3), REPLICA(2), ""),         GROUP(MASTER(1), REPLICA(2), REPLICA(1)),
        GROUP(MASTER(2), REPLICA(2), REPLICA(2)), GROUP("", REPLICA(0), ""),
        GROUP("", "{\"brokerId\":1}", ""),        SLICE("{"),
    };
    struct group_view view;
    for (size_t i = 0; i < sizeof bodies / sizeof *bodies; i++)
        EXPECT_ERR(group_view_decode(bodies[i], SLICE("b"), &view), ERR_BODY);
}

static void expect_file(struct fs *fs, const char *path, const char *expected)
{
    struct buf text = BUF_EMPTY;
    EXPECT_OK(fs_read_file(fs, path, 100, &text));
    EXPECT_TEXT(buf_slice(&text), expected);
    buf_done(&text);
}

TEST(broker_identity, an_application_survives_a_restart_and_becomes_the_final_file)
{
    struct sim_fs *disk = sim_fs_new(1);
    struct fs *fs = sim_fs_disk(disk);
    struct broker_identity loaded = {SLICE("c"), SLICE("b")};
    struct broker_identity applied = {SLICE("c"), SLICE("b"), 3, "10.0.0.1:1;55"};
    EXPECT_OK(fs_make_durable_folder(fs, "/s"));
    EXPECT_OK(broker_identity_load(fs, "/s/id", &loaded));
    EXPECT_EQ(loaded.id, -1);
    EXPECT_OK(broker_identity_save(fs, "/s/id", &applied));
    expect_file(fs, "/s/id-temp", "c#b#3#10.0.0.1:1;55");
    EXPECT_OK(broker_identity_load(fs, "/s/id", &loaded));
    EXPECT(loaded.id == 3 && !strcmp(loaded.check_code, applied.check_code));
    applied.check_code[0] = 0;
    EXPECT_OK(broker_identity_save(fs, "/s/id", &applied));
    expect_file(fs, "/s/id", "c#b#3");
    EXPECT_ERR(fs_read_file(fs, "/s/id-temp", 100, &(struct buf){0}), ERR_NOT_FOUND);
    EXPECT_OK(broker_identity_load(fs, "/s/id", &loaded));
    EXPECT(loaded.id == 3 && !*loaded.check_code);
    sim_fs_free(disk);
}

TEST(broker_identity, refuses_a_damaged_file_and_that_of_another_group)
{
    const char *const damaged[] = {"c#b", "c#b#", "c#b#0", "c#b#x", "c#b#1#code"};
    struct broker_identity identity = {SLICE("c"), SLICE("b")};
    for (size_t i = 0; i < sizeof damaged / sizeof *damaged; i++)
        EXPECT_ERR(broker_identity_decode(slice_text(damaged[i]), false, &identity), ERR_CORRUPT);
    EXPECT_ERR(broker_identity_decode(SLICE("c#b#1"), true, &identity), ERR_CORRUPT);
    EXPECT_ERR(broker_identity_decode(SLICE("c#x#1"), false, &identity), ERR_CONFIG);
    EXPECT_ERR(broker_identity_decode(SLICE("x#b#1"), false, &identity), ERR_CONFIG);
}
