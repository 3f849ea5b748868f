/* read.c: reads the message of a reference, without waiting for the disk. */
#include "broker/mqtt/state.h"

#include "broker/breaks/breaks.h"
#include "codec/stored/record.h"

static void resume_reads(struct store_fetch *fetch)
{
    mqtt_resume_after(LIST_OWNER(fetch, struct mqtt_fetch, fetch)->host, 0);
}

/* Without a free slot, the end of another fetch brings the next try. The tier gets only half
 * of the slots, because it may hold them for long. */
static void fetch_record(struct mqtt_state *host, int64_t log_offset)
{
    struct store *store = host->broker->store;
    struct mqtt_fetch *unused = NULL;
    size_t slots = store_needs_tier(store) ? MQTT_FETCHES_MAX / 2 : MQTT_FETCHES_MAX;
    for (size_t i = 0; i < slots; i++) {
        struct mqtt_fetch *slot = &host->fetches[i];
        if (!slot->fetch.job) {
            unused = slot;
        } else if (slot->log_offset == log_offset) {
            unused = NULL;
            break;
        }
    }
    if (!unused) {
        store_forget_cold(store);
        return;
    }
    *unused = (struct mqtt_fetch){{.done = resume_reads}, host, log_offset};
    store_fetch(store, &unused->fetch);
}

static enum mqtt_read read_record(struct mqtt_state *host, int64_t log_offset, struct message *out)
{
    struct store *store = host->broker->store;
    pin_release(&host->last_read);
    err_t e = store_record_at(store, log_offset, &host->last_read);
    if (e) {
        bool is_cold = err_code(e) == ERR_NOT_IN_MEMORY;
        err_free(e);
        if (is_cold) fetch_record(host, log_offset);
        return is_cold ? MQTT_READ_LATER : MQTT_READ_GONE;
    }
    record_read(host->last_read.bytes, out);
    return breaks_is_leftover(host->broker, out, out->topic) ? MQTT_READ_GONE : MQTT_READ_READY;
}

enum mqtt_read mqtt_read_journal(void *ctx, int64_t log_offset, struct slice *out)
{
    struct message record;
    enum mqtt_read result = read_record(ctx, log_offset, &record);
    if (result != MQTT_READ_READY) return result;
    if (!slice_eq(record.topic, SLICE(MQTT_JOURNAL_TOPIC))) return MQTT_READ_GONE;
    *out = record.body;
    return result;
}

enum mqtt_read mqtt_read_message(void *ctx, struct mqtt_ref ref, struct mqtt_message *out)
{
    struct mqtt_state *host = ctx;
    struct message record;
    struct mqtt_seal seal;
    enum mqtt_read result = read_record(host, ref.log_offset, &record);
    if (result != MQTT_READ_READY) return result;
    /* The record was routed, perhaps while the default topic was another one. */
    host->reads.default_topic = record.topic;
    return mqtt_record_decode(&host->reads, &record, out, &seal) ? MQTT_READ_READY : MQTT_READ_GONE;
}

void mqtt_reads_end(struct mqtt_state *host)
{
    for (size_t i = 0; i < MQTT_FETCHES_MAX; i++)
        store_fetch_cancel(&host->fetches[i].fetch);
    pin_release(&host->last_read);
}
