#include "failover/group_lookup.h"

#include "failover/node.h"

struct etcd_options group_lookup_etcd_options(const struct config *config, const struct tls *tls)
{
    return (struct etcd_options){
        .endpoints = slice_text(config->store.etcd_endpoints),
        .tls = tls,
        .user = slice_text(config->store.etcd_user ?: ""),
        .password = slice_text(config->store.etcd_password ?: ""),
        .timeout_ms = config->store.etcd_timeout_ms,
    };
}

char *group_lookup_key(const struct config *config)
{
    struct buf text = BUF_EMPTY;
    buf_printf(&text, "%s/%s/%s", config->store.etcd_prefix ?: "", config->broker.cluster,
               config->broker.name);
    char *key = must_dup(buf_slice(&text));
    buf_done(&text);
    return key;
}

err_t group_lookup_decode(struct slice value, enum group_presence *out, struct buf *addresses)
{
    struct group_record record;
    if (!value.p || founding_is_lost_mark(value) || retirement_is_mark(value)) {
        *out = value.p ? GROUP_MARKED : GROUP_ABSENT;
        return NULL;
    }
    err_t e = group_record_decode(value, &record);
    if (e) return e;
    *out = GROUP_RECORDED;
    for (size_t i = 0; i < record.count; i++) {
        if (!record.members[i].removed) buf_printf(addresses, "%s,", record.members[i].address);
    }
    return NULL;
}

bool group_lookup_has_joined(struct fs *fs, const char *root)
{
    struct identity identity;
    err_t e = identity_load(fs, root, &identity);
    bool has_joined = err_code(e) == ERR_CORRUPT || (!e && *identity.group_id);
    err_free(e); /* Opening the store reports an unreadable directory. */
    return has_joined;
}
