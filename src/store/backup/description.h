/* description.h: reads the text of store_describe(). No I/O; any thread. */
#ifndef SKYLARK_STORE_BACKUP_DESCRIPTION_H
#define SKYLARK_STORE_BACKUP_DESCRIPTION_H

#include "base/cursor.h"
#include "store/replica.h"

struct store_description {
    struct slice deleted_topics; /* The text of the file topics-deleted. */
    struct slice queues;
};

/* Also sets the options that decide the layout of the store's files. Errors: CORRUPT. */
err_t description_decode(struct slice text, struct store_options *options,
                         struct store_description *out) MUST_CHECK;

/* Reads the next entry of `queues`. Returns false at the end. */
bool description_next_queue(struct cursor *queues, struct store_queue_end *out,
                            bool *out_is_compacted);

#endif
