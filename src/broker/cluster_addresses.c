#include "broker/cluster_addresses.h"

#include "base/config/config.h"
#include "os/network.h"

/* A loopback address means another server on each machine. */
static void put_address(struct slice address, struct buf *out)
{
    char host[HOST_NAME_MAX_TEXT];
    if (slice_starts(address, SLICE("http://"))) address = slice_skip(address, strlen("http://"));
    if (slice_starts(address, SLICE("https://"))) address = slice_skip(address, strlen("https://"));
    bool is_named = slice_starts(address, SLICE("localhost:"));
    if (is_named) buf_printf(out, "127.0.0.1");
    buf_put_slice(out, slice_skip(address, is_named ? strlen("localhost") : 0));
    if (is_named || slice_starts(address, SLICE("127.")) || slice_starts(address, SLICE("[::1]")))
        buf_printf(out, " on %s", network_host_name(host));
}

static void put_servers(const char *kind, const char *list, const char *prefix, struct buf *out)
{
    static const char separators[] = ";, \t\r\n";
    while (list && *list) {
        size_t length = strcspn(list, separators);
        if (length) {
            buf_printf(out, "%s ", kind);
            put_address(slice_of(list, length), out);
            if (prefix) buf_printf(out, " under %s", prefix);
            buf_put_u8(out, '\n');
        }
        list += length ?: 1;
    }
}

static struct buf list_addresses(const struct config *cfg)
{
    struct buf lines = BUF_EMPTY;
    put_servers("name server", cfg->broker.namesrv_addr, NULL, &lines);
    put_servers("etcd", cfg->store.etcd_endpoints, cfg->store.etcd_prefix, &lines);
    if (cfg->broker.controller_mode)
        put_servers("controller", cfg->broker.controller_addr, NULL, &lines);
    put_servers("master", cfg->store.ha_master_address, NULL, &lines);
    return lines;
}

void cluster_addresses_describe(const struct config *cfg, const struct store *store,
                                struct buf *out)
{
    struct buf lines = list_addresses(cfg);
    store_describe_cluster(store, buf_slice(&lines), out);
    buf_done(&lines);
}

err_t cluster_addresses_check(const struct config *cfg, const struct store *store,
                              struct store_cluster cluster)
{
    struct buf lines = list_addresses(cfg);
    cluster.addresses = buf_slice(&lines);
    err_t e = store_check_cluster(store, &cluster);
    buf_done(&lines);
    return e;
}

err_t cluster_addresses_enter(const struct config *cfg, struct store *store)
{
    struct buf lines = list_addresses(cfg);
    err_t e = store_check_cluster(store, &(struct store_cluster){buf_slice(&lines)});
    if (!e) e = store_enter_cluster(store, buf_slice(&lines));
    buf_done(&lines);
    return e;
}
