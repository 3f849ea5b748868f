/* Begins, ends and saves the undo times, in which the tier only hides what a rule expires. */
#include "store/cleaning/cutoff.h"
#include "store/state.h"
#include "store/topic_retention.h"

#include <stdio.h>
#include <stdlib.h>

enum { SHORTEST_INTERVALS = 180, FILE_BYTES_MAX = 256 << 20 };

static int64_t shortest_ms(const struct store *s)
{
    int64_t interval_ms = s->options.clean.interval_ms;
    return SHORTEST_INTERVALS * (interval_ms < INT32_MAX ? interval_ms : INT32_MAX);
}

/* Without a tier, hidden messages stay in the log for up to this long too. */
static int64_t longest_ms(const struct store *s)
{
    int64_t local_ms = s->options.clean.reserved_ms;
    return local_ms > shortest_ms(s) ? local_ms : shortest_ms(s);
}

int64_t store_undo_ms(const struct store *s, bool needs_space)
{
    if (!s->tier) return 0;
    return needs_space ? shortest_ms(s) : longest_ms(s);
}

void retention_note_rule(struct store *s, struct slice topic, struct retention_rule rule,
                         bool has_messages)
{
    struct undo_times *u = &s->cleaning.retention.undo;
    if (!s->tier) return;
    struct undo_time noted = undo_times_get(u, topic);
    if (has_messages && !u->was_missing &&
        retention_keeps_less(store_rule_in_force(s, noted.rule), store_rule_in_force(s, rule)))
        noted.reduced_ms = tasks_wall_ms(s->tasks);
    noted.rule = rule;
    undo_times_set(u, topic, noted);
}

void retention_note_default(struct store *s)
{
    retention_note_rule(s, UNDO_ALL_TOPICS, store_rule_in_force(s, RETENTION_DEFAULT),
                        s->log.written);
}

bool cutoff_can_be_undone(const struct store *s, struct slice topic)
{
    const struct undo_times *u = &s->cleaning.retention.undo;
    return u->running &&
           (undo_times_get(u, UNDO_ALL_TOPICS).reduced_ms || undo_times_get(u, topic).reduced_ms);
}

bool cutoff_any_can_be_undone(const struct store *s)
{
    return s->cleaning.retention.undo.running;
}

/* A rule that is missing after a start was removed without a note. */
static void note_removed_rules(struct store *s)
{
    const struct retention *r = &s->cleaning.retention;
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&r->undo.topics, &at));) {
        if (!slice_eq(entry->key, UNDO_ALL_TOPICS) && !map_get(&r->rules, entry->key))
            retention_note_rule(s, entry->key, RETENTION_DEFAULT, true);
    }
}

static void end_times(struct store *s)
{
    struct cleaning *c = &s->cleaning;
    bool needs_space = c->asked || c->crowded || c->used_percent > c->rules.force_percent;
    int64_t limit_ms = store_undo_ms(s, needs_space);
    const struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&c->retention.undo.topics, &at));) {
        const struct undo_time *t = entry->value;
        if (llabs(c->now_ms - t->reduced_ms) >= limit_ms) /* The clock may have been set back. */
            undo_times_set(&c->retention.undo, entry->key, (struct undo_time){t->rule});
    }
}

void retention_update_undo(struct store *s)
{
    struct retention *r = &s->cleaning.retention;
    if (!s->tier || !r->may_hide) return;
    r->undo.was_missing = false;
    note_removed_rules(s);
    end_times(s);
    if (!r->undo.is_unsaved) return;
    r->undo.is_unsaved = false;
    buf_clear(&r->undo_text);
    undo_times_encode(&r->undo, &r->undo_text);
}

err_t retention_save_undo(struct retention *r, struct fs *fs, const char *root)
{
    char path[PATH_BYTES];
    if (!r->undo_text.n) return NULL;
    snprintf(path, sizeof path, "%s/" UNDO_TIMES_FILE, root);
    err_t e = fs_replace_file(fs, path, buf_slice(&r->undo_text));
    if (!e) buf_done(&r->undo_text);
    return e;
}

/* After an upgrade or a restore, any rule may differ from the last run's. Most likely none does,
 * so the undo time is dated back to leave only the shortest one. */
static void assume_reduction(struct store *s)
{
    int64_t since_ms = tasks_wall_ms(s->tasks) - (longest_ms(s) - shortest_ms(s));
    s->cleaning.retention.undo.was_missing = true;
    undo_times_set(&s->cleaning.retention.undo, UNDO_ALL_TOPICS,
                   (struct undo_time){RETENTION_DEFAULT, since_ms > 0 ? since_ms : 1});
}

void retention_load_undo(struct store *s)
{
    struct retention *r = &s->cleaning.retention;
    const struct map_entry *entry;
    struct buf text = BUF_EMPTY;
    char path[PATH_BYTES];
    if (!s->tier) return;
    snprintf(path, sizeof path, "%s/" UNDO_TIMES_FILE, s->options.root);
    err_drop(fs_read_file(s->fs, path, FILE_BYTES_MAX, &text), "without it, more is kept");
    undo_times_done(&r->undo);
    if (!undo_times_decode(&r->undo, buf_slice(&text)) && s->log.written) assume_reduction(s);
    buf_done(&text);
    retention_note_default(s);
    /* A failover group sets rules while the store opens. */
    for (size_t at = 0; (entry = map_next(&r->rules, &at));)
        retention_note_rule(s, entry->key, ((const struct topic_rule *)entry->value)->rule, true);
}
