/* table_pages.h: the pages of a broker's topics (request 21) or consumer groups (request 201).
 *
 * A Java broker sends 2,000 entries at a time. Pages belong together only if they have the same
 * version and total, so a reader starts again after a change. After two such changes it asks for
 * the table in one reply, as RocketMQ 4 does. The caller sends the requests. Thread: its owner.
 */
#ifndef SKYLARK_CODEC_BODY_TABLE_PAGES_H
#define SKYLARK_CODEC_BODY_TABLE_PAGES_H

#include "codec/body/body_group_config.h"
#include "codec/body/body_topic_config.h"
#include "codec/remoting/header.h"

enum { TABLE_PAGES_MAX = 10000, TABLE_SERVED_PAGE_ENTRIES = 10000 };
/* The page for a request that names at most this size. Java names 2,000. */
enum { TABLE_SMALL_PAGE_ENTRIES = 1000 };

/* A zeroed reader may be started or released. It must not move while it is in use. */
struct table_reader {
    /* The next request. */
    int32_t code;
    const struct header_kind *kind; /* NULL if it has no fields. */
    union {
        struct all_topics_header topics;
        struct all_groups_header groups;
    } header;

    /* The result so far. Only one of the tables is filled. */
    struct topic_table topics;
    struct group_table groups;
    bool is_complete;
    int pages; /* The replies taken, including those before a change. */

    /* Private. */
    struct arena memory;
    struct data_version version;
    struct buf version_text;
    int64_t entries, total;
    int changes;
};

/* Returns whether a request with this code is answered in pages. */
bool table_is_paged(int32_t code);

/* Prepares the first request. The tables will take at most `limit_bytes`. */
void table_reader_start(struct table_reader *reader, int32_t code, size_t limit_bytes);

/* Makes a started reader ask for small pages, each of which a loop decodes in a few ms. */
void table_reader_use_small_pages(struct table_reader *reader);

/* Adds a reply with the code SUCCESS, and either prepares the next request or sets is_complete.
 * If the broker's table has changed, the result so far is emptied. Errors: BODY. */
err_t table_reader_take(struct table_reader *reader, const struct frame *reply) MUST_CHECK;

/* Empties the result so far, for a caller that works page by page. Reading continues. */
void table_reader_drop_entries(struct table_reader *reader);

/* Appends the result as the body of a single reply. */
void table_reader_encode(const struct table_reader *reader, struct buf *out);

/* Releases the reader's memory. */
void table_reader_done(struct table_reader *reader);

struct table_page {
    size_t first, count;
    bool is_small;
};

/* Returns the entries that a request asks for, of a table with `count`. A request without a page
 * size gets all. The order of the entries must stay the same while the version does. */
struct table_page table_page_select(const struct frame *request, struct data_version version,
                                    size_t count);

#endif
