#include "cluster_init/plan.h"

#include "base/config/config_file.h"
#include "base/hex.h"
#include "os/random.h"

#include <ctype.h>
#include <stdio.h>

#define FIRST_GROUP "broker-a"

_Static_assert((1 + PLAN_MAX_ADDED_GROUPS) * PLAN_MAX_HOSTS <= HOST_LIST_MAX,
               "one list holds all hosts");

static const char *const token_keys[PLAN_TOKENS] = {"id", "adminPassword", "innerPassword",
                                                    "etcdRootPassword", "etcdPassword"};

const struct added_group *plan_find_group(const struct plan *plan, const char *host)
{
    for (size_t i = 0; i < plan->group_count; i++) {
        if (host_list_has(&plan->groups[i].hosts, host)) return &plan->groups[i];
    }
    return NULL;
}

void plan_list_hosts(const struct plan *plan, struct host_list *out)
{
    *out = plan->hosts;
    for (size_t i = 0; i < plan->group_count; i++) {
        const struct host_list *hosts = &plan->groups[i].hosts;
        memcpy(out->names[out->count], hosts->names, hosts->count * HOST_BYTES);
        out->count += hosts->count;
    }
}

/* Returns the hosts of the group that has this host, or NULL. */
static struct host_list *find_replicas(struct plan *plan, const char *host)
{
    const struct added_group *group = plan_find_group(plan, host);
    if (group) return &plan->groups[group - plan->groups].hosts;
    return host_list_has(&plan->hosts, host) ? &plan->hosts : NULL;
}

static struct added_group *find_named_group(struct plan *plan, const char *name)
{
    for (size_t i = 0; i < plan->group_count; i++) {
        if (!strcmp(plan->groups[i].name, name)) return &plan->groups[i];
    }
    return NULL;
}

static err_t check_count(size_t count)
{
    if (count >= PLAN_MIN_HOSTS && count <= PLAN_MAX_HOSTS) return NULL;
    return err_new(ERR_USAGE, "a broker group has %d to %d hosts, not %zu%s", PLAN_MIN_HOSTS,
                   PLAN_MAX_HOSTS, count,
                   count < PLAN_MIN_HOSTS ? ": a majority must remain when one fails" : "");
}

static err_t change_addresses(struct plan *plan, const struct plan_request *request)
{
    for (size_t i = 0; i < request->removed_addresses.count; i++) {
        const char *address = request->removed_addresses.names[i];
        if (!host_list_has(&plan->addresses, address))
            return err_new(ERR_USAGE, "%s is not a shared address of this cluster", address);
        host_list_remove(&plan->addresses, address);
        plan->revision++;
    }
    for (size_t i = 0; i < request->addresses.count; i++) {
        const char *address = request->addresses.names[i];
        if (host_list_has(&plan->addresses, address)) continue;
        if (plan->addresses.count >= PLAN_MAX_ADDRESSES)
            return err_new(ERR_USAGE, "a cluster has at most %d shared addresses",
                           PLAN_MAX_ADDRESSES);
        err_t e = host_list_add(&plan->addresses, slice_text(address));
        if (e) return e;
        plan->revision++;
    }
    for (size_t i = 0; i < plan->addresses.count; i++) {
        if (find_replicas(plan, plan->addresses.names[i]))
            return err_new(ERR_USAGE, "%s cannot be both a host and a shared address",
                           plan->addresses.names[i]);
    }
    return NULL;
}

static err_t change_backup(struct plan *plan, const struct plan_request *request)
{
    struct backup_settings before = plan->backup;
    err_t e = backup_settings_update(&plan->backup, &request->backup);
    plan->revision += memcmp(&before, &plan->backup, sizeof before) != 0;
    return e;
}

err_t plan_parse_shards(struct slice text, int32_t *out)
{
    int32_t shards = 0;
    if (!slice_to_i32(text, &shards) || shards < 1 || shards > PLAN_MAX_SHARDS)
        return err_new(ERR_USAGE, "the number of shards must be from 1 to %d", PLAN_MAX_SHARDS);
    *out = shards;
    return NULL;
}

static err_t change_shards(struct plan *plan, const struct plan_request *request)
{
    if (request->shards && request->shards != plan->shards) {
        plan->shards = request->shards;
        plan->revision++;
    }
    for (size_t i = 0; plan->shards > 1 && i < plan->group_count; i++) {
        if (strstr(plan->groups[i].name, "-shard"))
            return err_new(ERR_USAGE,
                           "with shards, no broker group may have -shard in its name, as %s has",
                           plan->groups[i].name);
    }
    return NULL;
}

err_t plan_create(struct plan *plan, const struct plan_request *request)
{
    if (request->renew || request->add.count || request->adds_group || request->removed_group)
        return err_new(ERR_USAGE,
                       "%s holds no cluster; name the directory of the first run with --out",
                       request->directory);
    err_t e = check_count(request->hosts.count);
    if (e) return e;
    if (request->source.count && !host_list_has(&request->hosts, request->source.names[0]))
        return err_new(ERR_USAGE, "--take-in must name one of the hosts");
    if (request->source.count && request->shards > 1)
        return err_new(ERR_USAGE, "--take-in starts with one shard; add --shards in a later run, "
                                  "after 'skylark admin cluster adopt'");
    plan->shards = request->shards ? request->shards : 1;
    plan->hosts = plan->founders = request->hosts;
    plan->source = request->source;
    plan->has_default_mode = true;
    plan->revision = 1;
    for (size_t i = 0; i < PLAN_TOKENS; i++) {
        uint8_t bytes[PLAN_TOKEN_BYTES / 2];
        if (!random_secret(bytes, sizeof bytes))
            return err_new(ERR_IO, "the kernel gives no random bytes");
        hex_encode(slice_of(bytes, sizeof bytes), HEX_LOWER, plan->tokens[i]);
    }
    e = change_addresses(plan, request);
    return e ? e : change_backup(plan, request);
}

/* The command line may list the hosts from before its own change, or those after it. */
static bool is_covered(const struct host_list *some, const struct host_list *all,
                       const struct plan_request *request)
{
    for (size_t i = 0; i < some->count; i++) {
        const char *host = some->names[i];
        bool changes = host_list_has(&request->add, host) || host_list_has(&request->replace, host);
        if (!changes && !host_list_has(all, host)) return false;
    }
    return true;
}

static err_t check_same_hosts(const struct plan *plan, const struct plan_request *request)
{
    if (!request->hosts.count || request->adds_group) return NULL;
    if (is_covered(&plan->hosts, &request->hosts, request) &&
        is_covered(&request->hosts, &plan->hosts, request))
        return NULL;
    struct buf hosts = BUF_EMPTY;
    host_list_join(&plan->hosts, "", ' ', &hosts);
    err_t e = err_new(ERR_USAGE,
                      "%s holds the cluster of %.*s. To change it, use --add NEW, --add NEW "
                      "--replace OLD, or --add-group. If no host is installed yet, start again "
                      "with another --out",
                      request->directory, SLICE_ARG(buf_slice(&hosts)));
    buf_done(&hosts);
    return e;
}

static err_t admit_host(struct plan *plan, struct host_list *replicas, const char *host)
{
    if (find_replicas(plan, host))
        return err_new(ERR_USAGE, "%s is already a host of another broker group", host);
    host_list_remove(&plan->retired, host);
    plan->revision++;
    return host_list_add(replicas, slice_text(host));
}

static err_t replace_host(struct plan *plan, const char *old, const char *successor)
{
    struct host_list *replicas = find_replicas(plan, old);
    if (!strcmp(old, successor))
        return err_new(ERR_USAGE, "a new machine with the old name needs only %s/install", old);
    if (host_list_has(&plan->retired, old) && find_replicas(plan, successor)) return NULL;
    if (!replicas) return err_new(ERR_USAGE, "%s is not a host of this cluster", old);
    if (find_replicas(plan, successor))
        return err_new(ERR_USAGE, "%s is already a host, so it cannot replace %s", successor, old);
    host_list_remove(replicas, old);
    err_t e = admit_host(plan, replicas, successor);
    return e ? e : host_list_add(&plan->retired, slice_text(old));
}

static err_t add_host(struct plan *plan, const char *host, const char *group_name)
{
    struct host_list *replicas = &plan->hosts;
    if (group_name && strcmp(group_name, FIRST_GROUP) != 0) {
        struct added_group *group = find_named_group(plan, group_name);
        if (!group) return err_new(ERR_USAGE, "--group must name a group from --add-group");
        replicas = &group->hosts;
    }
    err_t e = host_list_has(replicas, host) ? NULL : admit_host(plan, replicas, host);
    return e ? e : check_count(replicas->count);
}

/* The name needs no quoting in a script. */
static bool is_group_name(struct slice name)
{
    for (size_t i = 0; i < name.n; i++) {
        if (!isalnum(name.p[i]) && !(i && (name.p[i] == '-' || name.p[i] == '_'))) return false;
    }
    return name.n && name.n < PLAN_GROUP_NAME_BYTES;
}

static err_t append_group(struct plan *plan, struct slice name, const struct host_list *hosts)
{
    if (plan->group_count == PLAN_MAX_ADDED_GROUPS)
        return err_new(ERR_USAGE, "at most %d broker groups can be added", PLAN_MAX_ADDED_GROUPS);
    if (!is_group_name(name))
        return err_new(ERR_USAGE, "a broker group's name has up to %d letters, digits, - and _",
                       PLAN_GROUP_NAME_BYTES - 1);
    struct added_group *group = &plan->groups[plan->group_count];
    *group = (struct added_group){.hosts = *hosts};
    memcpy(group->name, name.p, name.n);
    if (!strcmp(group->name, FIRST_GROUP) || find_named_group(plan, group->name))
        return err_new(ERR_USAGE, "the cluster already has a broker group %s", group->name);
    for (size_t i = 0; i < hosts->count; i++) {
        if (find_replicas(plan, hosts->names[i]))
            return err_new(ERR_USAGE, "%s is already a host; a new broker group needs new hosts",
                           hosts->names[i]);
    }
    err_t e = check_count(hosts->count);
    plan->group_count += !e;
    return e;
}

static bool repeats_group(const struct plan *plan, const struct plan_request *request)
{
    const struct added_group *group = plan_find_group(plan, request->hosts.names[0]);
    if (!group || (request->group && strcmp(request->group, group->name) != 0)) return false;
    return is_covered(&group->hosts, &request->hosts, request) &&
           is_covered(&request->hosts, &group->hosts, request);
}

static err_t add_group(struct plan *plan, const struct plan_request *request)
{
    if (repeats_group(plan, request)) return NULL;
    char next[] = FIRST_GROUP;
    do {
        next[sizeof next - 2]++;
    } while (find_named_group(plan, next));
    for (size_t i = 0; i < request->hosts.count; i++) {
        host_list_remove(&plan->retired, request->hosts.names[i]);
    }
    plan->revision++;
    return append_group(plan, slice_text(request->group ? request->group : next), &request->hosts);
}

static err_t remove_group(struct plan *plan, const char *name)
{
    struct added_group *group = find_named_group(plan, name);
    if (!group) return err_new(ERR_USAGE, "--remove-group must name a group from --add-group");
    err_t e = NULL;
    for (size_t i = 0; !e && i < group->hosts.count; i++) {
        e = host_list_add(&plan->retired, slice_text(group->hosts.names[i]));
    }
    const struct added_group *last = &plan->groups[--plan->group_count];
    memmove(group, group + 1, (size_t)(last - group) * sizeof *group);
    plan->revision++;
    return e;
}

static err_t change_hosts(struct plan *plan, const struct plan_request *request)
{
    const char *added = request->add.names[0];
    if (request->replace.count) return replace_host(plan, request->replace.names[0], added);
    if (request->add.count) return add_host(plan, added, request->group);
    if (request->adds_group) return add_group(plan, request);
    return request->removed_group ? remove_group(plan, request->removed_group) : NULL;
}

err_t plan_update(struct plan *plan, const struct plan_request *request)
{
    if (request->source.count && !host_list_has(&plan->source, request->source.names[0]))
        return err_new(ERR_USAGE,
                       "only a new cluster can take in a server, and the one in %s may already "
                       "run; repeat the command with another --out",
                       request->directory);
    err_t e = check_count(plan->hosts.count);
    if (!e) e = check_same_hosts(plan, request);
    if (!e) e = change_hosts(plan, request);
    if (!e) e = change_addresses(plan, request);
    if (!e) e = change_shards(plan, request);
    if (!e) e = change_backup(plan, request);
    plan->revision += request->renew;
    return e;
}

static void encode_hosts(const char *key, const struct host_list *list, struct buf *out)
{
    for (size_t i = 0; i < list->count; i++) {
        buf_printf(out, "%s=%s\n", key, list->names[i]);
    }
}

void plan_encode(const struct plan *plan, struct buf *out)
{
    buf_printf(out, "# The state of `skylark cluster init`.\nrevision=%d\n", plan->revision);
    if (plan->has_default_mode) buf_put_text(out, "consistency=default\n");
    if (plan->shards > 1) buf_printf(out, "shards=%d\n", plan->shards);
    encode_hosts("host", &plan->hosts, out);
    encode_hosts("founder", &plan->founders, out);
    encode_hosts("retired", &plan->retired, out);
    encode_hosts("source", &plan->source, out);
    encode_hosts("address", &plan->addresses, out);
    for (size_t i = 0; i < plan->group_count; i++) {
        buf_printf(out, "group=%s ", plan->groups[i].name);
        host_list_join(&plan->groups[i].hosts, "", ' ', out);
        buf_put_u8(out, '\n');
    }
    backup_settings_encode(&plan->backup, out);
    for (size_t i = 0; i < PLAN_TOKENS; i++) {
        buf_printf(out, "%s=%s\n", token_keys[i], plan->tokens[i]);
    }
}

static err_t decode_token(struct slice value, char *out)
{
    bool is_valid = value.n == PLAN_TOKEN_BYTES - 1;
    for (size_t i = 0; i < value.n; i++) {
        is_valid &= hex_digit(value.p[i]) >= 0;
    }
    if (!is_valid) return err_new(ERR_CONFIG, "the value must have 32 hexadecimal digits");
    memcpy(out, value.p, value.n);
    return NULL;
}

static err_t decode_group(struct plan *plan, struct slice words)
{
    struct host_list hosts = {0};
    struct slice name = SLICE(""), host;
    err_t e = NULL;
    slice_split(&words, ' ', &name);
    while (!e && slice_split(&words, ' ', &host)) {
        e = host_list_add(&hosts, host);
    }
    return e ? e : append_group(plan, name, &hosts);
}

static err_t decode_entry(void *ctx, struct slice key, struct slice value, int line)
{
    struct plan *plan = ctx;
    (void)line;
    if (slice_eq(key, SLICE("host"))) return host_list_add(&plan->hosts, value);
    if (slice_eq(key, SLICE("founder"))) return host_list_add(&plan->founders, value);
    if (slice_eq(key, SLICE("retired"))) return host_list_add(&plan->retired, value);
    if (slice_eq(key, SLICE("source"))) return host_list_add(&plan->source, value);
    if (slice_eq(key, SLICE("address"))) return host_list_add(&plan->addresses, value);
    if (slice_eq(key, SLICE("group"))) return decode_group(plan, value);
    if (slice_eq(key, SLICE("shards"))) return plan_parse_shards(value, &plan->shards);
    if (backup_settings_decode(&plan->backup, key, value)) return NULL;
    if (slice_eq(key, SLICE("consistency")) && slice_eq(value, SLICE("default"))) {
        plan->has_default_mode = true;
        return NULL;
    }
    if (slice_eq(key, SLICE("revision")) && slice_to_i32(value, &plan->revision)) return NULL;
    for (size_t i = 0; i < PLAN_TOKENS; i++) {
        if (slice_eq(key, slice_text(token_keys[i]))) return decode_token(value, plan->tokens[i]);
    }
    return err_new(ERR_CONFIG, "the line is damaged, or a newer version wrote it");
}

err_t plan_decode(struct plan *plan, struct slice text, const char *path)
{
    plan->shards = 1;
    err_t e = config_file_read(text, CONFIG_PROPERTIES, path, decode_entry, plan);
    bool is_whole = plan->revision > 0 && plan->revision < INT32_MAX / 2 &&
                    plan->founders.count >= PLAN_MIN_HOSTS;
    for (size_t i = 0; i < PLAN_TOKENS; i++) {
        is_whole &= plan->tokens[i][0] != 0;
    }
    if (e || is_whole) return e;
    return err_new(ERR_CONFIG, "%s is incomplete; restore it from a backup", path);
}
