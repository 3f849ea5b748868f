/* table.h: opens the saved table of a feature. Thread: broker loop, at the start. */
#ifndef SKYLARK_BROKER_REPLICATED_TABLE_H
#define SKYLARK_BROKER_REPLICATED_TABLE_H

#include "broker/replicated/replicated.h"

/* Loads a FILE table from the broker's config/, and replicates it. `format` and `ctx` outlive the
 * saver. Errors: those of saved_table_open(). */
err_t replicated_open_table(struct broker *b, struct saver *saver,
                            const struct table_format *format, void *ctx) MUST_CHECK;

#endif
