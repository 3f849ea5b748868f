/* Where the forwarders of a restored broker go back to (invariant BK8). */
#include "backup/backup_fixture.h"

#include "store/backup.h"

#include <stdlib.h>

static const char *const positions[] = {"p0", "p1", "p2", "p3", "p4"};

enum { STEPS = sizeof positions / sizeof *positions, NEVER = -1 };

/* Broker "b" has each position for 9 s. Broker "other" has points in the steps [first, last], each
 * one 3 s after the position has changed. */
static struct machine *run_two_brokers(int first, int last)
{
    struct machine *m = world_begin(1), *other = machine_new();
    other->broker_name = "other";
    m->reserved_ms = other->reserved_ms = INT32_MAX;
    machine_start(m);
    for (int i = 0; i < STEPS; i++) {
        m->forwarders = positions[i];
        world_run(3000);
        if (i == first) machine_start(other);
        if (i >= first && i <= last) machine_send(other, "T", 1);
        world_run(6000);
    }
    return m;
}

/* NULL stands for no such line. */
static void expect_line(const struct machine *result, const char *key, const char *expected)
{
    char *mark = must_dup(sim_fs_peek(result->f->disk, "/store/" RESTORED_MARK));
    const char *line = strstr(mark, key);
    EXPECT_EQ(!line, !expected);
    if (line && expected) {
        line += strlen(key);
        EXPECT_TEXT(slice_of(line, strcspn(line, "\n")), expected);
    }
    free(mark);
}

TEST(earlier, a_broker_that_is_alone_in_its_cluster_repeats_nothing)
{
    run_two_brokers(NEVER, NEVER);
    struct machine *result = restored((struct restore_options){0});
    expect_line(result, RESTORED_FORWARDERS_KEY, NULL);
    expect_line(result, RESTORED_EARLIER_KEY, NULL);
    world_end();
}

TEST(earlier, forwarders_go_back_to_5_seconds_before_the_last_point_of_another_broker)
{
    run_two_brokers(0, 2);
    struct machine *result = restored((struct restore_options){0});
    expect_line(result, RESTORED_FORWARDERS_KEY, "p4");
    expect_line(result, RESTORED_EARLIER_KEY, "p1");
    world_end();
}

TEST(earlier, a_backup_that_began_after_the_restored_point_lacks_nothing)
{
    run_two_brokers(4, 4);
    struct machine *result = restored((struct restore_options){0});
    expect_line(result, RESTORED_EARLIER_KEY, "p3");
    world_end();
}

TEST(earlier, forwarders_go_back_no_further_than_the_oldest_point)
{
    struct machine *m = run_two_brokers(0, 0);
    store_fixture_listen(m->f);
    expect_line(restored((struct restore_options){0}), RESTORED_EARLIER_KEY, "p0");
    store_fixture_expect_said(m->f, "backup.repeats_from_oldest");
    world_end();
}

TEST(earlier, a_lost_earlier_state_repeats_everything_unless_the_operator_chose_its_time)
{
    struct machine *m = run_two_brokers(0, 2);
    int64_t chosen_ms = m->f->tasks.wall_ms - 20000;
    machine_stop_writer(m);
    back_up(m, "T", 1); /* A new run uploads the whole state again. */
    machine_stop_writer(m);
    corrupt_object(machine_key(m, BACKUP_STATE, 0));
    struct machine *result = restored((struct restore_options){0});
    expect_line(result, RESTORED_FORWARDERS_KEY, "p4");
    expect_line(result, RESTORED_EARLIER_KEY, NULL);
    EXPECT_ERR(
        machine_restore(machine_new(), (struct restore_options){.repeat_from_ms = chosen_ms}),
        ERR_CORRUPT);
    world_end();
}
