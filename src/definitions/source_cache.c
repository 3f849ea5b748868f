/* source_cache.c: keeps in memory what the source holds, by a list and then a watch.
 *
 * The leader first reads the head, and lists the records in pages at one revision only if that
 * differs from its own. It begins again when the watch ends, after at most 1 s, or when a
 * transaction does not name the previous head as its parent.
 */
#include "base/backoff.h"
#include "base/log.h"
#include "definitions/engine.h"

#include <stdlib.h>

enum { RETRY_FIRST_MS = 50, RETRY_MAX_MS = 1000 };

static const struct source_pair *find_head(const struct source_pair *pairs, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (slice_eq(pairs[i].key, SLICE(DEFINITIONS_HEAD_KEY))) return &pairs[i];
    return NULL;
}

/* Returns NULL for a malformed value. It counts as absent, so a repair overwrites it. */
static struct definition *decode_pair(const struct source_pair *pair)
{
    struct definition *r = NULL;
    err_t e = definition_decode(pair->key, pair->value, &r);
    if (e) log_warn("definitions.malformed text=\"%s\"", err_text(e));
    err_free(e);
    return r;
}

static void take_pair(struct definitions *d, const struct source_pair *pair)
{
    struct slice kind, name;
    if (!definition_split_key(pair->key, &kind, &name)) return;
    struct definition *r = record_set_get(&d->copy.set, kind, name);
    if (!pair->value.p)
        r = NULL;
    else
        r = r && slice_eq(r->value, pair->value) ? definition_ref(r) : decode_pair(pair);
    struct definition *old = record_set_get(&d->cache.set, kind, name);
    /* Only a comparison can tell why a live record has gone (DF2). */
    if (!r && (pair->value.p || definition_is_live(old))) d->copy.is_following = false;
    if (d->copy.is_following && (r || old)) updates_add(&d->copy.pending, r ? r : old, !r);
    if (r)
        record_set_put(&d->cache.set, r);
    else
        record_set_remove(&d->cache.set, kind, name);
    definition_unref(r);
}

/* --- watching --- */

void source_cache_disconnect(struct definitions *d)
{
    d->source->unwatch(d->source);
    d->cache.is_watching = false;
    d->cache.overtaken_until_ms = 0;
    engine_pause(d, backoff_after_ms(++d->failures, RETRY_FIRST_MS, RETRY_MAX_MS));
    engine_wake(d);
}

void source_cache_advance(struct definitions *d, const struct source_pair *writes, size_t count,
                          int64_t revision)
{
    const struct source_pair *head = find_head(writes, count);
    struct head next = head ? head_decode(head->value) : (struct head){0};
    if (!head || next.sequence <= d->cache.set.head.sequence ||
        next.parent != d->cache.set.head.nonce) {
        /* No broker has written this, or the source was restored just before the watch began. */
        d->cache.is_valid = false;
        source_cache_disconnect(d);
        return;
    }
    bool is_own = slice_eq(head->value, d->commit.new_head);
    d->is_full = false;
    d->commit.is_cached |= is_own;
    d->cache.revision = revision;
    d->cache.overtaken_until_ms = 0;
    record_set_put_head(&d->cache.set, head->value);
    if (d->cache.set.head.phase != HEAD_COMPLETE) d->copy.is_following = false;
    for (size_t i = 0; i < count; i++)
        take_pair(d, &writes[i]);
    if (d->copy.is_following) {
        copy_expect_head(d);
    } else {
        buf_clear(&d->copy.pending_head);
        d->merge.needs_comparison |= !is_own || d->cache.set.head.phase == HEAD_COMPLETE;
    }
    engine_wake(d);
}

static void on_changed(void *ctx, err_t e, const struct source_pair *writes, size_t count,
                       int64_t revision)
{
    struct definitions *d = ctx;
    if (e) {
        err_drop(e, "the definitions are read again");
        source_cache_disconnect(d);
        return;
    }
    d->failures = 0;
    if (d->copy.is_following && !d->copy.pending_head.n) d->current_ms = tasks_mono_ms(d->tasks);
    if (count && revision > d->cache.revision) source_cache_advance(d, writes, count, revision);
}

static void begin_watch(struct definitions *d, int64_t revision)
{
    free(d->unreachable);
    d->unreachable = NULL;
    d->is_calling = false;
    d->cache.is_valid = d->cache.is_watching = true;
    d->cache.revision = revision;
    d->tombstones.reported = (struct head){0}; /* A restore may have removed the report. */
    if (d->copy.is_following) copy_expect_head(d);
    d->source->watch(d->source, SLICE(DEFINITION_KEY_PREFIX), revision, on_changed, d);
    engine_wake(d);
}

/* --- listing --- */

static void fail_list(struct definitions *d, err_t e)
{
    e = err_in(e, "etcd is unavailable, so definitions cannot be changed");
    free(d->unreachable);
    d->unreachable = must_strdup(err_text(e));
    err_free(e);
    d->is_calling = false;
    source_cache_disconnect(d);
}

static void on_page(void *ctx, err_t e, const struct source_page *page)
{
    struct definitions *d = ctx;
    /* A merge of two full histories may exceed the limit for changes. */
    if (!e && d->cache.set.count > 2 * (size_t)DEFINITIONS_MAX)
        e = err_new(ERR_INVALID, "it holds more than %d definitions", 2 * DEFINITIONS_MAX);
    if (e) {
        fail_list(d, e);
        return;
    }
    if (!d->cache.revision) d->cache.revision = page->revision;
    const struct source_pair *head = find_head(page->pairs, page->count);
    if (head) record_set_put_head(&d->cache.set, head->value);
    for (size_t i = 0; i < page->count; i++)
        take_pair(d, &page->pairs[i]);
    if (!page->has_more) {
        begin_watch(d, d->cache.revision);
        return;
    }
    struct source_range next = {.prefix = SLICE(DEFINITION_KEY_PREFIX),
                                .after = page->pairs[page->count - 1].key,
                                .revision = d->cache.revision};
    d->source->list(d->source, &next, on_page, d);
}

static void list_all(struct definitions *d)
{
    record_set_done(&d->cache.set);
    d->cache.revision = 0;
    d->cache.is_valid = d->copy.is_following = false;
    d->merge.needs_comparison = true;
    d->source->list(d->source, &(struct source_range){SLICE(DEFINITION_KEY_PREFIX)}, on_page, d);
}

static void on_head(void *ctx, err_t e, const struct source_page *page)
{
    struct definitions *d = ctx;
    if (e) {
        fail_list(d, e);
        return;
    }
    const struct source_pair *head = find_head(page->pairs, page->count);
    if (head && record_set_has_head(&d->cache.set, head->value))
        begin_watch(d, page->revision);
    else
        list_all(d);
}

void source_cache_connect(struct definitions *d)
{
    d->is_calling = true;
    if (d->cache.is_valid)
        d->source->list(d->source, &(struct source_range){SLICE(DEFINITIONS_HEAD_KEY)}, on_head, d);
    else
        list_all(d);
}

void source_cache_start_from_copy(struct definitions *d)
{
    if (d->copy.is_past_head || !d->copy.set.head_value.p) return;
    record_set_put_head(&d->cache.set, d->copy.set.head_value);
    EACH_RECORD(&d->copy.set, at)
    {
        record_set_put(&d->cache.set, at.record);
    }
    d->cache.is_valid = d->copy.is_following = true;
    d->merge.needs_comparison = false;
}
