/* What a listing and a lookup say about the lineages in a bucket. */
#include "backup/backup_fixture.h"

#include "backup/lookup.h"

#include <stdio.h>

enum { LISTED_MAX = 4 };

static struct listed {
    int64_t id, newest, complete, last_point;
    enum err_code code;
    char error[1024], address[ADDR_TEXT_MAX];
} listed[LISTED_MAX];
static size_t listed_count;

static void on_listed(void *ctx, err_t e, const struct backup_lineage *lineages, size_t count)
{
    struct machine *m = ctx;
    EXPECT(count <= LISTED_MAX);
    for (size_t i = 0; i < count; i++) {
        const struct backup_lineage *l = &lineages[i];
        listed[i] = (struct listed){l->id, l->newest.number, l->complete, l->last_point,
                                    err_code(l->error)};
        if (l->error) snprintf(listed[i].error, sizeof listed[i].error, "%s", err_text(l->error));
        memcpy(listed[i].address, l->newest.address, sizeof listed[i].address);
    }
    listed_count = count;
    m->error = e;
    m->is_done = true;
}

static err_t list_checked(struct machine *m)
{
    struct backup_source source = machine_source(m);
    EXPECT_OK(backup_list_checked(&source, on_listed, m));
    machine_await(m);
    return m->error;
}

/* Backs up one message, stops the writer, and returns the newest point. */
static int64_t add_point(struct machine *m)
{
    back_up(m, "T", 1);
    int64_t point = backup_writer_status(m->writer).point;
    machine_stop_writer(m);
    return point;
}

static struct machine *machine_named(const char *broker_name)
{
    struct machine *m = machine_new();
    m->broker_name = broker_name;
    return m;
}

TEST(list, checks_each_broker_under_its_own_name_even_if_that_is_escaped)
{
    struct machine *both[] = {world_begin(1), machine_named("x \xc3\xa9/y")};
    int64_t points[2];
    for (size_t i = 0; i < 2; i++) {
        machine_clean_eagerly(both[i], true);
        points[i] = add_point(both[i]);
    }
    EXPECT_OK(list_checked(both[0]));
    EXPECT_EQ(listed_count, 2);
    for (size_t i = 0; i < 2; i++) {
        EXPECT_EQ(listed[i].id, both[i]->identity.lineage);
        EXPECT_TEXT(slice_text(listed[i].error), "");
        EXPECT_EQ(listed[i].newest, points[i]);
        EXPECT_EQ(listed[i].complete, points[i]);
        EXPECT_TEXT(slice_text(listed[i].address), "127.0.0.1:10911");
    }
    world_end();
}

TEST(list, names_what_the_newest_point_lacks_and_the_last_complete_one)
{
    char key[OBJECT_KEY_BYTES];
    struct machine *m = world_begin(1);
    int64_t complete = add_point(m), newest = add_point(m);
    snprintf(key, sizeof key, "%s", machine_key(m, BACKUP_LOG, 1));
    fake_bucket_delete(test_bucket, key);
    EXPECT_OK(list_checked(m));
    EXPECT_EQ(listed->newest, newest);
    EXPECT_EQ(listed->complete, complete);
    EXPECT(listed->code == ERR_NOT_FOUND && strstr(listed->error, key));
    world_end();
}

TEST(list, calls_no_point_complete_whose_first_objects_cannot_be_read)
{
    for (enum backup_stream stream = BACKUP_LOG; stream <= BACKUP_STATE; stream++) {
        struct machine *m = world_begin(1);
        add_point(m);
        corrupt_object(machine_key(m, stream, 0));
        EXPECT_OK(list_checked(m));
        EXPECT_EQ(listed->complete, 0);
        EXPECT(listed->code == ERR_CORRUPT && strstr(listed->error, machine_key(m, stream, 0)));
        world_end();
    }
}

TEST(list, goes_on_after_a_lineage_whose_newest_point_is_corrupt)
{
    struct machine *m = world_begin(1);
    int64_t corrupt = add_point(m), intact = add_point(machine_named("other"));
    corrupt_object(machine_key(m, BACKUP_POINTS, 0));
    EXPECT_OK(list_checked(m));
    EXPECT_EQ(listed[0].code, ERR_CORRUPT);
    EXPECT_EQ(listed[0].newest, 0);
    EXPECT_EQ(listed[0].last_point, corrupt);
    EXPECT_EQ(listed[1].complete, intact);
    world_end();
}

TEST(list, shows_a_forbidden_directory_but_fails_for_an_outage_or_a_forbidden_bucket)
{
    struct machine *m = world_begin(1);
    int64_t point = add_point(m);
    add_point(machine_named("other"));
    machine_refuse(m, OBJECT_LIST, "c/other/");
    EXPECT_ERR(list_checked(m), ERR_NOT_AVAILABLE);
    test_refusal_status = 403;
    EXPECT_OK(list_checked(m));
    EXPECT_EQ(listed_count, 2);
    EXPECT(listed[0].id == 0 && strstr(listed[0].error, "c/other/"));
    EXPECT_EQ(listed[1].complete, point);
    machine_refuse(m, OBJECT_LIST, "");
    EXPECT_ERR(list_checked(m), ERR_NOT_AVAILABLE);
    world_end();
}

/* --- lookups --- */

static struct backup_summary found;

static void on_looked_up(void *ctx, err_t e, const struct backup_summary *summary)
{
    EXPECT_OK(e);
    found = *summary;
    ((struct machine *)ctx)->is_done = true;
}

static struct backup_summary look_up(struct machine *m, int64_t ignored)
{
    struct backup_lookup *lookup = NULL;
    struct backup_source source = machine_source(m);
    EXPECT_OK(backup_lookup_start(&source, ignored, on_looked_up, m, &lookup));
    machine_await(m);
    backup_lookup_free(lookup);
    return found;
}

TEST(lookup, names_the_lineage_with_the_latest_point_except_the_ignored_one)
{
    struct machine *first = world_begin(1), *second = machine_new();
    EXPECT_EQ(look_up(first, 0).lineage, 0);
    int64_t points = add_point(first);
    second->f->options.store_host.port = 20911;
    points += add_point(second);
    struct backup_summary summary = look_up(first, 0);
    EXPECT_EQ(summary.lineage, second->identity.lineage);
    EXPECT_EQ(summary.points, points);
    EXPECT_TEXT(slice_text(summary.address), "127.0.0.1:20911");
    EXPECT_EQ(look_up(first, second->identity.lineage).lineage, first->identity.lineage);
    world_end();
}
