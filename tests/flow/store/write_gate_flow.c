/* The write gate knows which part of the log cannot have an id for deduplication. */
#include "broker/write_gate.h"

#include "broker/state.h"
#include "codec/dedup.h"
#include "flow/flow.h"

static void append_with_id(void *broker)
{
    struct appended at;
    struct message m = {.topic = SLICE("T"),
                        .body = SLICE("x"),
                        .properties = flow_properties(PROPERTY_DEDUP_ID "=1")};
    EXPECT_OK(write_gate_append(broker, &m, 1, STORE_WAIT_WRITE, NULL, NULL, &at));
}

TEST(write_gate, only_the_records_of_this_run_are_known_to_have_no_id_and_only_until_one_has)
{
    struct flow *f = flow_start(NULL);
    EXPECT_EQ(flow_send(f, "T", 0, "", "earlier").code, RESPONSE_SUCCESS);
    flow_restart(f);
    int64_t start = flow_metric(f, "commitLogMaxOffset");
    EXPECT(write_gate_stored_without_dedup_ids(f->broker, start));
    EXPECT(!write_gate_stored_without_dedup_ids(f->broker, start - 1));
    sim_call(f->loop, append_with_id, f->broker);
    EXPECT(!write_gate_stored_without_dedup_ids(f->broker, start));
    flow_stop(f);
}
