#include "cluster_init/render.h"

static bool skip(const char **text, const char *prefix)
{
    if (strncmp(*text, prefix, strlen(prefix)) != 0) return false;
    *text += strlen(prefix);
    return true;
}

static bool render_list(const char **text, const struct render_input *input, struct buf *out)
{
    const struct plan *plan = input->plan;
    const struct added_group *group = plan_find_group(plan, input->host);
    const struct {
        const char *name;
        const struct host_list *list;
        const char *suffix;
        char separator;
    } lists[] = {
        {"@HOSTS@", &plan->hosts, "", ' '},
        {"@NAME_SERVERS@", &plan->hosts, ":9876", ';'},
        {"@ETCD_ENDPOINTS@", &plan->hosts, ":2479", ','},
        {"@REPLICAS@", group ? &group->hosts : &plan->hosts, "", ' '},
        {"@ADDRESSES@", &plan->addresses, "", ' '},
        {"@FOUNDERS@", &plan->founders, "", ' '},
        {"@RETIRED@", &plan->retired, "", ' '},
        {"@SOURCE@", &plan->source, "", ' '},
    };
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
        if (!skip(text, lists[i].name)) continue;
        host_list_join(lists[i].list, lists[i].suffix, lists[i].separator, out);
        return true;
    }
    return false;
}

static bool render_word(const char **text, const struct render_input *input, struct buf *out)
{
    const struct plan *plan = input->plan;
    const struct added_group *group = plan_find_group(plan, input->host);
    const struct {
        const char *name, *value;
    } words[] = {
        {"@HOST@", input->host},
        {"@ADDED_GROUP@", group ? group->name : ""},
        {"@CONSISTENCY@\n", plan->has_default_mode ? "" : "subscriptionConsistency=isolate\n"},
        {"@ID@", plan->tokens[PLAN_ID]},
        {"@ADMIN_PASSWORD@", plan->tokens[PLAN_ADMIN]},
        {"@INNER_PASSWORD@", plan->tokens[PLAN_INNER]},
        {"@ETCD_ROOT_PASSWORD@", plan->tokens[PLAN_ETCD_ROOT]},
        {"@ETCD_PASSWORD@", plan->tokens[PLAN_ETCD_USER]},
    };
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        if (!skip(text, words[i].name)) continue;
        buf_put_text(out, words[i].value);
        return true;
    }
    return false;
}

static void render_all_hosts(const struct plan *plan, struct buf *out)
{
    struct host_list hosts;
    plan_list_hosts(plan, &hosts);
    host_list_join(&hosts, "", ' ', out);
}

static void render_group_names(const struct plan *plan, struct buf *out)
{
    for (size_t i = 0; i < plan->group_count; i++) {
        buf_printf(out, "%s%s", i ? " " : "", plan->groups[i].name);
    }
}

/* A gRPC route needs no setting, because it repeats the address that the client has dialled. */
static void render_address_settings(const struct render_input *input, struct buf *out)
{
    const struct host_list *addresses = &input->plan->addresses;
    if (plan_find_group(input->plan, input->host)) return;
    buf_printf(out, "consoleAllowedHosts=%s%s", input->host, addresses->count ? "," : "");
    host_list_join(addresses, "", ',', out);
    buf_put_u8(out, '\n');
    if (addresses->count) buf_printf(out, "remotingAccessAddr=%s\n", addresses->names[0]);
}

/* One shard needs no line, so the hosts of an earlier release see no change, and do not restart. */
static void render_shard_settings(const struct plan *plan, struct buf *out)
{
    if (plan->shards > 1)
        buf_printf(out, "shards=%d\nshardPortStep=%d\n", plan->shards, PLAN_SHARD_PORT_STEP);
}

static void render_backup_settings(const struct render_input *input, struct buf *out)
{
    if (!backup_is_on(&input->plan->backup)) return;
    buf_put_u8(out, '\n');
    backup_settings_encode(&input->plan->backup, out);
    if (input->has_backup_ca)
        buf_put_text(out, "objectStoreCaFile=/etc/skylark/cluster/backup-ca.crt\n");
    buf_put_text(out, "backupKeyFile=/etc/skylark/cluster/backup.key\n");
}

static void render_name(const char **text, const struct render_input *input, struct buf *out)
{
    if (render_list(text, input, out) || render_word(text, input, out)) return;
    if (skip(text, "@ALL_HOSTS@"))
        render_all_hosts(input->plan, out);
    else if (skip(text, "@ADDED_GROUPS@"))
        render_group_names(input->plan, out);
    else if (skip(text, "@ADDRESS_SETTINGS@\n"))
        render_address_settings(input, out);
    else if (skip(text, "@BACKUP_SETTINGS@\n"))
        render_backup_settings(input, out);
    else if (skip(text, "@SHARD_SETTINGS@\n"))
        render_shard_settings(input->plan, out);
    else if (skip(text, "@REVISION@"))
        buf_put_i64_text(out, input->plan->revision);
    else
        buf_put_u8(out, (uint8_t) * (*text)++);
}

void render_template(const char *text, const struct render_input *input, struct buf *out)
{
    while (*text) {
        if (*text == '@')
            render_name(&text, input, out);
        else
            buf_put_u8(out, (uint8_t)*text++);
    }
}
