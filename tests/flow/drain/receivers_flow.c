/* A drain of A waits for the backups of the groups that receive its data (DR8). */
#include "flow/drain/drain_kit.h"

#include "broker/resize/drain_state/move_journal.h"
#include "codec/body/body_backup.h"
#include "kit/fake_object_store.h"

#include <stdio.h>
#include <string.h>

static struct fake_bucket_link bucket;

static bool refuse_b(void *ctx, const struct object_call *call)
{
    (void)ctx;
    return !strstr(call->key, "broker-b/backup");
}

/* Each group has a backup point, and B gets no further one. */
static struct managed *start_with_failing_b(int groups)
{
    static const char *const backed_up[] = {"backupKeyFile=/key", "tieredStoreFilePath=/t", NULL};
    char key[65];
    snprintf(key, sizeof key, "%064d", 1);
    bucket = (struct fake_bucket_link){fake_bucket_new(1)};
    flow_objects = fake_bucket_options(&bucket);
    struct managed *m = managed_new(0, 1, backed_up);
    for (int group = 0; group < groups; group++) {
        EXPECT_OK(fs_put_file(sim_fs_disk(m->replicas[group]->flow.disk), "/key", slice_text(key)));
        managed_start(m, group);
    }
    kinds_put_topic(m, A, "T", 1, FOR_CLUSTER);
    sim_run_for(m->sim, 6000);
    bucket.admits = refuse_b;
    return m;
}

static void stop(struct managed *m)
{
    managed_free(m);
    flow_objects = (struct object_store_options){0};
    fake_bucket_free(bucket.bucket);
}

static int64_t read_restorable_ms(struct managed *m)
{
    struct backup_report report;
    managed_do(m, A, REQUEST_GET_BACKUP_STATUS, "", NULL);
    EXPECT_OK(bean_decode(&backup_report_bean, slice_text(m->body), &m->names.arena, "", &report));
    return report.restorable_ms;
}

TEST(receivers, the_senders_backup_waits_half_a_minute_and_its_removal_until_all_is_given_up)
{
    struct managed *m = start_with_failing_b(2);
    EXPECT_EQ(flow_send(managed_flow(m, A), "T", 0, "TIMER_DELAY_SEC=600", "x").code, 0);
    EXPECT_EQ(retiring_start(m, A, A), 0);
    retiring_await(m, A, DRAIN_FENCED);
    sim_run_for(m->sim, 5000);
    int64_t before_move_ms = read_restorable_ms(m);
    sim_run_for(m->sim, 20000);
    EXPECT_EQ(read_restorable_ms(m), before_move_ms);
    EXPECT(!managed_has_logged(m, "drain.not_backed_up"));
    sim_run_for(m->sim, 15000);
    EXPECT(read_restorable_ms(m) > before_move_ms);
    EXPECT(managed_has_logged(m, "drain.not_backed_up broker=\"broker-b\""));

    EXPECT(retiring_remove(m, A, A, 100) && strstr(m->remark, "backups do not have all"));
    EXPECT_EQ(retiring_remove(m, A, A, DRAIN_GIVE_UP_ALL), 0);
    stop(m);
}

TEST(receivers, a_fenced_group_waits_for_an_active_one_and_for_one_whose_drain_began_later)
{
    for (int groups = 2; groups <= 3; groups++) {
        struct managed *m = start_with_failing_b(groups);
        kinds_send(m, B, "T", 0, "unread");
        EXPECT_EQ(retiring_start(m, A, A), 0);
        managed_settle(m);
        if (groups == 3) EXPECT_EQ(retiring_start(m, B, B), 0);
        sim_run_for(m->sim, 16000);
        EXPECT_EQ(retiring_report(m, A).state, DRAIN_FENCED);
        EXPECT_EQ(retiring_count(m, A, "backup"), 1);
        stop(m);
    }
}

static void append_large_entry(void *flow)
{
    static const uint8_t body[40000];
    struct move_entry entry = {MOVED_MESSAGES, SLICE("broker-b"), slice_of(body, sizeof body)};
    EXPECT_OK(move_journal_append(((struct flow *)flow)->broker, entry));
}

TEST(receivers, a_journal_entry_is_divided_into_records_of_32_kib_or_the_largest_message)
{
    for (int is_small = 0; is_small < 2; is_small++) {
        struct flow *f =
            flow_start((const char *[]){is_small ? "maxMessageSize=9000" : NULL, NULL});
        sim_call(f->loop, append_large_entry, f);
        EXPECT_EQ(move_journal_end(f->broker), is_small ? 5 : 2);
        flow_stop(f);
    }
}
