/* Turns the retention options of `topic create` and `topic update` into attributes. */
#include "admin/topic/topic.h"
#include "codec/retention_rule.h"
#include "meta/attributes.h"

static const struct retention_option {
    const char *name, *shown_name, *attribute;
} retention_options[] = {
    {"reserveTime", "--reserve-time", ATTRIBUTE_RESERVE_TIME},
    {"reserveBytes", "--reserve-bytes", ATTRIBUTE_RESERVE_BYTES},
    {"reserveUntilConsumed", "--reserve-until-consumed", ATTRIBUTE_UNTIL_CONSUMED},
};

void topic_add_attribute(struct job *j, const char *key, struct slice value, struct slice *edits)
{
    struct slice edit = job_text(j, "+%s=%.*s", key, SLICE_ARG(value));
    *edits = edits->n ? job_text(j, "%.*s,%.*s", SLICE_ARG(*edits), SLICE_ARG(edit)) : edit;
}

static err_t add_option(struct job *j, const struct retention_option *option, struct slice *edits)
{
    struct pair given = {slice_text(option->attribute), slice_trim(job_param(j, option->name))};
    struct slice value;
    /* To an attribute -1 means the default, but users of Kafka would mean "forever". */
    if (slice_starts(given.value, SLICE("-")) && !slice_starts(given.value, SLICE("-0")))
        return err_new(ERR_USAGE, "%s cannot be negative; see --help", option->shown_name);
    err_t e = attribute_value_parse(ATTRIBUTES_OF_TOPIC, given, job_arena(j), &value);
    if (e) {
        err_t usage = err_new(ERR_USAGE, "%s: %s", option->shown_name, err_text(e));
        err_free(e);
        return usage;
    }
    int64_t number;
    if (slice_to_i64(value, &number)) value = job_text(j, "%lld", (long long)number);
    topic_add_attribute(j, option->attribute, value, edits);
    return NULL;
}

err_t topic_add_retention(struct job *j, struct slice *edits)
{
    err_t e = attribute_edits_rewrite(ATTRIBUTES_OF_TOPIC, *edits, job_arena(j), edits);
    for (size_t i = 0; !e && i < sizeof retention_options / sizeof *retention_options; i++) {
        if (param_has(j->params, retention_options[i].name))
            e = add_option(j, &retention_options[i], edits);
    }
    return e;
}
