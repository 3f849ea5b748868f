#include "cluster_init/plan.h"

#include "base/addr.h"
#include "base/config/config_file.h"
#include "base/hex.h"
#include "base/printable.h"
#include "os/random.h"

#include <ctype.h>
#include <stdio.h>

enum { LABEL_MAX_BYTES = 63 };

static const char *const token_keys[PLAN_TOKENS] = {"id", "adminPassword", "innerPassword",
                                                    "etcdRootPassword", "etcdPassword"};

bool host_is_address(const char *host)
{
    struct addr address;
    char text[PLAN_HOST_BYTES + 2];
    snprintf(text, sizeof text, "%.253s:1", host);
    err_t e = addr_parse(slice_text(text), &address);
    bool is_address = !e && !address.v6;
    err_free(e);
    return is_address;
}

static bool is_host(const char *host)
{
    size_t length = strlen(host);
    if (strspn(host, "0123456789.") == length) return host_is_address(host);
    if (strspn(host, "abcdefghijklmnopqrstuvwxyz0123456789.-") != length) return false;
    for (struct slice rest = slice_text(host), label; slice_split(&rest, '.', &label);) {
        if (!label.n || label.n > LABEL_MAX_BYTES) return false;
        if (label.p[0] == '-' || label.p[label.n - 1] == '-') return false;
    }
    return host[length - 1] != '.';
}

static bool is_local_only(const char *host)
{
    if (!host_is_address(host)) return !strcmp(host, "localhost");
    return !strncmp(host, "127.", 4) || !strncmp(host, "0.", 2);
}

static err_t refuse_name(struct slice name)
{
    struct buf shown = BUF_EMPTY;
    put_printable(&shown, slice_of(name.p, name.n < PLAN_HOST_BYTES ? name.n : PLAN_HOST_BYTES));
    err_t e = err_new(ERR_USAGE,
                      "\"%.*s\" is not a host name or an IPv4 address; separate hosts with spaces, "
                      "and give no user or port",
                      SLICE_ARG(buf_slice(&shown)));
    buf_done(&shown);
    return e;
}

err_t host_list_add(struct host_list *list, struct slice name)
{
    char host[PLAN_HOST_BYTES] = "";
    for (size_t i = 0; i < name.n && i < sizeof host - 1; i++) {
        host[i] = (char)tolower(name.p[i]);
    }
    if (strlen(host) != name.n || !is_host(host)) return refuse_name(name);
    if (is_local_only(host)) return err_new(ERR_USAGE, "the other hosts cannot reach %s", host);
    if (host_list_has(list, host)) return err_new(ERR_USAGE, "%s is named twice", host);
    if (list->count == PLAN_MAX_RETIRED) return err_new(ERR_USAGE, "there are too many hosts");
    memcpy(list->names[list->count++], host, sizeof host);
    return NULL;
}

bool host_list_has(const struct host_list *list, const char *host)
{
    for (size_t i = 0; i < list->count; i++) {
        if (!strcmp(list->names[i], host)) return true;
    }
    return false;
}

static void remove_host(struct host_list *list, const char *host)
{
    size_t kept = 0;
    for (size_t i = 0; i < list->count; i++) {
        if (strcmp(list->names[i], host) != 0)
            memmove(list->names[kept++], list->names[i], PLAN_HOST_BYTES);
    }
    list->count = kept;
}

void host_list_join(const struct host_list *list, const char *suffix, char separator,
                    struct buf *out)
{
    for (size_t i = 0; i < list->count; i++) {
        if (i) buf_put_u8(out, (uint8_t)separator);
        buf_printf(out, "%s%s", list->names[i], suffix);
    }
}

static err_t check_count(size_t count)
{
    if (count >= PLAN_MIN_HOSTS && count <= PLAN_MAX_HOSTS) return NULL;
    return err_new(ERR_USAGE, "a cluster has %d to %d hosts, not %zu%s", PLAN_MIN_HOSTS,
                   PLAN_MAX_HOSTS, count,
                   count < PLAN_MIN_HOSTS ? ": a majority must remain when one fails" : "");
}

static err_t change_addresses(struct plan *plan, const struct plan_request *request)
{
    for (size_t i = 0; i < request->removed_addresses.count; i++) {
        const char *address = request->removed_addresses.names[i];
        if (!host_list_has(&plan->addresses, address))
            return err_new(ERR_USAGE, "%s is not a shared address of this cluster", address);
        remove_host(&plan->addresses, address);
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
        if (host_list_has(&plan->hosts, plan->addresses.names[i]))
            return err_new(ERR_USAGE, "%s cannot be both a host and a shared address",
                           plan->addresses.names[i]);
    }
    return NULL;
}

err_t plan_create(struct plan *plan, const struct plan_request *request)
{
    if (request->renew || request->add.count)
        return err_new(ERR_USAGE,
                       "%s holds no cluster; name the directory of the first run with --out",
                       request->directory);
    err_t e = check_count(request->hosts.count);
    if (e) return e;
    if (request->source.count && !host_list_has(&request->hosts, request->source.names[0]))
        return err_new(ERR_USAGE, "--take-in must name one of the hosts");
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
    return change_addresses(plan, request);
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
    if (!request->hosts.count) return NULL;
    if (is_covered(&plan->hosts, &request->hosts, request) &&
        is_covered(&request->hosts, &plan->hosts, request))
        return NULL;
    struct buf hosts = BUF_EMPTY;
    host_list_join(&plan->hosts, "", ' ', &hosts);
    err_t e = err_new(ERR_USAGE,
                      "%s holds the cluster of %.*s. To change it, use --add NEW, or --add NEW "
                      "--replace OLD. If no host is installed yet, start again with another --out",
                      request->directory, SLICE_ARG(buf_slice(&hosts)));
    buf_done(&hosts);
    return e;
}

static err_t retire_host(struct plan *plan, const char *old, const char *successor)
{
    if (!strcmp(old, successor))
        return err_new(ERR_USAGE, "a new machine with the old name needs only %s/install", old);
    if (host_list_has(&plan->retired, old) && host_list_has(&plan->hosts, successor)) return NULL;
    if (!host_list_has(&plan->hosts, old))
        return err_new(ERR_USAGE, "%s is not a host of this cluster", old);
    if (host_list_has(&plan->hosts, successor))
        return err_new(ERR_USAGE, "%s is already a host, so it cannot replace %s", successor, old);
    remove_host(&plan->hosts, old);
    plan->revision++;
    return host_list_add(&plan->retired, slice_text(old));
}

err_t plan_update(struct plan *plan, const struct plan_request *request)
{
    if (request->source.count && !host_list_has(&plan->source, request->source.names[0]))
        return err_new(ERR_USAGE,
                       "only a new cluster can take in a server, and the one in %s may already "
                       "run; repeat the command with another --out",
                       request->directory);
    const char *added = request->add.names[0];
    err_t e = check_same_hosts(plan, request);
    if (!e && request->replace.count) e = retire_host(plan, request->replace.names[0], added);
    if (!e && request->add.count && !host_list_has(&plan->hosts, added)) {
        remove_host(&plan->retired, added);
        plan->revision++;
        e = host_list_add(&plan->hosts, slice_text(added));
    }
    if (!e) e = change_addresses(plan, request);
    plan->revision += request->renew;
    return e ? e : check_count(plan->hosts.count);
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
    encode_hosts("host", &plan->hosts, out);
    encode_hosts("founder", &plan->founders, out);
    encode_hosts("retired", &plan->retired, out);
    encode_hosts("source", &plan->source, out);
    encode_hosts("address", &plan->addresses, out);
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

static err_t decode_entry(void *ctx, struct slice key, struct slice value, int line)
{
    struct plan *plan = ctx;
    (void)line;
    if (slice_eq(key, SLICE("host"))) return host_list_add(&plan->hosts, value);
    if (slice_eq(key, SLICE("founder"))) return host_list_add(&plan->founders, value);
    if (slice_eq(key, SLICE("retired"))) return host_list_add(&plan->retired, value);
    if (slice_eq(key, SLICE("source"))) return host_list_add(&plan->source, value);
    if (slice_eq(key, SLICE("address"))) return host_list_add(&plan->addresses, value);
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
    err_t e = config_file_read(text, CONFIG_PROPERTIES, path, decode_entry, plan);
    bool is_whole = plan->revision > 0 && plan->revision < INT32_MAX / 2 &&
                    plan->founders.count >= PLAN_MIN_HOSTS;
    for (size_t i = 0; i < PLAN_TOKENS; i++) {
        is_whole &= plan->tokens[i][0] != 0;
    }
    if (e || is_whole) return e;
    return err_new(ERR_CONFIG, "%s is incomplete; restore it from a backup", path);
}
