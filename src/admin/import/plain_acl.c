/* Turns the accounts of ACL 1.0 into users and entries that allow the same sends and receives.
 * In ACL 1.0 the item for exactly a name decides all actions on it, and else the default does. */
#include "admin/import/account_set.h"
#include "admin/yaml_tree.h"
#include "base/map.h"
#include "base/units.h"

#include <strings.h>

enum { PERM_DENY = 0, PERM_PUB = 1, PERM_SUB = 2 };
enum { SECRET_MAX_BYTES = 1024, SHOWN_MAX_BYTES = 80 };
enum resource_kind { KIND_GROUP, KIND_TOPIC, KINDS };

static const struct {
    const char *type, *default_key, *list_key;
} kinds[KINDS] = {
    [KIND_GROUP] = {"Group", "defaultGroupPerm", "groupPerms"},
    [KIND_TOPIC] = {"Topic", "defaultTopicPerm", "topicPerms"},
};

struct reading {
    struct account_set *set;
    const char *path;
    struct imported_account account; /* The one being read. */
    int defaults[KINDS];
    struct map listed; /* The resources that it has an item for. */
};

static struct slice place_of(struct reading *r, const struct yaml_tree *node)
{
    return account_set_format(r->set, "%s:%d", r->path, node->line);
}

static struct slice shown(struct slice text)
{
    return slice_of(text.p, text.n < SHOWN_MAX_BYTES ? text.n : SHOWN_MAX_BYTES);
}

static void note(struct reading *r, const struct yaml_tree *node, struct slice text)
{
    account_set_note(r->set, place_of(r, node), r->account.user.username, text);
}

static err_t refuse(const struct reading *r, const struct yaml_tree *node, const char *key,
                    const char *why)
{
    return err_new(ERR_CONFIG, "%s:%d: %s %s", r->path, node->line, key, why);
}

/* *out is NULL if the key is absent. */
static err_t get_text(const struct reading *r, const struct yaml_tree *map, const char *key,
                      const struct yaml_tree **out)
{
    *out = yaml_tree_get(map, key);
    if (!*out || (*out)->kind == YAML_KIND_TEXT) return NULL;
    return refuse(r, *out, key, "must be a single value; put it in quotes");
}

/* *out is an empty list if the key is absent. */
static err_t get_list(const struct reading *r, const struct yaml_tree *map, const char *key,
                      const struct yaml_tree **out)
{
    static const struct yaml_tree empty = {.kind = YAML_KIND_LIST};
    const struct yaml_tree *list = yaml_tree_get(map, key);
    *out = list ? list : &empty;
    if ((*out)->kind == YAML_KIND_LIST) return NULL;
    return refuse(r, *out, key, "must be a list, with \"- \" before each item");
}

/* --- permissions --- */

static err_t parse_permission(const struct reading *r, const struct yaml_tree *node,
                              struct slice word, int *out)
{
    static const struct {
        const char *word;
        int bits;
    } words[] = {{"DENY", PERM_DENY},
                 {"PUB", PERM_PUB},
                 {"SUB", PERM_SUB},
                 {"PUB|SUB", PERM_PUB | PERM_SUB},
                 {"SUB|PUB", PERM_PUB | PERM_SUB}};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        if (!slice_eq(slice_trim(word), slice_text(words[i].word))) continue;
        *out = words[i].bits;
        return NULL;
    }
    return err_new(ERR_CONFIG,
                   "%s:%d: \"%.*s\" is not a permission, and ACL 1.0 treated it as DENY; write "
                   "PUB, SUB, PUB|SUB or DENY",
                   r->path, node->line, SLICE_ARG(shown(slice_trim(word))));
}

/* No bits stand for all actions. */
static void add_entry(struct reading *r, struct slice policy_type, struct slice resource,
                      bool allows, int bits)
{
    static struct slice names[] = {
        {(const uint8_t *)"All", 3}, {(const uint8_t *)"Pub", 3}, {(const uint8_t *)"Sub", 3}};
    bool is_both = bits == (PERM_PUB | PERM_SUB);
    struct acl_entry_info entry = {
        .actions = {&names[is_both ? PERM_PUB : bits], is_both ? 2 : 1},
        .decision = allows ? SLICE("Allow") : SLICE("Deny"),
        .resource = resource,
    };
    account_set_add_entry(r->set, &r->account.acl, policy_type, &entry);
}

static void add_item(struct reading *r, const struct yaml_tree *item, enum resource_kind kind,
                     struct slice name, int bits)
{
    struct slice resource =
        account_set_format(r->set, "%s:%.*s", kinds[kind].type, SLICE_ARG(name));
    if (name.p[name.n - 1] == '*') {
        note(r, item,
             account_set_format(r->set,
                                "skipped %.*s: ACL 1.0 has no wildcards, so it matched "
                                "nothing; 'acl update' can add it as a prefix",
                                SLICE_ARG(resource)));
        return;
    }
    if (map_put(&r->listed, resource, r)) {
        note(r, item,
             account_set_format(r->set, "skipped %.*s: another item replaces it, as in ACL 1.0",
                                SLICE_ARG(resource)));
        return;
    }
    add_entry(r, SLICE("Custom"), resource, bits != PERM_DENY, bits);
    /* The default must not supply the action that the item leaves out. In the Custom policy this
     * Deny would also win where either action is enough, as for a route. */
    int left_out = bits == PERM_DENY ? 0 : r->defaults[kind] & ~bits;
    if (left_out) add_entry(r, SLICE("Default"), resource, false, left_out);
}

static err_t read_item(struct reading *r, const struct yaml_tree *item, enum resource_kind kind)
{
    const struct slice retry = SLICE("%RETRY%");
    const char *key = kinds[kind].list_key;
    const uint8_t *equals = item->text.n ? memchr(item->text.p, '=', item->text.n) : NULL;
    size_t before = equals ? (size_t)(equals - item->text.p) : 0;
    struct slice name = before ? slice_trim(slice_of(item->text.p, before)) : SLICE("");
    int bits = PERM_DENY;
    if (!name.n) return refuse(r, item, key, "needs items of the form NAME=PERMISSION");
    if (name.n > IMPORT_MAX_NAME_BYTES || memchr(name.p, 0, name.n))
        return refuse(r, item, key, "has a name with more than 255 bytes, or with a NUL");
    err_t e = parse_permission(r, item, slice_skip(item->text, before + 1), &bits);
    if (e) return e;
    if (kind == KIND_TOPIC && name.n > retry.n && slice_starts(name, retry))
        add_item(r, item, KIND_GROUP, slice_skip(name, retry.n), bits);
    else
        add_item(r, item, kind, name, bits);
    return NULL;
}

/* An absent default is DENY. It gets an entry, or a group's entry would open its %DLQ% topic. */
static err_t read_default(struct reading *r, const struct yaml_tree *map, enum resource_kind kind)
{
    const struct yaml_tree *node;
    int *bits = &r->defaults[kind];
    *bits = PERM_DENY;
    err_t e = get_text(r, map, kinds[kind].default_key, &node);
    if (!e && node && slice_trim(node->text).n) e = parse_permission(r, node, node->text, bits);
    if (e || (!node && slice_eq(r->account.user.user_type, SLICE("Super")))) return e;
    add_entry(r, SLICE("Default"), account_set_format(r->set, "%s:*", kinds[kind].type),
              *bits != PERM_DENY, *bits);
    return NULL;
}

/* ACL 1.0 reads groups and then topics, and the last item for a name counts. Read backwards, the
 * first one does. */
static err_t read_permissions(struct reading *r, const struct yaml_tree *map)
{
    err_t e = read_default(r, map, KIND_TOPIC);
    if (!e) e = read_default(r, map, KIND_GROUP);
    for (int kind = KIND_TOPIC; !e && kind >= KIND_GROUP; kind--) {
        const struct yaml_tree *list;
        e = get_list(r, map, kinds[kind].list_key, &list);
        for (size_t i = list->count; !e && !r->set->is_full && i-- > 0;) {
            if (list->items[i]->kind != YAML_KIND_NULL) e = read_item(r, list->items[i], kind);
        }
    }
    map_done(&r->listed);
    r->listed = MAP_EMPTY;
    return e;
}

/* --- accounts --- */

static err_t read_key(struct reading *r, const struct yaml_tree *map, const char *key,
                      size_t max_bytes, struct slice *out)
{
    const struct yaml_tree *node;
    err_t e = get_text(r, map, key, &node);
    if (e) return e;
    if (!node || !slice_trim(node->text).n) return refuse(r, map, key, "is missing or empty");
    if (node->text.n > max_bytes || memchr(node->text.p, 0, node->text.n))
        return err_new(ERR_CONFIG, "%s:%d: %s has more than %zu bytes, or a NUL", r->path,
                       node->line, key, max_bytes);
    *out = account_set_copy(r->set, node->text);
    if (yaml_tree_is_ambiguous(node))
        note(r, node,
             account_set_format(r->set,
                                "%s is imported as written, but RocketMQ 4 read it as a "
                                "number or a boolean; check what the clients use",
                                key));
    return NULL;
}

static err_t read_type(struct reading *r, const struct yaml_tree *map)
{
    const struct yaml_tree *node;
    r->account.user.user_type = SLICE("Normal");
    err_t e = get_text(r, map, "admin", &node);
    if (e || !node) return e;
    bool is_admin;
    if (!boolean_parse(node->text, &is_admin))
        return refuse(r, node, "admin", "must be true or false");
    if (is_admin) r->account.user.user_type = SLICE("Super");
    return NULL;
}

/* These addresses needed no signature. As sourceIps they would restrict instead of exempt. */
static void note_exemption(struct reading *r, const struct yaml_tree *node, const char *key)
{
    if (!slice_trim(node->text).n) return;
    note(r, node,
         account_set_format(r->set,
                            "skipped %s %.*s: no address is exempt from checks, so these "
                            "clients now need a valid signature and ACL entries",
                            key, SLICE_ARG(shown(node->text))));
}

static err_t read_account(struct reading *r, const struct yaml_tree *map)
{
    static const char *const keys[] = {
        "accessKey",        "secretKey",        "whiteRemoteAddress", "admin", "topicPerms",
        "defaultTopicPerm", "defaultGroupPerm", "groupPerms",         NULL};
    struct user_info *user = &r->account.user;
    const struct yaml_tree *addresses = NULL;
    if (map->kind != YAML_KIND_MAP)
        return refuse(r, map, "an account", "must have keys such as \"accessKey: NAME\"");
    r->account = (struct imported_account){.place = place_of(r, map)};
    user->user_status = SLICE("enable");
    err_t e = yaml_tree_check_keys(map, r->path, keys);
    if (!e) e = read_key(r, map, "accessKey", IMPORT_MAX_NAME_BYTES, &user->username);
    if (!e) e = read_key(r, map, "secretKey", SECRET_MAX_BYTES, &user->password);
    if (!e) e = read_type(r, map);
    if (!e) e = get_text(r, map, "whiteRemoteAddress", &addresses);
    if (!e && addresses) note_exemption(r, addresses, "whiteRemoteAddress");
    if (!e) e = read_permissions(r, map);
    if (!e) account_set_add(r->set, &r->account);
    return e;
}

static err_t read_root(struct reading *r, const struct yaml_tree *root)
{
    static const char *const keys[] = {"globalWhiteRemoteAddresses", "accounts", "dataVersion",
                                       NULL};
    const struct yaml_tree *addresses = NULL, *accounts = NULL;
    if (root->kind != YAML_KIND_MAP)
        return refuse(r, root, "the file", "must have the key \"accounts:\", as plain_acl.yml has");
    err_t e = yaml_tree_check_keys(root, r->path, keys);
    if (!e) e = get_list(r, root, keys[0], &addresses);
    if (!e) e = get_list(r, root, keys[1], &accounts);
    for (size_t i = 0; !e && i < addresses->count; i++) {
        const struct yaml_tree *item = addresses->items[i];
        if (item->kind == YAML_KIND_TEXT)
            note_exemption(r, item, keys[0]);
        else if (item->kind != YAML_KIND_NULL)
            e = refuse(r, item, keys[0], "must list addresses; put them in quotes");
    }
    for (size_t i = 0; !e && !r->set->is_full && i < accounts->count; i++) {
        if (accounts->items[i]->kind != YAML_KIND_NULL) e = read_account(r, accounts->items[i]);
    }
    return e;
}

err_t plain_acl_read(struct account_set *set, const char *path, struct slice text)
{
    struct reading r = {.set = set, .path = path, .listed = MAP_EMPTY};
    struct arena arena = ARENA_EMPTY;
    const struct yaml_tree *root = NULL;
    err_t e = yaml_tree_parse(text, path, &arena, &root);
    if (!e && root->kind != YAML_KIND_NULL) e = read_root(&r, root);
    arena_done(&arena);
    return e;
}
