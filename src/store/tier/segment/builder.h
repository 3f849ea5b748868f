/* builder.h: turns one final commit log file into the objects of a segment, in short steps.
 *
 * The owner calls the function that `stage` asks for. After an error it may repeat the call.
 */
#ifndef SKYLARK_STORE_TIER_SEGMENT_BUILDER_H
#define SKYLARK_STORE_TIER_SEGMENT_BUILDER_H

#include "store/log/mapped_file.h"
#include "store/tier/segment/offsets.h"

enum builder_stage {
    BUILDER_SCANS,       /* builder_work() */
    BUILDER_MET_DAMAGE,  /* builder_resume(); the damage is at part.log_end */
    BUILDER_NEEDS_RULES, /* builder_take_rules() */
    BUILDER_SELECTS,     /* builder_work() */
    BUILDER_HAS_OBJECT,  /* builder_write() */
    BUILDER_IS_DONE,
};

struct builder {
    enum builder_stage stage;
    const struct mapped_file *file;
    struct offset_sources sources;
    struct part part;
    size_t checked_queues;
    bool skips_damage;
    bool has_expired_records; /* A longer retention would change the segment. */

    struct share_list shares;
    struct buf data_bytes; /* of int64_t */
    uint32_t data_objects, index_objects;
    int64_t index_bytes;
};

/* Returns whether the topic is an internal one that never enters the tier. */
bool builder_skips_topic(struct slice topic);

/* Takes a builder of zeros or a used one. Borrows the file until the last object is written. */
void builder_start(struct builder *b, const struct mapped_file *file, struct part_limits limits);
/* Also accepts zeros. */
void builder_done(struct builder *b);

/* Errors: IO, NOT_IN_MEMORY. Thread: worker. */
err_t builder_work(struct builder *b) MUST_CHECK;

/* Skips the damaged bytes, or reads them again. */
void builder_resume(struct builder *b, bool skips);

/* Notes what each queue of the part keeps. Thread: the store's loop. */
void builder_take_rules(struct builder *b, struct store *s);

/* Returns the number of the object that builder_write() makes next. */
uint32_t builder_next_object(const struct builder *b);

/* Errors: IO, NOT_IN_MEMORY. Thread: worker. */
err_t builder_write(struct builder *b, struct sealer *sealer, struct buf *out) MUST_CHECK;

#endif
