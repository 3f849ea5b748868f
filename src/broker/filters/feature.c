#include "broker/feature.h"
#include "broker/filters/filters.h"
#include "broker/filters/mistakes.h"
#include "broker/replicated/replicated.h"

static err_t open_filters(struct broker *b)
{
    struct filters_options options = {
        .folder = b->config_directory,
        .error_percent = b->cfg->broker.filter_error_percent,
        .groups = b->cfg->broker.filter_groups,
    };
    err_t e = filters_open(&options, b->options.fs, b->tasks, &b->filters);
    if (!e) replicated_attach(b, filters_saver(b->filters));
    return e;
}

static void tidy_filters(struct broker *b)
{
    filters_tidy(b->filters, b->cfg->broker.filter_keep_ms);
    filter_mistakes_expire(b);
}

static err_t close_filters(struct broker *b, bool offsets_saved)
{
    (void)offsets_saved;
    filter_mistakes_done(b);
    return filters_close(b->filters);
}

const struct feature filters_feature = {
    .state_bytes = sizeof(struct filter_mistakes),
    .open = open_filters,
    .tick = tidy_filters,
    .close = close_filters,
};
