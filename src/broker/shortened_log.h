/* shortened_log.h: moves saved offsets back when the commit log has lost its end.
 *
 * A power cut, corruption or a repair can leave the log shorter than the files that point into it.
 * New messages then reuse the lost queue offsets, and a reader that resumes from its saved offset
 * skips them. The offsets must therefore be compared with the queues before the first send, and
 * the corrections must be on disk by then: a later start can no longer see the gap.
 *
 * Pop state is checked where it is loaded, in pop/rebuild.c, and the offsets that running consumers
 * hold in breaks/. Thread: broker loop, during start-up.
 */
#ifndef SKYLARK_BROKER_SHORTENED_LOG_H
#define SKYLARK_BROKER_SHORTENED_LOG_H

#include "base/err.h"

struct broker;

/* Corrects consumer offsets (also those of transactions and pop revival), delay level offsets and
 * the timer checkpoint. Writes nothing if they are all within their queues. Blocks. Errors: IO. */
err_t shortened_log_repair(struct broker *b) MUST_CHECK;

#endif
