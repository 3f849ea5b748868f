/* MQTT journal records with any bytes. Each is applied or refused as corrupt, and the engine then
 * serves clients, and writes a checkpoint that it can read.
 * The input is a sequence of records, each after its length in two bytes. */
#include "fuzz/fuzz.h"

#include "base/log.h"
#include "mqtt/journal/reader.h"
#include "mqtt/test/rig_kit.h"

static void read_as_page(struct slice record)
{
    for (struct reader in = read_page_record(record); in.rest.n && !in.failed;) {
        struct delivery entry = read_page_entry(&in);
        FUZZ_EXPECT(in.failed || (entry.qos && delivery_count(&entry) > 0));
        delivery_done(&entry);
    }
}

static void replay(struct mqtt_engine *engine, struct slice records)
{
    while (records.n >= 2) {
        struct slice record = fuzz_take(&records);
        uint8_t *copy = fuzz_copy(record.p, record.n);
        err_t e = mqtt_engine_replay_journal(engine, slice_of(copy, record.n));
        FUZZ_EXPECT(!e || err_code(e) == ERR_CORRUPT);
        err_free(e);
        read_as_page(slice_of(copy, record.n));
        free(copy);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    log_set_level(LOG_SILENT);
    struct rig *rig = rig_new();
    mqtt_engine_free(rig->engine);
    rig->engine = rig_new_engine(rig);
    rig->deleted_below = INT64_MAX;
    replay(rig->engine, slice_of(p, n));
    mqtt_engine_start(rig->engine);

    /* A 3.1.1 client is sent no properties, which the journal does not interpret. */
    struct peer *peer = &rig->peers[0];
    peer_connect(peer, "a", (struct hello){.v311 = true});
    peer_subscribe(peer, (struct mqtt_subscribe_entry){SLICE("#"), .qos = 2}, 0);
    rig_begin_checkpoint(rig);
    rig_advance(rig, 10000);
    /* A forged record can use up the 2^59 ids, and a replay refuses the next one as corrupt. */
    if (rig->engine->last_id <= JOURNAL_NUMBER_MAX / 2) rig_kill(rig, 0);
    rig_free(rig);
    return 0;
}
