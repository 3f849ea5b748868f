#include "app/config_probe.h"

#include "backup/key_probe.h"
#include "base/log.h"
#include "net/loop.h"
#include "object_store/names.h"
#include "object_store/self_test.h"
#include "os/network.h"
#include "os/random.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

struct shard_probe {
    struct loop *loop;
    char prefix[OBJECT_PREFIX_BYTES];
    err_t error;
};

static void on_tested(void *ctx, err_t e, struct slice found)
{
    struct shard_probe *probe = ctx;
    if (!e)
        printf("bucket     put, get, list and delete work below %s (%.*s)\n", probe->prefix,
               SLICE_ARG(found));
    probe->error = e;
    real_loop_stop(probe->loop);
}

static void on_keys_probed(void *ctx, err_t e)
{
    struct shard_probe *probe = ctx;
    probe->error = e;
    real_loop_stop(probe->loop);
}

static err_t probe_keys(struct shard_probe *probe, const struct config *config, const char *name,
                        struct object_store_options options)
{
    struct seal_keys keys;
    struct backup_source source = {fs_real(), &probe->loop->tasks,    options,
                                   &keys,     config->broker.cluster, name};
    err_t e = seal_keys_load(source.fs, config->store.backup_key_file, &keys);
    if (!e) e = key_probe_start(&source, on_keys_probed, probe);
    if (!e) real_loop_run(probe->loop);
    seal_keys_wipe(&keys);
    return e;
}

static err_t probe_shard(const struct config *config)
{
    char key[OBJECT_KEY_BYTES], host[HOST_NAME_MAX_TEXT];
    struct shard_probe probe = {0};
    struct object_store_options options = object_store_options_of(config);
    /* A store that has used the directory knows whether it is mounted. */
    if (config->store.root && !access(config->store.root, F_OK)) options.home = config->store.root;
    const char *name =
        slice_text(config->broker.name).n ? config->broker.name : network_host_name(host);
    object_group_prefix(config->broker.cluster, name, probe.prefix);
    snprintf(key, sizeof key, "%sprobe/%016" PRIx64 "/object", probe.prefix, random_seed());
    err_t e = real_loop_new(&probe.loop);
    if (e) return e;
    e = object_self_test(&options, fs_real(), &probe.loop->tasks, key, on_tested, &probe);
    if (!e) real_loop_run(probe.loop);
    if (!e && !probe.error) e = probe_keys(&probe, config, name, options);
    real_loop_free(probe.loop);
    return e ? e : probe.error;
}

void config_probe_object_store(struct launch *l, bool is_wanted)
{
    struct object_store_options options = {0};
    if (l->broker) options = object_store_options_of(l->broker);
    if (!object_store_is_configured(&options)) {
        if (is_wanted) puts("bucket     none is configured");
    } else if (!is_wanted) {
        puts("bucket     not checked; --probe tests it with a temporary object");
    } else if (findings_count(&l->findings, FINDING_ERROR)) {
        puts("bucket     not checked, because the configuration has errors");
    } else {
        err_t e = NULL;
        log_set_level(LOG_WARN);
        for (size_t i = 0; !e && i < l->shard_count; i++)
            e = probe_shard(l->shards[i]);
        findings_error(&l->findings, e);
    }
}
