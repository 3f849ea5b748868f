#include "broker/filters/mistakes.h"

#include "base/log.h"
#include "base/utf8.h"
#include "broker/feature.h"

#include <stdlib.h>

enum { LOGGED_BYTES = 400, LOG_PAUSE_MS = 10000 };

struct entry {
    struct filter_mistake mistake;
    int64_t used_ms, logged_ms; /* monotonic */
};

static void put_key(struct buf *key, struct slice group, struct slice topic)
{
    buf_put_slice(key, group);
    buf_put_u8(key, 0);
    buf_put_slice(key, topic);
}

static void free_entry(void *value)
{
    struct entry *entry = value;
    free((void *)entry->mistake.expression.p);
    free(entry);
}

static void log_invalid(const struct filter_use *use)
{
    struct filter *filter = NULL;
    struct slice shown = utf8_cut(use->expression, LOGGED_BYTES);
    err_t e = filter_compile(use->expression, &filter);
    const char *reason = e ? err_text(e) : "its type is neither TAG nor SQL92";
    if (use->is_pull) {
        log_warn("filter.ignored group=\"%.*s\" topic=\"%.*s\" expression=\"%.*s\" error=\"%s\" "
                 "text=\"the filter expression is invalid, so the pull is not filtered; correct "
                 "the consumer's expression\"",
                 SLICE_ARG(use->group), SLICE_ARG(use->topic), SLICE_ARG(shown), reason);
    } else {
        log_warn("filter.refused group=\"%.*s\" topic=\"%.*s\" text=\"%s\"", SLICE_ARG(use->group),
                 SLICE_ARG(use->topic), reason);
    }
    err_free(e);
    filter_free(filter);
}

static void log_unread(const struct filter_use *use)
{
    struct buf text = BUF_EMPTY;
    filter_describe_unread(use->compiled, use->expression, &text);
    log_warn("filter.text_unread group=\"%.*s\" topic=\"%.*s\" text=\"%.*s\"",
             SLICE_ARG(use->group), SLICE_ARG(use->topic), SLICE_ARG(buf_slice(&text)));
    buf_done(&text);
}

/* Returns whether the mistake is to be logged. Members with different mistakes replace each other's
 * entry with every request, so a changed one waits for a pause. */
static bool remember(struct map *all, struct slice key, const struct filter_use *use,
                     int64_t now_ms)
{
    struct entry *entry = map_get(all, key);
    if (!entry && all->count >= MISTAKES_MAX) return true;
    if (!entry) {
        entry = must_zero(sizeof *entry);
        entry->logged_ms = now_ms - LOG_PAUSE_MS;
        map_put(all, key, entry);
    }
    struct filter_mistake *mistake = &entry->mistake;
    entry->used_ms = now_ms;
    mistake->is_ignored = use->is_pull && !use->compiled;
    if (mistake->expression.p && slice_eq(mistake->expression, use->expression)) return false;
    free((void *)mistake->expression.p);
    mistake->expression = slice_of(must_dup(use->expression), use->expression.n);
    if (now_ms - entry->logged_ms < LOG_PAUSE_MS) return false;
    entry->logged_ms = now_ms;
    return true;
}

void filter_mistakes_note(struct broker *b, const struct filter_use *use)
{
    if (use->compiled && !filter_has_unread(use->compiled)) return;
    /* One byte too many keeps an oversized expression invalid, and bounds the memory. */
    struct filter_use kept = *use;
    if (kept.expression.n > FILTER_TEXT_MAX) kept.expression.n = FILTER_TEXT_MAX + 1;
    struct buf key = BUF_EMPTY;
    put_key(&key, use->group, use->topic);
    bool is_news =
        remember(&feature_filters(b)->by_use, buf_slice(&key), &kept, tasks_mono_ms(b->tasks));
    buf_done(&key);
    if (is_news && use->compiled) log_unread(use);
    if (is_news && !use->compiled) log_invalid(use);
}

const struct filter_mistake *filter_mistakes_find(const struct broker *b, struct slice group,
                                                  struct slice topic)
{
    struct buf key = BUF_EMPTY;
    put_key(&key, group, topic);
    const struct entry *entry = map_get(&feature_filters(b)->by_use, buf_slice(&key));
    buf_done(&key);
    return entry ? &entry->mistake : NULL;
}

void filter_mistakes_expire(struct broker *b)
{
    struct map *all = &feature_filters(b)->by_use;
    struct map_entry *at_entry;
    for (size_t at = 0; (at_entry = map_next(all, &at));) {
        struct entry *entry = at_entry->value;
        if (tasks_mono_ms(b->tasks) - entry->used_ms < MISTAKE_KEPT_MS) continue;
        map_remove(all, at_entry->key);
        free_entry(entry);
    }
}

void filter_mistakes_done(struct broker *b)
{
    map_done_with(&feature_filters(b)->by_use, free_entry);
}
