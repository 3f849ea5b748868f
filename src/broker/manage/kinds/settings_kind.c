/* The settings of the cluster and of its broker groups. A leader works out those of its own group,
 * and passes them to its replicas through group_settings.h. */
#include "base/config/config_spelling.h"
#include "broker/manage/kinds/kinds.h"

#include "base/config/properties_file.h"
#include "broker/group_settings.h"
#include "broker/manage/configuration.h"
#include "codec/body/body_definitions.h"
#include "definitions/record.h"
#include "meta/settings_spec.h"

static bool is_shared(const struct broker *b, struct slice key)
{
    return config_is_changeable(key, CONFIG_BROKER) && group_settings_shares(&b->options, key);
}

/* An absent `broker` stands for the cluster. */
static void set_keys(const struct broker *b, struct settings_spec *spec, struct slice broker,
                     struct slice text, struct arena *arena)
{
    struct properties lines;
    struct slice key, value;
    properties_file_begin(&lines, text);
    while (properties_file_next(&lines, arena, &key, &value)) {
        value = config_plain_value(key, value, arena);
        struct listed_setting setting = {broker, key, value.n ? slice_trim(value) : SLICE("")};
        if (is_shared(b, key)) settings_spec_put(spec, setting, arena);
    }
}

static void encode_edit(const struct broker *b, struct settings_spec *spec, struct slice before,
                        struct arena *arena, struct buf *out)
{
    struct settings_spec old;
    err_drop(spec_decode(&settings_spec_bean, before, arena, &old), "the edit has read it");
    settings_spec_note_changes(spec, &old, tasks_wall_ms(b->tasks), arena);
    spec_encode(&settings_spec_bean, spec, before, out);
}

/* --- requests --- */

/* The values that the keys return to must be ones that a request could set. */
static err_t unset_keys(const struct broker *b, struct settings_spec *spec, struct slice broker,
                        struct slice keys, struct arena *arena)
{
    struct buf result = BUF_EMPTY;
    err_t e = NULL;
    for (struct slice key; !e && keys.n && slice_split(&keys, ',', &key);) {
        if (!is_shared(b, key)) {
            e = err_new(ERR_CONFIG,
                        "%.*s cannot be unset: it is unknown, fixed at the start, or a key of one "
                        "machine",
                        SLICE_ARG(key));
            break;
        }
        settings_spec_put(spec, (struct listed_setting){broker, key}, arena);
        const struct listed_setting *next = settings_spec_find(spec, own_broker_name(b), key);
        const char *own = map_get(&b->cfg->overridden, key);
        if (next || (own && *own))
            properties_file_put(&result, key, next ? next->value : slice_text(own));
    }
    if (!e && result.n) e = configuration_check(b, buf_slice(&result));
    buf_done(&result);
    return e;
}

static bool holds_on_all(const struct settings_spec *spec, struct listed_setting setting,
                         struct broker_names members)
{
    for (size_t i = 0; i < members.count; i++) {
        const struct listed_setting *other =
            settings_spec_find(spec, members.items[i], setting.key);
        if (!other || !slice_eq(other->value, setting.value)) return false;
    }
    return true;
}

static void promote_common_values(const struct broker *b, struct settings_spec *spec,
                                  struct arena *arena)
{
    struct broker_names members = cluster_member_names(b, arena);
    struct settings_spec common = {0};
    for (size_t i = 0; i < spec->settings.count; i++) {
        struct listed_setting setting = spec->settings.items[i];
        if (!slice_eq(setting.broker, own_broker_name(b))) continue;
        setting.broker = (struct slice){0};
        if (holds_on_all(spec, setting, members)) *SPEC_LIST_ADD(arena, common.settings) = setting;
    }
    for (size_t i = 0; i < common.settings.count; i++)
        settings_spec_put(spec, common.settings.items[i], arena);
}

err_t settings_edit_update(const struct broker *b, const struct frame *request,
                           struct spec_edit *edit, struct arena *arena)
{
    bool is_for_cluster = slice_eq(frame_get(request, SCOPE_FIELD), SCOPE_CLUSTER);
    struct slice broker = is_for_cluster ? (struct slice){0} : own_broker_name(b);
    struct settings_spec spec;
    err_t e = spec_decode(&settings_spec_bean, edit->current, arena, &spec);
    if (!e) e = unset_keys(b, &spec, broker, frame_get(request, UNSET_FIELD), arena);
    if (e) return e;
    set_keys(b, &spec, broker, request->body, arena);
    if (is_for_cluster && slice_eq(frame_get(request, PROMOTE_FIELD), SLICE("true"))) {
        promote_common_values(b, &spec, arena);
    }
    encode_edit(b, &spec, edit->current, arena, edit->spec);
    return NULL;
}

/* --- the kind --- */

static void put_own_settings(const struct broker *b, const struct settings_spec *spec,
                             struct buf *out)
{
    for (size_t i = 0; i < spec->settings.count; i++) {
        const struct listed_setting *setting = &spec->settings.items[i];
        if (setting->broker.n && !slice_eq(setting->broker, own_broker_name(b))) continue;
        if (settings_spec_find(spec, own_broker_name(b), setting->key) != setting) continue;
        if (configuration_accepts(b, setting->key, setting->value)) {
            properties_file_put(out, setting->key, setting->value);
        }
    }
}

static err_t apply_settings(struct broker *b, struct slice name, struct slice before,
                            struct slice text)
{
    struct arena arena = SPEC_ARENA;
    struct buf own = BUF_EMPTY;
    struct settings_spec spec;
    (void)before;
    if (!slice_eq(name, SETTINGS_NAME)) return NULL;
    err_t e = spec_decode(&settings_spec_bean, text, &arena, &spec);
    if (!e) {
        buf_put_text(&own, GROUP_SETTINGS_COMPLETE);
        put_own_settings(b, &spec, &own);
        configuration_adopt(b, buf_slice(&own));
    }
    buf_done(&own);
    arena_done(&arena);
    return e;
}

static void remove_settings(struct broker *b, struct slice name, struct slice before)
{
    err_drop(apply_settings(b, name, before, SLICE("")), "an empty spec is valid");
}

static void wait_saved(struct broker *b, struct saver_waiter *waiter)
{
    group_settings_when_saved(b->settings, waiter);
}

static bool describe_settings(struct broker *b, struct slice name, struct buf *out)
{
    struct arena arena = SPEC_ARENA;
    struct buf own = BUF_EMPTY;
    struct settings_spec spec = {0};
    (void)name;
    group_settings_encode(b->settings, &own);
    set_keys(b, &spec, own_broker_name(b), buf_slice(&own), &arena);
    if (spec.settings.count) spec_encode(&settings_spec_bean, &spec, SLICE(""), out);
    buf_done(&own);
    arena_done(&arena);
    return spec.settings.count;
}

static void list_settings(struct broker *b, definition_name_fn *visit, void *ctx)
{
    struct buf spec = BUF_EMPTY;
    if (describe_settings(b, SETTINGS_NAME, &spec)) visit(ctx, SETTINGS_NAME);
    buf_done(&spec);
}

/* An adopted group keeps its values as its own, so there is no conflict. */
static void merge_settings(struct broker *b, struct slice name, struct slice theirs,
                           struct slice ours, struct buf *out, struct buf *out_conflict)
{
    struct arena arena = SPEC_ARENA;
    struct settings_spec spec, own;
    (void)name;
    err_t e = spec_decode(&settings_spec_bean, theirs, &arena, &spec);
    if (!e) e = spec_decode(&settings_spec_bean, ours, &arena, &own);
    for (size_t i = 0; !e && i < own.settings.count; i++) {
        struct listed_setting setting = own.settings.items[i];
        const struct listed_setting *known =
            settings_spec_find(&spec, own_broker_name(b), setting.key);
        if (!known || !slice_eq(known->value, setting.value))
            settings_spec_put(&spec, setting, &arena);
    }
    if (e) {
        buf_put_slice(out, theirs);
        buf_put_text(out_conflict, err_text(e));
    } else {
        encode_edit(b, &spec, theirs, &arena, out);
    }
    err_free(e);
    arena_done(&arena);
}

/* The ids differ if each history has made the cluster's first setting. */
static err_t join_settings(struct broker *b, const struct definition *later,
                           const struct definition *earlier, struct buf *out)
{
    struct arena arena = SPEC_ARENA;
    struct settings_spec spec, other;
    (void)b;
    err_t e = spec_decode(&settings_spec_bean, later->spec, &arena, &spec);
    if (!e) e = spec_decode(&settings_spec_bean, earlier->spec, &arena, &other);
    if (!e && settings_spec_join(&spec, &other, &arena))
        spec_encode(&settings_spec_bean, &spec, later->spec, out);
    arena_done(&arena);
    return e;
}

const struct definition_kind settings_definitions = {
    .name = "settings",
    .apply = apply_settings,
    .remove = remove_settings,
    .wait_saved = wait_saved,
    .list = list_settings,
    .describe = describe_settings,
    .merge = merge_settings,
    .join = join_settings,
};
