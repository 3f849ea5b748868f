#include "meta/topics_file.h"

#include <assert.h>

static const struct bean_field file_rows[] = {
    {"dataVersion", offsetof(struct topics_file, version), &bean_part, &data_version_bean, false},
    {"topicConfigTable", offsetof(struct topics_file, topics), &bean_table, &topic_config_table,
     false},
};
const struct bean topics_file_bean = BEAN(struct topics_file, file_rows, NULL);

void topics_snapshot_begin(const struct data_version *version, struct buf *snapshot)
{
    buf_put(snapshot, version, sizeof *version);
}

/* Each struct is followed by its texts. A copied pointer only shows whether its text is null. */
void topics_snapshot_add(const struct topic_config *topic, struct buf *snapshot)
{
    buf_put(snapshot, topic, sizeof *topic);
    buf_put_slice(snapshot, topic->name);
    for (size_t i = 0; i < topic->attributes.count; i++) {
        const struct pair *attribute = &topic->attributes.items[i];
        buf_put(snapshot, attribute, sizeof *attribute);
        buf_put_slice(snapshot, attribute->key);
        buf_put_slice(snapshot, attribute->value);
    }
}

static void take_struct(struct slice *rest, void *out, size_t bytes)
{
    assert(rest->p && rest->n >= bytes);
    memcpy(out, rest->p, bytes);
    *rest = slice_skip(*rest, bytes);
}

static void take_text(struct slice *rest, struct slice *text)
{
    if (text->p) text->p = rest->p;
    *rest = slice_skip(*rest, text->n);
}

static void take_topic(struct slice *rest, struct arena *arena, struct topic_config *out)
{
    take_struct(rest, out, sizeof *out);
    take_text(rest, &out->name);
    if (!out->attributes.count) return;
    out->attributes.items = arena_take(arena, out->attributes.count * sizeof(struct pair));
    for (size_t i = 0; i < out->attributes.count; i++) {
        struct pair *attribute = &out->attributes.items[i];
        take_struct(rest, attribute, sizeof *attribute);
        take_text(rest, &attribute->key);
        take_text(rest, &attribute->value);
    }
}

struct topics_file topics_snapshot_read(struct slice snapshot, struct arena *arena)
{
    struct topics_file file = {0};
    take_struct(&snapshot, &file.version, sizeof file.version);
    while (snapshot.n) {
        struct topic_config *topic =
            arena_list_add(arena, (void **)&file.topics.items, &file.topics.count, sizeof *topic);
        take_topic(&snapshot, arena, topic);
    }
    return file;
}

void topics_snapshot_render(struct slice snapshot, struct buf *out)
{
    struct arena arena = {.limit = SIZE_MAX};
    struct topics_file file = topics_snapshot_read(snapshot, &arena);
    bean_encode(&topics_file_bean, &file, JSON_PRETTY, out);
    arena_done(&arena);
}
