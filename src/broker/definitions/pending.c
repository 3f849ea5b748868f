/* Applies the copy's records to the broker's tables. A record is pending until then, together with
 * the version that the tables have, so one that cannot be applied holds up no other. */
#include "broker/definitions/state.h"

#include "base/log.h"
#include "broker/replicated/replicated.h"

#include <stdio.h>
#include <stdlib.h>

struct pending {
    struct definition *applied; /* live, or NULL */
    int64_t save_number;        /* of the save that must be durable first */
    int64_t retry_ms;           /* 0 unless it has failed */
    struct deletion_check deletion;
};

static void pending_free(void *value)
{
    struct pending *p = value;
    if (p) definition_unref(p->applied);
    free(p);
}

void pending_done(struct kind_state *k)
{
    map_done_with(&k->pending, pending_free);
}

static struct copy_entry entry_of(struct slice key, const struct pending *p)
{
    return (struct copy_entry){COPY_PENDING, key, p->applied ? p->applied->value : SLICE("")};
}

static struct map *map_of(struct broker_definitions *d, struct slice key)
{
    struct slice kind, name;
    return &kind_named(d, definition_split_key(key, &kind, &name) ? kind : SLICE(""))->pending;
}

/* The shards' source has no disk, so a change is saved in the copy before it reaches the tables.
 * A removal is saved before its successor is applied (BD3). */
static void await_next_save(const struct broker_definitions *d, struct pending *p)
{
    if (!replicated_is_on(d->broker)) p->save_number = d->copy.begun_number + 1;
}

void pending_add(struct broker_definitions *d, struct slice key, const struct definition *old)
{
    struct map *map = map_of(d, key);
    struct pending *p = map_get(map, key);
    if (!p) {
        p = must_zero(sizeof *p);
        if (definition_is_live(old)) p->applied = definition_ref((struct definition *)old);
        p->deletion.current_ms = definitions_now(d) - definitions_status(d->engine).age_ms;
        map_put(map, key, p);
        saved_copy_note(d, entry_of(key, p));
    }
    p->retry_ms = 0;
    await_next_save(d, p);
}

err_t pending_load(struct broker_definitions *d, const struct copy_entry *entry)
{
    struct map *map = map_of(d, entry->key);
    pending_free(map_remove(map, entry->key));
    if (entry->type == COPY_APPLIED) return NULL;
    struct pending *p = must_zero(sizeof *p);
    map_put(map, entry->key, p);
    return entry->value.n ? definition_decode(entry->key, entry->value, &p->applied) : NULL;
}

void pending_encode(const struct broker_definitions *d, struct buf *out)
{
    const struct map_entry *entry;
    for (size_t i = 0; i <= KIND_COUNT; i++) {
        for (size_t at = 0; (entry = map_next(&d->kinds[i].pending, &at));)
            copy_put_entry(out, entry_of(entry->key, entry->value));
    }
}

bool pending_has(const struct kind_state *k, const struct definition *record)
{
    return record && map_get(&k->pending, record->key);
}

bool pending_has_any(struct broker_definitions *d)
{
    EACH_KIND(d, k) {
        if (k->pending.count) return true;
    }
    return false;
}

void pending_retry_now(struct broker_definitions *d)
{
    const struct map_entry *entry;
    EACH_KIND(d, k) {
        for (size_t at = 0; (entry = map_next(&k->pending, &at));) {
            struct pending *p = entry->value;
            if (p->retry_ms) p->retry_ms = definitions_now(d);
        }
    }
    definitions_wake(d);
}

/* On a full disk, a deletion must still take effect, and the shard must still start. */
static bool awaits_save(const struct broker_definitions *d, const struct pending *p)
{
    return p->save_number > d->copy.durable_number && definitions_now(d) >= d->copy.retry_ms;
}

static bool is_waiting(const struct broker_definitions *d, const struct pending *p)
{
    return awaits_save(d, p) || p->deletion.verdict == DELETION_CHECKING;
}

bool pending_is_waiting(const struct broker_definitions *d, const struct kind_state *k,
                        const struct definition *record)
{
    const struct pending *p = record ? map_get(&k->pending, record->key) : NULL;
    return p && is_waiting(d, p);
}

/* --- applying --- */

/* One turn's work. */
struct pass {
    struct broker_definitions *d;
    struct kind_state *k;
    const char *obstacle; /* of that kind */
    size_t count;
    bool is_waiting;
};

static void remove_entry(struct pass *pass, struct slice name, struct pending *p,
                         const struct definition *now)
{
    struct slice before = p->applied ? p->applied->spec : SLICE("");
    table_rows_remove(pass->d, pass->k->kind, name, now && now->note.n ? now->note : before);
    definition_unref(p->applied);
    p->applied = NULL;
    await_next_save(pass->d, p);
    pass->count++;
}

static void note_failure(struct broker_definitions *d, struct pending *p,
                         const struct definition *now, err_t e)
{
    snprintf(d->trouble, sizeof d->trouble, "%.*s %.*s cannot be applied: %s", SLICE_ARG(now->kind),
             SLICE_ARG(now->name), err_text(e));
    if (!p->retry_ms) log_warn("definitions.not_applied why=\"%s\"", d->trouble);
    p->retry_ms = definitions_now(d) + RETRY_MS;
    err_free(e);
}

/* Returns whether the tables now agree with the copy. */
static bool apply_entry(struct pass *pass, struct slice key, struct pending *p)
{
    struct broker_definitions *d = pass->d;
    const struct definition_kind *kind = pass->k->kind;
    struct slice kind_name, name;
    if (!definition_split_key(key, &kind_name, &name)) return true;
    if (awaits_save(d, p)) return false;
    const struct definition *now = kind_record(d, kind, name);
    bool is_live = definition_is_live(now);
    bool is_deleted =
        definition_is_deleted_by(p->applied, now) || (!is_live && !kind->is_automatic);
    if (is_deleted && kind == &topic_definitions) {
        late_deletion_check(d, now, &p->deletion);
    } else {
        late_deletion_cancel(d, name, &p->deletion);
    }
    enum deletion_verdict verdict = p->deletion.verdict;
    if (verdict == DELETION_CHECKING || verdict == DELETION_STALLED) return false;
    if (is_deleted && verdict == DELETION_PROCEEDS) { /* BD2 */
        remove_entry(pass, name, p, now);
        saved_copy_note(d, entry_of(key, p));
    }
    if (!is_live) return true;
    if (awaits_save(d, p)) return false;
    if (pass->obstacle || definitions_now(d) < p->retry_ms) return false;
    if (publish_goes_first(d, pass->k, name)) return false;
    pass->count++;
    bool is_update = p->applied && p->applied->id == now->id;
    err_t e = table_rows_apply(d, kind, now, is_update ? p->applied->spec : SLICE(""));
    if (!e) return true;
    note_failure(d, p, now, e);
    return false;
}

static void apply_kind(struct pass *pass)
{
    struct broker_definitions *d = pass->d;
    struct map *pending = &pass->k->pending;
    const struct map_entry *entry;
    pass->obstacle = kind_obstacle(d, pass->k);
    if (pass->obstacle) snprintf(d->trouble, sizeof d->trouble, "%s", pass->obstacle);
    for (size_t at = 0; pass->count < ENTRIES_PER_TURN && (entry = map_next(pending, &at));) {
        if (!apply_entry(pass, entry->key, entry->value)) {
            pass->is_waiting |= is_waiting(d, entry->value);
            continue;
        }
        saved_copy_note(d, (struct copy_entry){COPY_APPLIED, entry->key});
        pending_free(map_remove(pending, entry->key));
        definitions_wake(d);
    }
    if (!pending->count) map_done(pending); /* A walk also visits the holes. */
}

bool pending_step(struct broker_definitions *d)
{
    struct pass pass = {d};
    int64_t topic_changes = topics_version(d->broker->topics).counter;
    for (pass.k = d->kinds; pass.k->kind; pass.k++) {
        if (pass.k->pending.count) apply_kind(&pass);
    }
    d->changed_topics |= topic_changes != topics_version(d->broker->topics).counter;
    if (!pending_has_any(d)) d->trouble[0] = 0;
    if (pass.count >= ENTRIES_PER_TURN) definitions_wake(d);
    return pass.count < ENTRIES_PER_TURN && (d->is_serving || !pass.is_waiting);
}
