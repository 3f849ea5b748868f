/* The handles that the commit log keeps for sendfile. */
#include "store/store_fixture.h"

#include "store/log/commit_log.h"

enum { FILES = SEND_FILES_MAX + 2, FILE_BYTES = 32 << 10, BODY_BYTES = 20000 };

static int describe_file(struct file *file)
{
    (void)file;
    return 42;
}

static void read_one(struct store_fixture *f, const char *topic, int64_t offset,
                     struct read_result *out)
{
    struct read_request request = {slice_text(topic), 0, offset, 1, FILE_BYTES, 1};
    store_read(f->store, &request, out);
    EXPECT_EQ(out->slices, 1);
    store_attach_files(f->store, out);
}

TEST(send_files, are_few_serve_only_large_slices_and_stay_open_while_a_reader_needs_them)
{
    static char body[BODY_BYTES + 1];
    static struct read_result results[FILES];
    static struct fs_ops ops;
    struct store_fixture *f = store_fixture_new(1);
    struct fs *fs = sim_fs_disk(f->disk);
    ops = *fs->ops;
    ops.descriptor = describe_file;
    fs->ops = &ops;
    f->options.log_file_bytes = FILE_BYTES;
    f->options.max_message_bytes = 24 << 10;
    store_fixture_open(f);
    memset(body, 'x', BODY_BYTES);
    store_fixture_append(f, "Small", 0, "small");
    for (int i = 0; i < FILES; i++) {
        store_fixture_append(f, "Large", 0, body);
        fake_tasks_settle(&f->tasks);
    }
    read_one(f, "Small", 0, &results[0]);
    EXPECT(!results[0].slice[0].file);
    read_result_release(&results[0]);

    for (int i = 0; i < FILES; i++) {
        read_one(f, "Large", i, &results[i]);
        EXPECT_EQ(results[i].slice[0].file != NULL, i < SEND_FILES_MAX);
    }
    const struct pinned *second = &results[1].slice[0];
    EXPECT(second->file->descriptor == 42 && second->file->base == second->bytes.p);
    for (int i = 0; i < FILES; i++) {
        read_result_release(&results[i]);
        read_one(f, "Large", FILES - 1 - i, &results[i]);
        if (i == 0) EXPECT(results[i].slice[0].file);
        read_result_release(&results[i]);
    }
    store_fixture_free(f);
}
