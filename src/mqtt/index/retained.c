/* The set is a treap: a search tree by topic, and a heap by the keyed hash of the topic, which
 * keeps it balanced whatever names clients choose. A binary heap holds the messages that expire. */
#include "mqtt/index/retained.h"

#include "base/keyed_hash.h"
#include "base/list.h"
#include "mqtt/index/retained_order.h"

#include <assert.h>
#include <stdlib.h>

struct item {
    struct retained retained;
    struct item *left, *right;
    struct item *next; /* By topic. */
    struct indexed_topic *indexed;
    uint64_t priority;
    size_t expiry_index;
    size_t refs;
    uint8_t bytes[];
};

struct retained_set {
    struct item *root;
    struct level_index levels;
    size_t count, bytes;
    struct item **expiring;
    size_t expiring_count, expiring_capacity;
};

static struct item *item_of(struct retained *retained)
{
    return LIST_OWNER(retained, struct item, retained);
}

static struct retained *retained_of(struct item *item)
{
    return item ? &item->retained : NULL;
}

struct retained *retained_ref(struct retained *retained)
{
    item_of(retained)->refs++;
    return retained;
}

void retained_unref(struct retained *retained)
{
    if (!retained) return;
    struct item *item = item_of(retained);
    if (--item->refs) return;
    pool_claim_release(&retained->owner);
    free(item);
}

size_t retained_size(const struct mqtt_message *message)
{
    return message->topic.n + message->payload.n + message->properties.n + message->client_id.n +
           message->store_topic.n;
}

static void copy_to(uint8_t **space, struct slice *part)
{
    uint8_t *start = *space;
    *space = slice_move(start, *part);
    part->p = start;
}

static struct item *new_item(const struct mqtt_message *message, int64_t log_offset)
{
    struct item *item = must_alloc(sizeof *item + retained_size(message));
    *item = (struct item){
        .retained = {.message = *message, .log_offset = log_offset},
        .priority = keyed_hash(message->topic),
        .refs = 1,
    };
    struct mqtt_message *copy = &item->retained.message;
    copy->queue_topics = SLICE("");
    uint8_t *space = item->bytes;
    copy_to(&space, &copy->topic);
    copy_to(&space, &copy->properties);
    copy_to(&space, &copy->client_id);
    copy_to(&space, &copy->store_topic);
    copy_to(&space, &copy->payload);
    return item;
}

/* --- by expiry --- */

static int64_t expiry_of(const struct item *item)
{
    return item->retained.message.expires_ms;
}

static void place_expiring(struct retained_set *set, size_t index, struct item *item)
{
    set->expiring[index] = item;
    item->expiry_index = index;
}

/* Puts an item into a gap of the heap, which moves up or down until the item fits. */
static void fill_expiring_gap(struct retained_set *set, size_t gap, struct item *item)
{
    struct item **heap = set->expiring;
    while (gap && expiry_of(item) < expiry_of(heap[(gap - 1) / 2])) {
        place_expiring(set, gap, heap[(gap - 1) / 2]);
        gap = (gap - 1) / 2;
    }
    for (size_t child = 2 * gap + 1; child < set->expiring_count; child = 2 * gap + 1) {
        if (child + 1 < set->expiring_count && expiry_of(heap[child + 1]) < expiry_of(heap[child]))
            child++;
        if (expiry_of(item) <= expiry_of(heap[child])) break;
        place_expiring(set, gap, heap[child]);
        gap = child;
    }
    place_expiring(set, gap, item);
}

static void add_expiring(struct retained_set *set, struct item *item)
{
    if (set->expiring_count == set->expiring_capacity) {
        set->expiring_capacity = 2 * set->expiring_capacity + 16;
        set->expiring = must_realloc(set->expiring, set->expiring_capacity * sizeof(struct item *));
    }
    fill_expiring_gap(set, set->expiring_count++, item);
}

static void remove_expiring(struct retained_set *set, const struct item *item)
{
    struct item *last = set->expiring[--set->expiring_count];
    if (last != item) fill_expiring_gap(set, item->expiry_index, last);
}

struct retained *retained_set_first_to_expire(const struct retained_set *set)
{
    return set->expiring_count ? &set->expiring[0]->retained : NULL;
}

/* --- by topic --- */

int retained_compare_topics(struct slice a, struct slice b)
{
    size_t common = a.n < b.n ? a.n : b.n;
    size_t i = 0;
    while (i + 8 <= common && get_be64(a.p + i) == get_be64(b.p + i))
        i += 8;
    while (i < common && a.p[i] == b.p[i])
        i++;
    if (i == common) return (a.n > b.n) - (a.n < b.n);
    if (a.p[i] == '/') return -1;
    return b.p[i] == '/' ? 1 : a.p[i] - b.p[i];
}

static bool is_before(const struct item *item, struct slice topic)
{
    return retained_compare_topics(item->retained.message.topic, topic) < 0;
}

struct neighbors {
    struct item *before; /* The last item before the topic. */
    struct item *from;   /* The one after that, which may have the topic itself. */
};

static struct neighbors find_neighbors(const struct retained_set *set, struct slice topic)
{
    struct neighbors found = {NULL, NULL};
    for (struct item *item = set->root; item;) {
        if (is_before(item, topic)) {
            found.before = item;
            item = item->right;
        } else {
            found.from = item;
            item = item->left;
        }
    }
    return found;
}

static bool has_topic(const struct item *item, struct slice topic)
{
    return item && slice_eq(item->retained.message.topic, topic);
}

/* Makes the items of a subtree the descendants of a new item. */
static void split_below(struct item *item, struct item *rest)
{
    struct item **left = &item->left, **right = &item->right;
    while (rest) {
        if (is_before(rest, item->retained.message.topic)) {
            *left = rest;
            left = &rest->right;
            rest = rest->right;
        } else {
            *right = rest;
            right = &rest->left;
            rest = rest->left;
        }
    }
    *left = *right = NULL;
}

/* Joins two subtrees, where all topics of `left` are before those of `right`. */
static void join_at(struct item **link, struct item *left, struct item *right)
{
    while (left && right) {
        if (left->priority > right->priority) {
            *link = left;
            link = &left->right;
            left = left->right;
        } else {
            *link = right;
            link = &right->left;
            right = right->left;
        }
    }
    *link = left ? left : right;
}

static struct item **link_toward(struct item *parent, const struct item *item)
{
    return is_before(parent, item->retained.message.topic) ? &parent->right : &parent->left;
}

static void insert_item(struct retained_set *set, struct item *item, struct neighbors place)
{
    struct item **link = &set->root;
    while (*link && (*link)->priority > item->priority)
        link = link_toward(*link, item);
    split_below(item, *link);
    *link = item;
    item->next = place.from;
    if (place.before) place.before->next = item;
    if (expiry_of(item)) add_expiring(set, item);
    set->count++;
    set->bytes += retained_size(&item->retained.message);
}

/* Removes place->from, and moves that on to the next item. */
static void remove_item(struct retained_set *set, struct neighbors *place)
{
    struct item *item = place->from;
    struct item **link = &set->root;
    while (*link != item) {
        assert(*link);
        link = link_toward(*link, item);
    }
    join_at(link, item->left, item->right);
    place->from = item->next;
    if (place->before) place->before->next = item->next;
    if (expiry_of(item)) remove_expiring(set, item);
    set->count--;
    set->bytes -= retained_size(&item->retained.message);
    retained_unref(&item->retained);
}

struct retained *retained_set_put(struct retained_set *set, const struct mqtt_message *message,
                                  int64_t log_offset)
{
    /* The copy comes first, because `message` may point into the item that it replaces. */
    struct item *item = new_item(message, log_offset);
    struct neighbors place = find_neighbors(set, message->topic);
    if (has_topic(place.from, message->topic)) {
        item->indexed = place.from->indexed;
        level_index_move(item->indexed, item->retained.message.topic);
        remove_item(set, &place);
    } else {
        item->indexed = level_index_add(&set->levels, item->retained.message.topic);
    }
    insert_item(set, item, place);
    return &item->retained;
}

bool retained_set_remove(struct retained_set *set, struct slice topic)
{
    struct neighbors place = find_neighbors(set, topic);
    if (!has_topic(place.from, topic)) return false;
    level_index_remove(&set->levels, place.from->indexed);
    remove_item(set, &place);
    return true;
}

struct retained *retained_set_find(const struct retained_set *set, struct slice topic)
{
    struct item *item = find_neighbors(set, topic).from;
    return has_topic(item, topic) ? &item->retained : NULL;
}

struct retained *retained_set_seek(const struct retained_set *set, struct slice from)
{
    return retained_of(find_neighbors(set, from).from);
}

const struct level_index *retained_set_levels(const struct retained_set *set)
{
    return &set->levels;
}

struct retained *retained_next(struct retained *retained)
{
    return retained_of(item_of(retained)->next);
}

struct retained_set *retained_set_new(void)
{
    return must_zero(sizeof(struct retained_set));
}

void retained_set_free(struct retained_set *set)
{
    if (!set) return;
    struct item *item = find_neighbors(set, SLICE("")).from;
    while (item) {
        struct item *next = item->next;
        free(item->indexed);
        retained_unref(&item->retained);
        item = next;
    }
    free(set->expiring);
    free(set);
}

size_t retained_set_count(const struct retained_set *set)
{
    return set->count;
}

size_t retained_set_bytes(const struct retained_set *set)
{
    return set->bytes;
}
