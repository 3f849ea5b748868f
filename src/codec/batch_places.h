/* batch_places.h: where the messages of a sent batch lie. With duplicates, they need not be
 * neighbours. Facts: docs/internals/protocol/remoting.md A5. Thread: any. */
#ifndef SKYLARK_CODEC_BATCH_PLACES_H
#define SKYLARK_CODEC_BATCH_PLACES_H

#include "base/buf.h"

/* A field of a send's reply. Without it, each message follows the one before. */
#define BATCH_PLACES_FIELD SLICE("skylarkPlaces")

struct batch_place {
    int32_t queue_id;
    int64_t queue_offset;
};

/* Appends a message's place to the field. `first` is that of the batch's first message. */
void batch_places_put(struct buf *field, struct batch_place first, struct batch_place place);
/* Returns the place of message number `index`. Call it for each in turn; *rest begins as the field.
 */
struct batch_place batch_places_next(struct slice *rest, struct batch_place first, size_t index);

#endif
