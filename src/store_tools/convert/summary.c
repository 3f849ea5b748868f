/* Prints the result of a conversion, as text or JSON. */
#include "store_tools/convert/conversion.h"

#include "base/json_member.h"
#include "store_tools/report.h"

static const struct {
    const char *name, *text;
} results[] = {
    [CONVERT_NOTHING] = {"unneeded", "The store has no RocksDB data to convert."},
    [CONVERT_POSSIBLE] = {"possible", "Dry run: the store can be converted. Nothing was changed."},
    [CONVERT_DONE] = {"converted", "The store is converted."},
    [CONVERT_UNFINISHED] = {"unfinished", "Dry run: an interrupted conversion would be finished."},
    [CONVERT_RESUMED] = {"converted", "The interrupted conversion is finished."},
};

/* In these functions, `json` is NULL for text. */
static void put_counts(const struct conversion *c, struct json_out *json, struct buf *text)
{
    bool has_config = c->layout.config != CONFIG_IN_FILES;
    const struct {
        bool applies;
        const char *name, *label;
        size_t count;
    } counts[] = {
        {true, "queues", "consume queues", c->queues.count},
        {c->layout.queue_database, "expiredQueues", "end offsets of expired queues",
         c->queues.expired_count},
        {has_config, "topics", "topics", c->topics.rows.count},
        {has_config, "groups", "consumer groups", c->groups.rows.count},
        {has_config, "subscriptions", "subscriptions with offsets", c->offsets.rows.count},
        {c->timers.is_converted, "timers", "waiting timer messages", c->timers.waiting.count},
        {c->layout.has_pop_database, "pops", "unacknowledged popped messages", c->pops.count},
    };
    for (size_t i = 0; i < sizeof counts / sizeof *counts; i++) {
        if (!counts[i].applies) continue;
        if (json)
            json_member_i64(json, counts[i].name, (int64_t)counts[i].count);
        else
            buf_printf(text, "  %-32s%zu\n", counts[i].label, counts[i].count);
    }
}

static void put_lines(struct json_out *json, struct buf *text, const char *name,
                      const char *heading, struct slice lines)
{
    struct slice line;
    if (json) {
        json_put_key(json, slice_text(name));
        json_put_array(json);
    } else if (lines.n) {
        buf_printf(text, "%s:\n", heading);
    }
    while (lines.n && slice_split(&lines, '\n', &line)) {
        if (json)
            json_put_text(json, line);
        else
            buf_printf(text, "  %.*s\n", SLICE_ARG(line));
    }
    if (json) json_put_array_end(json);
}

void convert_print_summary(const struct conversion *c, enum convert_result result, const char *kept)
{
    struct buf text = BUF_EMPTY, keys = BUF_EMPTY;
    struct json_out writer, *json = c->v.options->json ? &writer : NULL;
    if (json) {
        json_out_init(json, &text, JSON_STRICT);
        json_put_object(json);
        json_member_text(json, "result", slice_text(results[result].name));
        if (*kept) json_member_text(json, "oldFiles", slice_text(kept));
    } else {
        buf_printf(&text, "%s\n", results[result].text);
        if (*kept) buf_printf(&text, "The old files are in %s.\n", kept);
    }
    if (result == CONVERT_POSSIBLE || result == CONVERT_DONE) put_counts(c, json, &text);
    java_layout_list_obsolete_keys(c, &keys);
    put_lines(json, &text, "notes", "Notes", buf_slice(&c->notes));
    put_lines(json, &text, "removeKeys",
              "After the conversion, remove these keys from the broker's configuration",
              buf_slice(&keys));
    if (json) {
        json_put_object_end(json);
        buf_put_u8(&text, '\n');
    }
    print_buf(c->v.options->out, &text);
    buf_done(&text);
    buf_done(&keys);
}
