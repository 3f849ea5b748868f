#include "flow/storage/tier_kit.h"

#include <stdio.h>

enum { FILLER_BYTES = 30000, FILLERS = 6, PATIENCE_MS = 60000, STEP_MS = 250 };

struct fake_bucket_link tiered_link;

void tiered_begin(void)
{
    tiered_link = (struct fake_bucket_link){.bucket = fake_bucket_new(1), .delay_ms = 5};
    flow_objects = fake_bucket_options(&tiered_link);
}

void tiered_end(void)
{
    fake_bucket_free(tiered_link.bucket);
    flow_objects = (struct object_store_options){0};
}

void tiered_send(struct flow *f, const char *topic, int32_t queue_id, int count)
{
    for (int i = 0; i < count; i++) {
        char body[16], properties[80];
        snprintf(body, sizeof body, "m%d", i);
        snprintf(properties, sizeof properties, "KEYS=%s;UNIQ_KEY=U%d-%d;TAGS=%s", body, queue_id,
                 i, i % 2 ? "odd" : "even");
        EXPECT_EQ(flow_send(f, topic, queue_id, properties, body).code, RESPONSE_SUCCESS);
    }
}

int64_t tiered_fill(struct flow *f)
{
    static char body[FILLER_BYTES + 1];
    int64_t end = flow_metric(f, "commitLogMaxOffset");
    memset(body, 'x', FILLER_BYTES);
    for (int i = 0; i < FILLERS; i++)
        EXPECT_EQ(flow_send(f, "Filler", 0, "", body).code, RESPONSE_SUCCESS);
    return end;
}

void tiered_push_out(struct flow *f)
{
    int64_t end = tiered_fill(f);
    for (int waited_ms = 0; flow_metric(f, "commitLogMinOffset") < end; waited_ms += STEP_MS) {
        if (waited_ms > PATIENCE_MS) fail_msg("held by: %.*s", SLICE_ARG(pair_status(f).held_by));
        sim_run_for(f->sim, STEP_MS);
    }
    sim_run_for(f->sim, 2000); /* The other files follow, also on the replicas. */
}

bool tiered_has_first_file(struct flow *f)
{
    return flow_is_there(f, "/store/commitlog/00000000000000000000");
}

struct slice tiered_finding(struct flow *f, const char *name)
{
    struct replication_status status = pair_status(f);
    for (size_t i = 0; i < status.findings.count; i++) {
        if (slice_eq(status.findings.items[i].name, slice_text(name)))
            return status.findings.items[i].finding;
    }
    return SLICE("");
}
