/* log_always.h: log lines that logLevel does not suppress. Thread: any. */
#ifndef SKYLARK_BASE_LOG_ALWAYS_H
#define SKYLARK_BASE_LOG_ALWAYS_H

#include "base/slice.h"

/* Writes one INFO line, without a rate limit, to the log or to this thread's sink. */
void log_always(struct slice text);

#endif
