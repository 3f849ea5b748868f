/* The variants of a class: the different subscriptions that share its offsets. */
#include "broker/classes/share/share_state.h"

#include "base/memory_budget.h"
#include "broker/classes/share/absences.h"
#include "broker/feature.h"

#include <stdlib.h>

static int64_t now_ms(const struct subscription_class *class)
{
    return tasks_mono_ms(class_broker(class)->tasks);
}

void variant_init(struct variant *out, const struct subscription_set *set)
{
    *out = (struct variant){.set = memory_table_add(subscription_set_copy(set))};
    out->matchers = matchers_compile(out->set, &out->arena);
}

void variant_done(struct variant *variant)
{
    matchers_free(variant->set, variant->matchers, &variant->arena);
    memory_table_free(variant->set);
}

/* --- the list --- */

struct variant *variants_find(const struct subscription_class *class, uint64_t id)
{
    for (size_t i = 0; i < class->variant_count; i++) {
        if (class->variants[i].set->id == id) return &class->variants[i];
    }
    return NULL;
}

struct variant *variants_find_filter(const struct subscription_class *class,
                                     const struct class_filter *filter)
{
    for (size_t i = class->variant_count; i-- > 0;) {
        if (subscription_set_has(class->variants[i].set, filter)) return &class->variants[i];
    }
    return NULL;
}

struct variant *variants_add(struct subscription_class *class, const struct subscription_set *set)
{
    size_t bytes = set->text.n;
    for (size_t i = 0; i < class->variant_count; i++)
        bytes += class->variants[i].set->text.n;
    if (class->variant_count == VARIANTS_MAX || bytes > SUBSCRIPTION_SET_MAX_BYTES) return NULL;
    class->variants =
        must_realloc(class->variants, (class->variant_count + 1) * sizeof *class->variants);
    struct variant *variant = &class->variants[class->variant_count++];
    variant_init(variant, set);
    variant->seen_ms = now_ms(class);
    return variant;
}

bool variants_expire(struct subscription_class *class, int64_t before_ms)
{
    int64_t latest_ms = INT64_MIN;
    size_t kept = 0, count = class->variant_count;
    for (size_t i = 0; i < count; i++) {
        if (class->variants[i].seen_ms > latest_ms) latest_ms = class->variants[i].seen_ms;
    }
    for (size_t i = 0; i < count; i++) {
        struct variant variant = class->variants[i];
        bool is_last = !kept && variant.seen_ms == latest_ms && latest_ms < before_ms;
        if (variant.seen_ms < before_ms && !is_last) continue;
        class->variants[i] = class->variants[kept];
        class->variants[kept++] = variant;
    }
    for (size_t i = kept; i < count; i++) {
        int64_t unused_ms = now_ms(class) - class->variants[i].seen_ms;
        absences_begin(class, kept, i, tasks_wall_ms(class_broker(class)->tasks) - unused_ms);
    }
    for (size_t i = kept; i < count; i++)
        variant_done(&class->variants[i]);
    class->variant_count = kept;
    return kept < count;
}

void variants_done(struct subscription_class *class)
{
    for (size_t i = 0; i < class->variant_count; i++)
        variant_done(&class->variants[i]);
    free(class->variants);
    class->variants = NULL;
    class->variant_count = 0;
    shared_queues_forget(class, (struct slice){NULL, 0});
}

/* --- their union --- */

/* No expression stands for "SQL92 or tags", so two such filters become "*". */
static void unite_filter(struct class_filter *united, const struct class_filter *more,
                         struct arena *arena)
{
    if (slice_eq(united->type, more->type) && slice_eq(united->expression, more->expression))
        return;
    bool are_tags = subscription_is_tag(united->type) && subscription_is_tag(more->type);
    bool has_all =
        slice_eq(united->expression, SLICE("*")) || slice_eq(more->expression, SLICE("*"));
    struct buf tags = BUF_EMPTY;
    struct subscription parsed;
    buf_printf(&tags, "%.*s || %.*s", SLICE_ARG(united->expression), SLICE_ARG(more->expression));
    *united = (struct class_filter){more->topic, SLICE("TAG"), SLICE("*")};
    if (are_tags && !has_all) {
        err_t e = subscription_parse(more->topic, buf_slice(&tags), arena, &parsed);
        if (!e) united->expression = arena_copy(arena, buf_slice(&tags));
        err_drop(e, "\"*\" also covers too many tags");
    }
    buf_done(&tags);
}

static void unite_set(struct map *filters, const struct subscription_set *set, struct arena *arena)
{
    for (size_t i = 0; i < set->count; i++) {
        struct class_filter *united = map_get(filters, set->filters[i].topic);
        if (united) {
            unite_filter(united, &set->filters[i], arena);
            continue;
        }
        united = arena_take(arena, sizeof *united);
        *united = set->filters[i];
        map_put(filters, united->topic, united);
    }
}

err_t variants_unite(const struct subscription_class *class, const struct subscription_set *more,
                     struct subscription_set **out)
{
    struct arena arena = ARENA_EMPTY;
    struct map filters = MAP_EMPTY;
    const struct map_entry *entry;
    arena.limit = SIZE_MAX / 2; /* The limits of the variants bound what it holds. */
    for (size_t i = 0; i < class->variant_count; i++)
        unite_set(&filters, class->variants[i].set, &arena);
    if (more) unite_set(&filters, more, &arena);
    struct class_filter *list = arena_take(&arena, (filters.count + 1) * sizeof *list);
    for (size_t at = 0, i = 0; (entry = map_next(&filters, &at));)
        list[i++] = *(const struct class_filter *)entry->value;
    err_t e = subscription_set_new(list, filters.count, out);
    map_done(&filters);
    arena_done(&arena);
    return e;
}

/* --- their consumers --- */

/* Each broker must choose the same collector, so the lowest client id decides. */
static void count_member(struct subscription_class *class, const struct member *member)
{
    struct variant *variant = variants_find(class, member->compared_id);
    if (!variant) return;
    bool reads_no_retries = member->type == CONSUME_ACTIVELY;
    if (variant->consumers) reads_no_retries &= variant->reads_no_retries;
    if (reads_no_retries != variant->reads_no_retries) class_file_mark(class->group);
    variant->reads_no_retries = reads_no_retries;
    variant->consumers++;
    if (member->type != CONSUME_PASSIVELY || !member_takes_queues(member)) return;
    const struct client *chosen =
        members_client_of(&class_broker(class)->members, variant->collector_conn);
    if (!chosen || strcmp(member->client->id, chosen->id) < 0)
        variant->collector_conn = rpc_conn_id(member->client->conn);
}

static void count_consumers(struct subscription_class *class)
{
    struct slice name = slice_text(class->group->name);
    struct member_group *members = members_consumers(&class_broker(class)->members, name);
    const struct map *subscribers = subscribers_of(class->group->table, name);
    const struct map_entry *entry;
    for (size_t at = 0; subscribers && (entry = map_next(subscribers, &at));) {
        const struct subscriber *subscriber = entry->value;
        struct variant *variant = variants_find(class, subscriber->set->id);
        if (variant && subscriber->class_id == class->set->id) variant->consumers++;
    }
    if (!members) return;
    LIST_EACH(&members->members, node) {
        if (MEMBER_OF(node)->class_id == class->set->id) count_member(class, MEMBER_OF(node));
    }
}

static bool has_wider_variant(const struct subscription_class *class, const struct variant *variant)
{
    for (size_t i = 0; i < class->variant_count; i++) {
        const struct variant *other = &class->variants[i];
        if (other != variant && other->collector_conn &&
            matchers_are_covered(variant->set, variant->matchers, other->set))
            return true;
    }
    return false;
}

/* A collector is needed only beside another variant. Orderly consumers take no copies. */
static void keep_needed_collectors(struct subscription_class *class)
{
    size_t in_use = 0;
    for (size_t i = 0; i < class->variant_count; i++) {
        struct variant *variant = &class->variants[i];
        in_use += variant->consumers > 0;
        variant->is_narrower = has_wider_variant(class, variant);
    }
    for (size_t i = 0; i < class->variant_count; i++) {
        struct variant *variant = &class->variants[i];
        if (in_use < 2 || variant->is_narrower || class->is_ordered) variant->collector_conn = 0;
    }
}

void variants_recount(struct subscription_class *class)
{
    for (size_t i = 0; i < class->variant_count; i++) {
        struct variant *variant = &class->variants[i];
        if (variant->consumers && variant->seen_ms < now_ms(class))
            variant->seen_ms = now_ms(class);
        variant->consumers = 0;
        variant->collector_conn = 0;
    }
    count_consumers(class);
    keep_needed_collectors(class);
}
