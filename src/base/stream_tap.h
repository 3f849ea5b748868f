/* stream_tap.h: sees a stream's input on the thread that produces it, before the owner gets it.
 *
 * Work that needs nothing but the bytes can so leave the owner's loop. See stream_set_tap().
 */
#ifndef SKYLARK_BASE_STREAM_TAP_H
#define SKYLARK_BASE_STREAM_TAP_H

#include "base/slice.h"

struct stream_tap {
    /* Gets all input from some point on, in order and on one thread. `offset` counts the bytes of
     * the stream that precede these. */
    void (*see)(struct stream_tap *tap, uint64_t offset, struct slice bytes);
    /* Runs on either thread, when neither uses the tap any more. */
    void (*free)(struct stream_tap *tap);
};

#endif
