/* hooks.c: what the linker puts between the product's files (--wrap): access to the leaders'
 * copies, and the planted bugs. */
#include "definitions/definitions.h"
#include "definitions/record_set.h"
#include "sim/definitions/editor.h"

#define ETCD_PREFIX "/skylark/DefaultCluster/.definitions/"

__typeof__(definitions_new) __real_definitions_new, __wrap_definitions_new;
__typeof__(definition_new) __real_definition_new, __wrap_definition_new;
__typeof__(record_set_find_lost) __real_record_set_find_lost, __wrap_record_set_find_lost;
__typeof__(definitions_free) __real_definitions_free, __wrap_definitions_free;

void __wrap_definitions_free(struct definitions *d)
{
    struct editor *editor = model_state(model_current(), "definitions");
    for (int group = 0; editor && group < GROUPS; group++)
        for (int i = 0; i < GROUP_HOSTS_MAX; i++)
            if (editor->engines[group][i] == d) editor->engines[group][i] = NULL;
    __real_definitions_free(d);
}

struct definitions *__wrap_definitions_new(const struct definitions_options *options)
{
    struct editor *editor = model_state(model_current(), "definitions");
    if (!editor) return __real_definitions_new(options);
    const struct host *h = host_running();
    struct definitions_options changed = *options;
    changed.tombstone_ms = editor->tombstone_ms;
    return editor->engines[h->group->index][h->index] = __real_definitions_new(&changed);
}

static void add_to_digest(void *digest, struct slice key, struct slice value)
{
    if (slice_starts(key, SLICE(ETCD_PREFIX))) key = slice_skip(key, strlen(ETCD_PREFIX));
    *(uint64_t *)digest += (map_hash(key) | 1) * map_hash(value);
}

bool copies_equal_etcd(struct editor *ed)
{
    uint64_t expected = 0;
    fake_etcd_each(ed->etcd, SLICE(ETCD_PREFIX DEFINITION_KEY_PREFIX), add_to_digest, &expected);
    for (int group = 0; group < GROUPS; group++) {
        if (ed->model->groups[group]->is_switched_off) continue;
        const struct host *h = editor_find_leader(ed, group);
        const struct definitions *engine = h && !h->stopping ? ed->engines[group][h->index] : NULL;
        uint64_t digest = 0;
        if (!engine || definitions_status(engine).state != DEFINITIONS_CURRENT) return false;
        definitions_each_pair(engine, add_to_digest, &digest);
        if (digest != expected) return false;
    }
    return true;
}

/* --- planted bugs --- */

err_t __wrap_definition_new(const struct definition *fields, struct definition **out)
{
    struct definition changed = *fields;
    if (bug_is_planted("successor-forgets-deletion") && fields->spec.p) changed.deleted = 0;
    return __real_definition_new(&changed, out);
}

static void add_tombstone(struct updates *out, const struct definition *r)
{
    struct definition *tombstone = NULL;
    err_free(
        definition_new(&(struct definition){r->kind, r->name, .deleted = r->changed}, &tombstone));
    updates_add(out, tombstone, false);
    definition_unref(tombstone);
}

void __wrap_record_set_find_lost(const struct record_set *source, const struct record_set *copy,
                                 definition_join_fn *join_parts, void *ctx, struct updates *out)
{
    struct updates lost = {0};
    __real_record_set_find_lost(source, copy, join_parts, ctx, &lost);
    for (size_t i = 0; i < lost.end; i++) {
        struct definition *r = lost.items[i].record;
        /* No change of this topic is ever acknowledged, so only its messages can show the bug. */
        bool is_absent_topic = definition_is_live(r) && slice_eq(r->name, SLICE("Automatic")) &&
                               !record_set_get(source, r->kind, r->name);
        if (bug_is_planted("absence-deletes") && is_absent_topic)
            add_tombstone(out, r);
        else if (!bug_is_planted("repair-skips-tombstones") || definition_is_live(r))
            updates_add(out, r, lost.items[i].is_removal);
    }
    updates_done(&lost);
}
