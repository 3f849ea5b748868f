#include "broker/feature.h"
#include "broker/handlers.h"
#include "broker/replicated/replicated.h"

struct broker_backup {
    struct saver saver;
    struct buf identity;
};

static void encode_identity(void *ctx, struct buf *out)
{
    buf_put_slice(out, buf_slice(&((struct broker_backup *)ctx)->identity));
}

static err_t decode_identity(void *ctx, struct slice text)
{
    buf_put_slice(&((struct broker_backup *)ctx)->identity, text);
    return NULL;
}

static err_t open_backup(struct broker *b)
{
    static const struct table_format format = {TABLE_BACKUP, encode_identity, decode_identity};
    struct broker_backup *backup = feature_backup(b);
    err_t e = saved_table_open(&backup->saver, &format, backup, b->config_directory, b->options.fs,
                               b->tasks, NULL);
    if (!e) replicated_attach(b, &backup->saver);
    return e;
}

static err_t close_backup(struct broker *b, bool offsets_saved)
{
    (void)offsets_saved;
    err_t e = saver_done(&feature_backup(b)->saver);
    buf_done(&feature_backup(b)->identity);
    return e;
}

void handle_backup_status(struct broker *b, struct call *call)
{
    (void)b;
    call_fail(call, err_new(ERR_NOT_SUPPORTED, "this broker has no backup"));
}

void handle_verify_backup(struct broker *b, struct call *call)
{
    handle_backup_status(b, call);
}

const struct feature backup_feature = {
    .leader_only = true,
    .state_bytes = sizeof(struct broker_backup),
    .open = open_backup,
    .close = close_backup,
};
