#include "store/tier/tier_fixture.h"

#include <stdio.h>

enum { STEP_MS = 5, PATIENCE_MS = 600000, FETCHES_MAX = 1000000 };

void tier_fixture_attach(struct store_fixture *f, struct fake_bucket_link *link)
{
    f->options.tier = (struct tier_options){
        .objects = fake_bucket_options(link), .cluster = "c", .broker_name = "b"};
    f->options.clean = (struct clean_options){
        .interval_ms = 1000,
        .hours = UINT32_MAX,
        .used_percent = 75,
        .force_percent = 85,
        .full_percent = 90,
        .batch = 10,
        .tier_reserved_ms = INT64_C(72) * 3600 * 1000,
    };
}

void tier_fixture_run(struct store_fixture *f, int64_t ms)
{
    for (; ms > 0; ms -= STEP_MS) {
        fake_tasks_advance(&f->tasks, ms < STEP_MS ? ms : STEP_MS);
        fake_tasks_settle(&f->tasks);
    }
}

void tier_fixture_offload(struct store_fixture *f)
{
    int64_t due_ms = f->tasks.mono_ms + PATIENCE_MS;
    do {
        EXPECT(f->tasks.mono_ms < due_ms);
        tier_fixture_run(f, STEP_MS);
    } while (store_log_max(f->store) - store_log_min(f->store) > f->options.log_file_bytes);
}

static void on_fetched(struct store_fetch *fetch)
{
    struct tier_fixture_fetch *owner = LIST_OWNER(fetch, struct tier_fixture_fetch, fetch);
    owner->is_done = true;
    snprintf(owner->error, sizeof owner->error, "%s", fetch->error ? fetch->error : "");
}

void tier_fixture_start(struct store_fixture *f, struct tier_fixture_fetch *out)
{
    *out = (struct tier_fixture_fetch){.fetch.done = on_fetched};
    store_fetch(f->store, &out->fetch);
    EXPECT(!store_is_cold(f->store) && !out->is_done);
    EXPECT(++f->fetches < FETCHES_MAX);
}

void tier_fixture_await(struct store_fixture *f, const bool *flag)
{
    fake_tasks_settle(&f->tasks);
    for (int64_t waited_ms = 0; !*flag; waited_ms += STEP_MS) {
        EXPECT(waited_ms < PATIENCE_MS);
        tier_fixture_run(f, STEP_MS);
    }
}

bool tier_fixture_retry(struct store_fixture *f)
{
    struct tier_fixture_fetch fetch;
    if (!store_is_cold(f->store)) return false;
    tier_fixture_start(f, &fetch);
    tier_fixture_await(f, &fetch.is_done);
    return true;
}

void tier_fixture_read(struct store_fixture *f, const struct read_request *request,
                       struct read_result *out)
{
    do {
        store_read(f->store, request, out);
        EXPECT(!store_is_cold(f->store) || !out->slices);
    } while (tier_fixture_retry(f));
}

struct finding {
    struct store_found found;
    bool is_done;
};

static void on_found(void *ctx, struct store_found *found)
{
    struct finding *finding = ctx;
    *finding = (struct finding){*found, true};
    if (found->error) finding->found.error = "failed";
}

struct store_found tier_fixture_find(struct store_fixture *f, const struct store_find *find)
{
    struct finding finding = {0};
    store_find(f->store, find, on_found, &finding);
    tier_fixture_await(f, &finding.is_done);
    return finding.found;
}
