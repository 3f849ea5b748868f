/* content.h: reads the queue journal that a crash left. Thread: any that may block. */
#ifndef SKYLARK_STORE_JOURNAL_CONTENT_H
#define SKYLARK_STORE_JOURNAL_CONTENT_H

#include "store/journal/format.h"
#include "store/queue/queues.h"

struct journal_content {
    struct queues queues;            /* With their ends and tails. */
    int64_t position;                /* They have the entries of all records before this offset. */
    struct checkpoint mark;          /* The last one that counts, or else the checkpoint. */
    int64_t log_synced;              /* The offset of the last mark, also if it was voided. */
    struct map deleted;              /* By topic, an int64_t as in struct deleted_topics. */
    bool is_voided;                  /* No mark follows the last VOID. */
    bool is_complete;                /* It names every queue. */
    int64_t last_number, last_bytes; /* Of the last segment that was used. */
};

/* Returns NULL if no segment continues this checkpoint, or a valid block has an invalid record.
 * *out_highest is the highest number of any segment, or 0. */
struct journal_content *journal_content_read(const struct queue_files *files, const char *root,
                                             const struct checkpoint *checkpoint,
                                             int64_t *out_highest);
/* Takes back the entries of records from this offset on. */
void journal_content_cut(struct journal_content *content, int64_t position);
/* NULL is fine. */
void journal_content_free(struct journal_content *content);

#endif
