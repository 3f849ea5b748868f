#include "codec/body/table_pages.h"

#include "codec/remoting/requests.h"

#include <assert.h>

enum { CHANGES_MAX = 2 };

bool table_is_paged(int32_t code)
{
    return code == REQUEST_GET_ALL_TOPIC_CONFIG || code == REQUEST_GET_ALL_SUBSCRIPTIONGROUP_CONFIG;
}

/* --- reading --- */

struct page {
    size_t entries;
    struct data_version version;
};

static bool reads_topics(const struct table_reader *reader)
{
    return reader->code == REQUEST_GET_ALL_TOPIC_CONFIG;
}

/* Without a page size in the request, a Java broker uses its own, and Skylark sends one reply. */
static void prepare_request(struct table_reader *reader)
{
    buf_done(&reader->version_text);
    if (reader->entries) data_version_encode(&reader->version, &reader->version_text);
    if (reader->changes == CHANGES_MAX) {
        reader->kind = NULL;
    } else if (reads_topics(reader)) {
        reader->kind = &all_topics_kind;
        reader->header.topics.data_version = buf_slice(&reader->version_text);
        reader->header.topics.topic_seq = (int32_t)reader->entries;
    } else {
        reader->kind = &all_groups_kind;
        reader->header.groups.data_version = buf_slice(&reader->version_text);
        reader->header.groups.group_seq = (int32_t)reader->entries;
    }
}

void table_reader_start(struct table_reader *reader, int32_t code, size_t limit_bytes)
{
    assert(table_is_paged(code));
    table_reader_done(reader);
    reader->code = code;
    reader->memory.limit = limit_bytes;
    prepare_request(reader);
}

void table_reader_use_small_pages(struct table_reader *reader)
{
    if (reads_topics(reader)) {
        reader->header.topics.max_topic_num = TABLE_SMALL_PAGE_ENTRIES;
        header_set(&reader->header.topics, all_topics, max_topic_num);
    } else {
        reader->header.groups.max_group_num = TABLE_SMALL_PAGE_ENTRIES;
        header_set(&reader->header.groups, all_groups, max_group_num);
    }
}

static err_t too_large(const struct arena *arena)
{
    return err_new(ERR_BODY, "the table needs more than %zu MiB", arena->limit >> 20);
}

#define APPEND_ALL(arena, to, from)                                                                \
    append_all(arena, (void **)&(to).items, &(to).count, (from).items, (from).count,               \
               sizeof *(to).items)

/* Both lists were made by arena_list_add(). */
static err_t append_all(struct arena *arena, void **items, size_t *count, void *more,
                        size_t more_count, size_t size)
{
    if (!*count) {
        *items = more;
        *count = more_count;
        return NULL;
    }
    for (size_t i = 0; i < more_count; i++) {
        void *item = arena_list_add(arena, items, count, size);
        if (!item) return too_large(arena);
        memcpy(item, (const uint8_t *)more + i * size, size);
    }
    return NULL;
}

static err_t add_topics(struct table_reader *reader, struct slice body, struct page *out)
{
    struct topic_table page, *all = &reader->topics;
    err_t e = bean_decode(&topic_table_bean, body, &reader->memory, "the topics", &page);
    if (!e) e = APPEND_ALL(&reader->memory, all->topics, page.topics);
    if (!e) e = APPEND_ALL(&reader->memory, all->details, page.details);
    if (!e) e = APPEND_ALL(&reader->memory, all->mappings, page.mappings);
    if (e) return e;
    all->version = page.version;
    if (!all->mapping_version) all->mapping_version = page.mapping_version;
    out->entries = page.topics.count;
    if (page.version) out->version = *page.version;
    return NULL;
}

static err_t add_groups(struct table_reader *reader, struct slice body, struct page *out)
{
    struct group_table page, *all = &reader->groups;
    err_t e = bean_decode(&group_table_bean, body, &reader->memory, "the groups", &page);
    if (!e) e = APPEND_ALL(&reader->memory, all->groups, page.groups);
    if (!e) e = APPEND_ALL(&reader->memory, all->forbidden, page.forbidden);
    if (e) return e;
    all->version = page.version;
    out->entries = page.groups.count;
    if (page.version) out->version = *page.version;
    return NULL;
}

/* A broker that does not page its tables may omit the total. */
static int32_t total_of(const struct table_reader *reader, const struct frame *reply)
{
    struct slice field = reads_topics(reader) ? SLICE("totalTopicNum") : SLICE("totalGroupNum");
    int32_t total;
    return slice_to_i32(frame_get(reply, field), &total) ? total : 0;
}

static err_t count_page(struct table_reader *reader, const struct page *page, int32_t total)
{
    reader->pages++;
    if (reader->entries &&
        (total != reader->total || !data_version_eq(&reader->version, &page->version))) {
        table_reader_drop_entries(reader);
        reader->entries = 0;
        reader->changes++;
        return NULL;
    }
    reader->version = page->version;
    reader->total = total;
    reader->entries += (int64_t)page->entries;
    reader->is_complete = reader->entries >= total;
    bool can_continue = page->entries && reader->kind && reader->pages < TABLE_PAGES_MAX;
    if (reader->is_complete || can_continue) return NULL;
    return err_new(ERR_BODY, "the table is incomplete: %lld of %d entries after %d replies",
                   (long long)reader->entries, total, reader->pages);
}

err_t table_reader_take(struct table_reader *reader, const struct frame *reply)
{
    assert(!reader->is_complete);
    struct page page = {0};
    struct slice body = arena_copy(&reader->memory, reply->body);
    if (body.n != reply->body.n) return too_large(&reader->memory);
    err_t e =
        reads_topics(reader) ? add_topics(reader, body, &page) : add_groups(reader, body, &page);
    if (!e) e = count_page(reader, &page, total_of(reader, reply));
    if (!e && !reader->is_complete) prepare_request(reader);
    return e;
}

void table_reader_drop_entries(struct table_reader *reader)
{
    arena_done(&reader->memory);
    reader->topics = (struct topic_table){.version = NULL};
    reader->groups = (struct group_table){.version = NULL};
}

void table_reader_encode(const struct table_reader *reader, struct buf *out)
{
    if (reads_topics(reader))
        bean_encode(&topic_table_bean, &reader->topics, JSON_RAW, out);
    else
        bean_encode(&group_table_bean, &reader->groups, JSON_RAW, out);
}

void table_reader_done(struct table_reader *reader)
{
    arena_done(&reader->memory);
    buf_done(&reader->version_text);
    memset(reader, 0, sizeof *reader);
}

/* --- serving --- */

/* Returns the index of the page's first entry. It is 0 unless the request has the table's version.
 */
static size_t page_start(const struct frame *request, struct slice field,
                         const struct data_version *version, size_t count)
{
    struct data_version named;
    int32_t start;
    if (!slice_to_i32(frame_get(request, field), &start) || start <= 0) return 0;
    err_t e = data_version_decode(frame_get(request, SLICE("dataVersion")), &named);
    bool is_current = !e && data_version_eq(&named, version);
    err_drop(e, "the caller gets the first page");
    if (!is_current) return 0;
    return (size_t)start < count ? (size_t)start : count;
}

struct table_page table_page_select(const struct frame *request, struct data_version version,
                                    size_t count)
{
    bool has_topics = request->code == REQUEST_GET_ALL_TOPIC_CONFIG;
    struct slice size =
        frame_get(request, has_topics ? SLICE("maxTopicNum") : SLICE("maxGroupNum"));
    if (!size.p) return (struct table_page){0, count};
    int32_t wanted = 0;
    bool is_small = slice_to_i32(size, &wanted) && wanted > 0 && wanted <= TABLE_SMALL_PAGE_ENTRIES;
    size_t most = is_small ? TABLE_SMALL_PAGE_ENTRIES : TABLE_SERVED_PAGE_ENTRIES;
    size_t first =
        page_start(request, has_topics ? SLICE("topicSeq") : SLICE("groupSeq"), &version, count);
    /* Callers advance by what they get. Java's client does not ask for a last page of one entry. */
    return (struct table_page){first, count - first > most + 1 ? most : count - first, is_small};
}
