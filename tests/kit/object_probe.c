/* object_probe.c: makes calls to an object store, for tests/system/storage/object_store.
 *
 * Its arguments are configuration keys as KEY=VALUE; without any it uses the fake bucket.
 * Each call is a line "METHOD FLAG OFFSET SIZE /KEY /AFTER", and a PUT's SIZE bytes. The line "run"
 * starts them all at once, and "close" also closes the handle. Each answer is a line
 * "ok FLAG SIZE" or "ERROR 0 SIZE", and the bytes of the result or the error.
 */
#include "base/config/config.h"
#include "kit/fake_object_store.h"
#include "net/loop.h"

#include <stdio.h>
#include <stdlib.h>

enum { CALLS_MAX = 64 };

static struct {
    struct loop *loop;
    struct object_store *store;
    struct slot {
        struct object_call call;
        struct buf body;
        char after[OBJECT_KEY_BYTES];
        err_t error;
    } slots[CALLS_MAX];
    size_t count, unfinished;
} probe;

static void read_batch(void);

static void require(err_t e)
{
    if (!e) return;
    fprintf(stderr, "%s\n", err_text(e));
    _Exit(1);
}

static void answer(struct slot *slot)
{
    err_t e = slot->error;
    struct slice bytes = e ? slice_text(err_text(e)) : buf_slice(&slot->call.result);
    printf("%s %d %zu\n", e ? err_name(err_code(e)) : "ok",
           slot->call.existed || slot->call.has_more, bytes.n);
    if (bytes.n) fwrite(bytes.p, 1, bytes.n, stdout);
    err_free(e);
    buf_done(&slot->call.result);
}

static void on_done(struct object_call *call, err_t e)
{
    struct slot *slot = LIST_OWNER(call, struct slot, call);
    slot->error = e;
    buf_done(&slot->body);
    if (--probe.unfinished) return;
    for (size_t i = 0; i < probe.count; i++)
        answer(&probe.slots[i]);
    fflush(stdout);
    read_batch();
}

static void read_call(char *line, struct slot *slot)
{
    struct object_call *call = &slot->call;
    *call = (struct object_call){.done = on_done, .after = slot->after};
    call->method = (enum object_method)strtol(line, &line, 10);
    call->if_absent = call->lists_folders = strtol(line, &line, 10);
    call->offset = strtoll(line, &line, 10);
    call->size = strtoll(line, &line, 10);
    snprintf(call->key, sizeof call->key, "%s", strtok(line, " ") + 1);
    snprintf(slot->after, sizeof slot->after, "%s", strtok(NULL, "\n") + 1);
    if (call->method != OBJECT_PUT || !call->size) return;
    buf_reserve(&slot->body, (size_t)call->size);
    call->body = slice_of(slot->body.p, fread(slot->body.p, 1, (size_t)call->size, stdin));
}

static void read_batch(void)
{
    char line[3 * OBJECT_KEY_BYTES] = "";
    if (!probe.store) return;
    for (probe.count = 0; fgets(line, sizeof line, stdin); probe.count++) {
        if (!strchr(line, '/') || probe.count == CALLS_MAX) break;
        read_call(line, &probe.slots[probe.count]);
    }
    tasks_refresh(&probe.loop->tasks);
    probe.unfinished = probe.count;
    for (size_t i = 0; i < probe.count; i++)
        object_store_start(probe.store, &probe.slots[i].call);
    if (!strcmp(line, "run\n")) return;
    object_store_close(probe.store);
    probe.store = NULL;
    real_loop_stop(probe.loop);
}

int main(int argc, char **argv)
{
    struct config config;
    config_init(&config, CONFIG_BROKER);
    for (int i = 1; i < argc; i++) {
        struct slice value = slice_text(argv[i]), key = {0};
        slice_split(&value, '=', &key);
        require(config_set(&config, key, value));
    }
    struct fake_bucket_link link = {.bucket = fake_bucket_new(1)};
    struct object_store_options options =
        argc > 1 ? object_store_options_of(&config) : fake_bucket_options(&link);
    options.home = config.store.root;
    slice_to_i64(slice_text(getenv("STALL_MS")), &options.stall_ms);
    require(real_loop_new(&probe.loop));
    require(object_store_open(&options, fs_real(), &probe.loop->tasks, &probe.store));
    read_batch();
    real_loop_run(probe.loop);
    real_loop_free(probe.loop);
    fake_bucket_free(link.bucket);
    config_done(&config);
    return 0;
}
