#include "store/cleaning/cleaning_fixture.h"

enum { FIRST_ROUND_MS = 100 };

struct store_fixture *cleaning_fixture_new(void)
{
    struct store_fixture *f = trace_fixture_new();
    f->options.log_file_bytes = FILE_BYTES;
    f->options.queue_file_entries = 2;
    f->options.clean = (struct clean_options){.interval_ms = ROUND_MS,
                                              .reserved_ms = HOUR_MS,
                                              .tier_reserved_ms = 100L * HOUR_MS,
                                              .hours = UINT32_MAX,
                                              .used_percent = 75,
                                              .force_percent = 85,
                                              .full_percent = 90,
                                              .may_force = true,
                                              .batch = 10};
    sim_fs_set_time(f->disk, f->tasks.wall_ms);
    store_fixture_listen(f);
    return f;
}

void cleaning_fixture_start(struct store_fixture *f)
{
    store_fixture_open(f);
    store_fixture_append_sized(f, "T", 13, RECORD);
    store_fixture_pass(f, FIRST_ROUND_MS + ROUND_MS, FIRST_ROUND_MS);
}

void cleaning_fixture_run_rounds(struct store_fixture *f, int rounds)
{
    store_fixture_pass(f, (int64_t)rounds * ROUND_MS, ROUND_MS);
}

int cleaning_fixture_count_rounds(struct store_fixture *f, int64_t ms)
{
    trace_clear();
    store_fixture_pass(f, ms, FIRST_ROUND_MS);
    return trace_sum(TRACE_USED_PERCENT, "/store/commitlog").count;
}

int64_t cleaning_fixture_deleted(struct store_fixture *f)
{
    return store_log_min(f->store) / FILE_BYTES;
}

void cleaning_fixture_expect_refusal(struct store_fixture *f, const char *text)
{
    struct message m = store_fixture_message("T", 0, "refused");
    err_t e = store_fixture_try(f, &m, &(struct appended){0});
    EXPECT(e && strstr(err_text(e), text));
    EXPECT_ERR(e, ERR_DISK_FULL);
}
