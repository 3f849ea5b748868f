/* Compares the subscription of a class with messages and with other subscriptions. */
#include "broker/classes/classes_state.h"

#include "codec/stored/properties.h"
#include "meta/names.h"

/* --- compiled filters --- */

struct class_matcher *matchers_compile(const struct subscription_set *set, struct arena *out_arena)
{
    *out_arena = ARENA_EMPTY;
    out_arena->limit = SIZE_MAX / 2; /* SUBSCRIPTION_SET_MAX_BYTES bounds what it holds */
    struct class_matcher *matchers = arena_take(out_arena, (set->count + 1) * sizeof *matchers);
    for (size_t i = 0; i < set->count; i++) {
        const struct class_filter *filter = &set->filters[i];
        struct class_matcher *matcher = &matchers[i];
        matcher->tags.type = filter->type;
        matcher->tags.expression = filter->expression;
        err_t e =
            subscription_is_tag(filter->type)
                ? subscription_parse(filter->topic, filter->expression, out_arena, &matcher->tags)
                : filter_compile(filter->expression, &matcher->sql);
        err_drop(e, "the filter matches nothing, and its pulls and pops are refused");
    }
    return matchers;
}

void matchers_free(const struct subscription_set *set, struct class_matcher *matchers,
                   struct arena *arena)
{
    for (size_t i = 0; matchers && i < set->count; i++)
        filter_free(matchers[i].sql);
    arena_done(arena);
}

void class_compile(struct subscription_class *class)
{
    class->matchers = matchers_compile(class->set, &class->arena);
}

void class_free_matchers(struct subscription_class *class)
{
    matchers_free(class->set, class->matchers, &class->arena);
    class->matchers = NULL;
}

static const struct class_matcher *find_matcher(const struct subscription_class *class,
                                                struct slice topic)
{
    const struct class_filter *filter = subscription_set_find(class->set, topic);
    return filter ? &class->matchers[filter - class->set->filters] : NULL;
}

static bool names_tag(const struct subscription *subscription, struct slice tag)
{
    for (size_t i = 0; i < subscription->tags.count; i++) {
        if (slice_eq(subscription->tags.items[i], tag)) return true;
    }
    return false;
}

/* --- messages --- */

bool class_consumes(const struct subscription_class *class, struct slice topic)
{
    return !class->set->count || topic_name_is_retry(topic) ||
           subscription_set_find(class->set, topic);
}

bool matcher_matches(const struct class_matcher *matcher, struct slice properties)
{
    if (matcher->sql) return filter_evaluate(matcher->sql, properties) == FILTER_TRUE;
    return matcher_takes_tag(matcher, properties_get(properties, SLICE("TAGS")));
}

bool matcher_takes_tag(const struct class_matcher *matcher, struct slice tag)
{
    return subscription_is_all(&matcher->tags) || names_tag(&matcher->tags, tag);
}

bool matchers_match(const struct subscription_set *set, const struct class_matcher *matchers,
                    struct slice topic, struct slice properties)
{
    const struct class_filter *filter = subscription_set_find(set, topic);
    return filter && matcher_matches(&matchers[filter - set->filters], properties);
}

bool class_matches(const struct subscription_class *class, struct slice topic,
                   struct slice properties)
{
    return matchers_match(class->set, class->matchers, topic, properties);
}

bool class_accepts(const struct subscription_class *class, struct slice topic,
                   struct slice properties)
{
    if (class_matches(class, topic, properties)) return true;
    return find_matcher(class, topic) && properties_get(properties, SLICE(INHERITED_PROPERTY)).n;
}

bool class_pop_discards(const struct subscription_class *class, struct slice topic,
                        struct slice properties)
{
    const struct class_matcher *matcher = find_matcher(class, topic);
    return matcher && !matcher->sql && !matcher_matches(matcher, properties);
}

/* --- other subscriptions --- */

static bool covers_filter(const struct class_filter *wide, const struct subscription *narrow)
{
    if (slice_eq(wide->type, narrow->type) && slice_eq(wide->expression, narrow->expression)) {
        return true;
    }
    if (!subscription_is_tag(wide->type)) return false;
    if (slice_eq(wide->expression, SLICE("*"))) return true;
    struct arena arena = ARENA_EMPTY;
    struct subscription parsed;
    err_t e = subscription_parse(wide->topic, wide->expression, &arena, &parsed);
    bool covers = !e && narrow->tags.count;
    for (size_t i = 0; covers && i < narrow->tags.count; i++) {
        covers = names_tag(&parsed, narrow->tags.items[i]);
    }
    err_drop(e, "an invalid expression covers nothing");
    arena_done(&arena);
    return covers;
}

bool matcher_is_covered(const struct class_matcher *matcher, const struct class_filter *wide)
{
    return covers_filter(wide, &matcher->tags);
}

bool matchers_are_covered(const struct subscription_set *set, const struct class_matcher *matchers,
                          const struct subscription_set *wide)
{
    for (size_t i = 0; i < set->count; i++) {
        const struct class_filter *filter = subscription_set_find(wide, set->filters[i].topic);
        if (!filter || !covers_filter(filter, &matchers[i].tags)) return false;
    }
    return true;
}

bool class_covers(const struct subscription_set *wide, const struct subscription_class *narrow)
{
    return matchers_are_covered(narrow->set, narrow->matchers, wide);
}

bool class_covers_topic(const struct subscription_set *wide,
                        const struct subscription_class *narrow, struct slice topic)
{
    const struct class_filter *filter = subscription_set_find(wide, topic);
    const struct class_matcher *matcher = find_matcher(narrow, topic);
    return filter && matcher && covers_filter(filter, &matcher->tags);
}

static bool overlaps_filter(const struct class_filter *filter, const struct subscription *other)
{
    if (!subscription_is_tag(filter->type) || !other->tags.count) return true;
    struct arena arena = ARENA_EMPTY;
    struct subscription parsed;
    err_t e = subscription_parse(filter->topic, filter->expression, &arena, &parsed);
    bool overlaps = e || !parsed.tags.count;
    for (size_t i = 0; !overlaps && i < parsed.tags.count; i++)
        overlaps = names_tag(other, parsed.tags.items[i]);
    err_drop(e, "an invalid expression is no reason for another class");
    arena_done(&arena);
    return overlaps;
}

bool class_overlaps(const struct subscription_set *set, const struct subscription_class *class)
{
    for (size_t i = 0; i < set->count; i++) {
        const struct class_matcher *matcher = find_matcher(class, set->filters[i].topic);
        if (matcher && overlaps_filter(&set->filters[i], &matcher->tags)) return true;
    }
    return false;
}

static const struct subscription *successor_filter(const struct subscription_class *old,
                                                   size_t index, struct slice topic)
{
    const struct subscription_class *successor = class_by_token(old->group, old->successors[index]);
    const struct class_matcher *matcher = successor ? find_matcher(successor, topic) : NULL;
    return matcher ? &matcher->tags : NULL;
}

/* Nothing can be proven about an SQL92 expression, so a successor that has one counts for any tag.
 */
static bool is_tag_taken_over(const struct subscription_class *old, struct slice topic,
                              struct slice tag)
{
    for (size_t i = 0; i < old->successor_count; i++) {
        const struct subscription *filter = successor_filter(old, i, topic);
        if (filter && (!filter->tags.count || names_tag(filter, tag))) return true;
    }
    return false;
}

/* `exactly`: only a successor with this expression or with "*" counts; otherwise any does. */
static bool is_topic_taken_over(const struct subscription_class *old, struct slice topic,
                                struct slice expression, bool exactly)
{
    for (size_t i = 0; i < old->successor_count; i++) {
        const struct subscription *filter = successor_filter(old, i, topic);
        if (!filter) continue;
        if (!exactly || subscription_is_all(filter) || slice_eq(filter->expression, expression)) {
            return true;
        }
    }
    return false;
}

bool class_inherits_topic(const struct subscription_class *class,
                          const struct subscription_class *old, struct slice topic)
{
    const struct class_matcher *ours = find_matcher(class, topic);
    const struct class_matcher *theirs = find_matcher(old, topic);
    if (!ours || !theirs) return false;
    const struct subscription *listed = ours->tags.tags.count ? &ours->tags : &theirs->tags;
    const struct subscription *other = listed == &ours->tags ? &theirs->tags : &ours->tags;
    if (!listed->tags.count) {
        bool same = slice_eq(listed->expression, other->expression);
        return !is_topic_taken_over(old, topic, other->expression, same);
    }
    for (size_t i = 0; i < listed->tags.count; i++) {
        struct slice tag = listed->tags.items[i];
        bool shared = !other->tags.count || names_tag(other, tag);
        if (shared && !is_tag_taken_over(old, topic, tag)) return true;
    }
    return false;
}

bool class_inherits(const struct subscription_class *class, const struct subscription_class *old)
{
    for (size_t i = 0; i < old->set->count; i++) {
        if (class_inherits_topic(class, old, old->set->filters[i].topic)) return true;
    }
    return false;
}
