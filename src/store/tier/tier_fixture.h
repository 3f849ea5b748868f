/* tier_fixture.h: a store on a simulated disk, whose closed log files move to a fake bucket. */
#ifndef SKYLARK_STORE_TIER_TIER_FIXTURE_H
#define SKYLARK_STORE_TIER_TIER_FIXTURE_H

#include "kit/fake_object_store.h"
#include "store/store_fixture.h"

/* Gives a fixture that is not open yet a tier, which keeps messages for 72 hours. The link and its
 * bucket must outlive the fixture. */
void tier_fixture_attach(struct store_fixture *f, struct fake_bucket_link *link);

/* Lets so much time pass, in steps that are short enough for requests to follow one another. */
void tier_fixture_run(struct store_fixture *f, int64_t ms);

/* Runs until the local log has only its last file. */
void tier_fixture_offload(struct store_fixture *f);

struct tier_fixture_fetch {
    struct store_fetch fetch;
    bool is_done;
    char error[1024]; /* Empty after a success. */
};

/* Starts the fetch of a cold store. */
void tier_fixture_start(struct store_fixture *f, struct tier_fixture_fetch *out);
/* Runs until the flag is set. */
void tier_fixture_await(struct store_fixture *f, const bool *flag);
/* Returns false unless the store is cold. Otherwise it waits for a fetch, which may fail. */
bool tier_fixture_retry(struct store_fixture *f);

/* Reads until the store is not cold. */
void tier_fixture_read(struct store_fixture *f, const struct read_request *request,
                       struct read_result *out);

/* Waits for store_find(). The error's text is replaced by a static one. */
struct store_found tier_fixture_find(struct store_fixture *f, const struct store_find *find);

#endif
