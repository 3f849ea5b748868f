/* lookup.h: resolves host names on a worker, so that DNS never blocks the broker's loop.
 *
 * A lookup occupies at most one worker, and reports only the result of its latest request.
 * Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_LOOKUP_H
#define SKYLARK_BROKER_LOOKUP_H

#include "base/err.h"
#include "base/slice.h"

struct broker_options;
struct lookup;

/* `addresses` is "IP:PORT;IP:PORT;...", valid during the call. If e is set, a name could not be
 * resolved, and `addresses` has those of the others. Takes e. */
typedef void lookup_done(void *ctx, err_t e, struct slice addresses);

/* Creates an idle lookup that uses the broker's resolver. */
struct lookup *lookup_new(const struct broker_options *o, lookup_done *done, void *ctx);
/* Resolves "HOST:PORT;HOST:PORT;...", replacing any earlier request. `done` runs in a later turn.
 */
void lookup_start(struct lookup *l, const char *hosts);
/* Discards the result of the request in progress, if there is one. */
void lookup_cancel(struct lookup *l);
/* `done` does not run afterwards. NULL is fine. */
void lookup_free(struct lookup *l);

#endif
