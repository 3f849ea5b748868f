/* table.h: the broker's quotas, saved in config/quotas.json. Thread: broker loop. */
#ifndef SKYLARK_BROKER_QUOTA_TABLE_H
#define SKYLARK_BROKER_QUOTA_TABLE_H

#include "broker/quota/limits.h"

enum { QUOTAS_MAX = 10000 };

/* Returns the subject's quota, which is valid until the next change, or NULL. */
const struct quota_values *quota_table_find(const struct quota_table *table,
                                            struct quota_subject subject);
/* Replaces the subject's quota. NULL removes it. */
void quota_table_set(struct quota_table *table, struct quota_subject subject,
                     const struct quota_values *values);
size_t quota_table_count(const struct quota_table *table);

typedef bool quota_filter_fn(void *ctx, struct quota_subject subject);

/* Copies the quotas that `accepts` lets through into the arena. NULL accepts all. */
struct quota_list quota_table_list(const struct quota_table *table, quota_filter_fn *accepts,
                                   void *ctx, struct arena *arena);

#endif
