/* Decides which class gets a message of %RETRY%group. All classes read that topic, each with its
 * own offsets, and skip the retries of the others. */
#include "broker/classes/classes_state.h"
#include "broker/feature.h"

#include "codec/stored/properties.h"
#include "meta/names.h"

/* The mark of a retry whose sender's class is not known. */
#define ANY_CLASS SLICE("*")

static bool matches_retry(const struct subscription_class *class, struct slice properties)
{
    return class_accepts(class, properties_get(properties, SLICE("RETRY_TOPIC")), properties);
}

static bool any_class_matches(const struct class_group *group, struct slice properties)
{
    for (size_t i = 0; i < group->count; i++) {
        const struct subscription_class *class = group->classes[i];
        if (!class->retired && matches_retry(class, properties)) return true;
    }
    return false;
}

static bool has_predecessor(const struct subscription_class *class, uint64_t token)
{
    for (size_t i = 0; i < class->predecessor_count; i++) {
        if (class->predecessors[i] == token) return true;
    }
    return false;
}

void class_add_predecessor(struct subscription_class *class, uint64_t token)
{
    if (!token || has_predecessor(class, token)) return;
    if (class->predecessor_count == CLASS_PREDECESSORS) {
        class->predecessor_count--;
        memmove(class->predecessors, class->predecessors + 1,
                class->predecessor_count * sizeof *class->predecessors);
    }
    class->predecessors[class->predecessor_count++] = token;
}

void class_pass_on_late_retries(const struct subscription_class *class)
{
    for (size_t i = 0; i < class->successor_count; i++) {
        struct subscription_class *successor = class_by_token(class->group, class->successors[i]);
        if (!successor) continue;
        for (size_t k = 0; k < class->predecessor_count; k++)
            class_add_predecessor(successor, class->predecessors[k]);
        class_add_predecessor(successor, class->token);
    }
}

/* Returns whether a successor of the removed class with this token will read the retry. One that
 * pops may never read %RETRY%group. */
static bool has_late_reader(const struct class_group *group, uint64_t token,
                            struct slice properties)
{
    for (size_t i = 0; i < group->count; i++) {
        const struct subscription_class *class = group->classes[i];
        if (class->merged || class->pops || !has_predecessor(class, token)) continue;
        if (matches_retry(class, properties)) return true;
    }
    return false;
}

void classes_mark_retry(struct broker *b, struct rpc_conn *conn, struct slice name,
                        struct buf *properties)
{
    const struct class_group *group = class_group_isolated(feature_classes(b), name);
    if (!group || !group->was_split) return;
    const struct member *member =
        classes_find_member(b, &(struct class_request){.conn = conn, .group = name});
    const struct subscription_class *class = member ? class_by_id(group, member->class_id) : NULL;
    struct slice text = buf_slice(properties);
    bool matches = class && matches_retry(class, text);
    if (matches && group->count == 1 && class_has_group_name(class)) return;
    /* A member that has changed class can still fail a message that its former class received. */
    if (class && !matches && any_class_matches(group, text)) class = NULL;
    char digits[SUBSCRIPTION_ID_TEXT];
    properties_put(properties, CLASS_PROPERTY,
                   class ? subscription_id_format(class->token, digits) : ANY_CLASS);
}

void classes_mark_owner(const struct broker *b, struct slice stored_as, struct buf *properties)
{
    const struct subscription_class *class = class_by_storage_name(feature_classes(b), stored_as);
    char digits[SUBSCRIPTION_ID_TEXT];
    if (class && class->group->was_split)
        properties_put(properties, CLASS_PROPERTY, subscription_id_format(class->token, digits));
}

uint64_t classes_id_of(const struct broker *b, struct slice stored_as)
{
    const struct subscription_class *class = class_by_storage_name(feature_classes(b), stored_as);
    if (!class || !class->group->isolated || !class->group->was_split) return 0;
    class = class_by_id(class->group, class->set->id);
    return class && !class->successor_count ? class->set->id : 0;
}

struct slice classes_name_of(const struct broker *b, struct slice name, uint64_t id)
{
    const struct class_group *group = class_group_isolated(feature_classes(b), name);
    const struct subscription_class *class = group ? class_by_id(group, id) : NULL;
    return class ? class_stored_as(class) : SLICE("");
}

enum claim { CLAIM_SUBSCRIBES, CLAIM_INHERITS, CLAIM_OWNS };

static enum claim claim_on_letter(const struct subscription_class *class, struct slice properties)
{
    struct slice mark = properties_get(properties, CLASS_PROPERTY);
    uint64_t token = subscription_id_parse(mark);
    struct slice name = class_name_in_retry_topic(properties_get(properties, SLICE("RETRY_TOPIC")));
    if (mark.n   ? token == class->token
        : name.n ? slice_eq(name, class_stored_as(class))
                 : class_has_group_name(class))
        return CLAIM_OWNS;
    return has_predecessor(class, token) ? CLAIM_INHERITS : CLAIM_SUBSCRIBES;
}

bool classes_find_receivers(const struct broker *b, struct slice name, struct slice topic,
                            struct slice properties,
                            struct retry_receiver out[static RETRY_RECEIVERS_MAX],
                            size_t *out_count)
{
    _Static_assert((int)RETRY_RECEIVERS_MAX >= (int)CLASS_SLOTS, "all classes can be receivers");
    const struct class_group *group = class_group_isolated(feature_classes(b), name);
    if (!group || !group->was_split) return false;
    enum claim best = CLAIM_SUBSCRIBES;
    size_t count = 0;
    for (size_t i = 0; i < group->count; i++) {
        const struct subscription_class *class = group->classes[i];
        enum claim claim = claim_on_letter(class, properties);
        if (class->retired || claim < best) continue;
        if (!class_accepts(class, topic, properties)) continue;
        if (claim > best) count = 0;
        best = claim;
        out[count++] = (struct retry_receiver){class_stored_as(class), class->token, class->pops};
    }
    *out_count = count;
    return true;
}

const struct subscription_class *classes_retry_reader(const struct broker *b,
                                                      struct slice stored_as, struct slice topic)
{
    if (!topic_name_is_retry(topic)) return NULL;
    const struct subscription_class *class = class_by_storage_name(feature_classes(b), stored_as);
    if (!class || !class->group->was_split) return NULL;
    return slice_eq(topic_name_group(topic), slice_text(class->group->name)) ? class : NULL;
}

bool classes_pops_beside(const struct broker *b, struct slice stored_as, struct slice topic)
{
    const struct subscription_class *class = classes_retry_reader(b, stored_as, topic);
    return class && class->pops;
}

bool classes_gets_retry(const struct subscription_class *class, struct slice properties)
{
    const struct class_group *group = class->group;
    struct slice mark = properties_get(properties, CLASS_PROPERTY);
    uint64_t token = subscription_id_parse(mark);
    const struct subscription_class *owner = class_by_token(group, token);
    if (owner && !owner->merged) return owner == class;
    if (!has_predecessor(class, token) && has_late_reader(group, token, properties)) return false;
    /* A retry without mark was stored while the group had one class, or none. */
    const struct subscription_class *named = class_by_slot(group, 0);
    if (!mark.n && named && matches_retry(named, properties)) return named == class;
    /* A message that was sent straight to the retry topic has no topic to match. */
    if (!properties_get(properties, SLICE("RETRY_TOPIC")).n) return named == class;
    /* Without an owner or a successor, every class that subscribes to it gets it. */
    if (matches_retry(class, properties)) return true;
    /* It has become due after its class was dropped. */
    return mark.n && heir_is_enabled(group) && !any_class_matches(group, properties) &&
           subscription_set_find(class->set, properties_get(properties, SLICE("RETRY_TOPIC")));
}
