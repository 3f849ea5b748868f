/* applied_files.c: keeps the record of `cluster apply --changes-of` beside the definitions that it
 * describes, so that both are replicated, restored and lost together. */
#include "codec/applied_files.h"

#include "base/log.h"
#include "broker/feature.h"
#include "broker/handlers.h"
#include "broker/replicated/table.h"
#include "rpc/reply.h"

struct applied_table {
    struct buf bytes;
    uint64_t revision;
    struct saver saver;
};

static void encode_table(void *ctx, struct buf *out)
{
    const struct applied_table *table = ctx;
    buf_put_slice(out, buf_slice(&table->bytes));
}

static err_t decode_table(void *ctx, struct slice bytes)
{
    struct applied_table *table = ctx;
    struct applied_files record;
    err_t e = applied_files_decode(bytes, &record);
    if (e) return e;
    table->revision = record.revision;
    buf_clear(&table->bytes);
    buf_put_slice(&table->bytes, bytes);
    return NULL;
}

void handle_get_applied_files(struct broker *b, struct call *call)
{
    struct slice bytes = buf_slice(&feature_applied_files(b)->bytes);
    call_reply(call, RESPONSE_SUCCESS, NULL, NULL, NULL, bytes);
}

void handle_put_applied_files(struct broker *b, struct call *call)
{
    struct applied_table *table = feature_applied_files(b);
    struct applied_files record;
    err_t e = applied_files_decode(call->body, &record);
    if (!e && record.revision <= table->revision) e = err_new(ERR_REFUSED, APPLIED_CONFLICT);
    if (!e) e = decode_table(table, call->body);
    if (e) {
        call_fail(call, e);
        return;
    }
    saver_mark(&table->saver);
    saver_wait(&table->saver, reply_when_saved(call));
}

static void warn_not_copied(const char *why)
{
    log_warn("slave.applied_files_not_copied why=\"%s\" text=\"the last record of definitions "
             "files stays; check that the inner credentials are those of a super user\"",
             why);
}

static err_t open_table(struct broker *b)
{
    static const struct table_format format = {TABLE_APPLIED_FILES, encode_table, decode_table,
                                               .warn_not_copied = warn_not_copied};
    struct applied_table *table = feature_applied_files(b);
    return replicated_open_table(b, &table->saver, &format, table);
}

static err_t close_table(struct broker *b, bool offsets_saved)
{
    (void)offsets_saved;
    err_t e = saver_done(&feature_applied_files(b)->saver);
    buf_done(&feature_applied_files(b)->bytes);
    return e;
}

const struct feature applied_files_feature = {
    .state_bytes = sizeof(struct applied_table),
    .open = open_table,
    .close = close_table,
};
