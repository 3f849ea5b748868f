#include "object_store/directory/files.h"

#include "kit/sim_fs.h"
#include "kit/test.h"

enum { BODY_BYTES = 300000 };

static bool read_body(void *ctx, size_t offset, size_t size, uint8_t *out)
{
    (void)ctx;
    (void)offset;
    memset(out, 'x', size);
    return true;
}

/* Each call is made by a new process. */
static err_t serve(struct sim_fs *disk, struct object_call *call)
{
    struct object_store_options options = {.directory = "/mnt/tier", .home = "/store"};
    struct object_files files;
    EXPECT_OK(object_files_init(&files, &options, sim_fs_disk(disk)));
    return object_files_serve(&files, call, read_body, NULL);
}

static void expect_no_name(void *ctx, const char *name)
{
    (void)ctx;
    fail_msg("%s is left", name);
}

/* Returns whether the PUT succeeded. */
static bool cut_power_in_put(uint64_t seed, uint64_t step)
{
    struct sim_fs *disk = sim_fs_new(seed);
    struct object_call put = {
        .method = OBJECT_PUT, .key = "a/b/c", .body.n = BODY_BYTES, .if_absent = seed % 2};
    struct object_call get = {.method = OBJECT_GET, .key = "a/b/c"};
    EXPECT_OK(fs_make_durable_folder(sim_fs_disk(disk), "/store"));
    sim_fs_fail(disk, SIM_CHANGES, step, true, ERR_IO);
    err_t e = serve(disk, &put);
    bool is_stored = !e;
    err_free(e);
    sim_fs_cut_power(disk);
    sim_fs_restart(disk);
    e = serve(disk, &get);
    EXPECT(e ? !is_stored && err_code(e) == ERR_NOT_FOUND
             : get.result.n == BODY_BYTES && !memchr(get.result.p, 0, BODY_BYTES));
    err_free(e);
    sim_fs_set_time(disk, INT64_MAX / 2);
    EXPECT_OK(serve(disk, &put));
    EXPECT_OK(fs_list(sim_fs_disk(disk), "/mnt/tier/.skylark", expect_no_name, NULL));
    buf_done(&get.result);
    sim_fs_free(disk);
    return is_stored;
}

TEST(object_files, a_power_cut_leaves_a_whole_object_or_none_and_leaks_no_file)
{
    for (uint64_t seed = 0; seed < 12; seed++) {
        for (uint64_t step = 1; !cut_power_in_put(seed, step); step++)
            EXPECT(step < 100);
    }
}
