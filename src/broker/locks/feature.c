#include "broker/feature.h"

#include <stdio.h>

enum { PATH_TEXT_MAX = 4096 };

static const char *format_path(const struct broker *b, char out[static PATH_TEXT_MAX])
{
    snprintf(out, PATH_TEXT_MAX, "%s/queueLocks.json", b->config_directory);
    return out;
}

static err_t load(struct broker *b)
{
    char path[PATH_TEXT_MAX];
    locks_load(&b->locks, b->options.fs, format_path(b, path));
    return NULL;
}

static void expire(struct broker *b)
{
    locks_expire(&b->locks);
}

/* Locks outlive a clean shutdown only (invariant B19). */
static err_t save(struct broker *b, bool synced)
{
    char path[PATH_TEXT_MAX];
    return synced ? locks_save(&b->locks, b->options.fs, format_path(b, path)) : NULL;
}

const struct feature locks_feature = {.open = load, .tick = expire, .store_closed = save};
