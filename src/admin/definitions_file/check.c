/* check.c: what a definitions file must satisfy on any cluster. */
#include "admin/definitions_file/file.h"
#include "admin/definitions_file/wire.h"

#include "admin/group/group.h"
#include "admin/topic/topic.h"
#include "auth/changes.h"
#include "base/map.h"
#include "base/text.h"
#include "codec/body/body_bridges.h"
#include "meta/names.h"

bool decl_name_is_reserved(enum decl_kind kind, struct slice name)
{
    if (kind == DECL_TOPIC) return topic_is_internal(name) || topic_name_is_local(name);
    return group_is_internal(name) || group_name_is_system(name) || group_name_is_local(name) ||
           slice_starts(name, SLICE("skylark-mirror-"));
}

static err_t check_name(enum decl_kind kind, struct slice name)
{
    err_t e = kind == DECL_TOPIC ? topic_name_check(name) : group_name_check(name);
    if (e || !decl_name_is_reserved(kind, name)) return e;
    return err_new(ERR_CONFIG, "the name is reserved for the brokers");
}

/* An attribute with a field of its own, such as `type`, may be given in either way. */
static err_t normalize_attributes(struct decl *decl, struct arena *arena)
{
    struct attributes all = decl_attributes(decl, arena);
    enum attributes_of of = decl->kind == DECL_TOPIC ? ATTRIBUTES_OF_TOPIC : ATTRIBUTES_OF_GROUP;
    for (size_t i = 0; i < all.pairs.count; i++) {
        err_t e = attribute_value_parse(of, all.pairs.items[i], arena, &all.pairs.items[i].value);
        if (e) return e;
    }
    decl_set_attributes(decl, all.pairs.items, all.pairs.count, arena);
    if (decl_attributes(decl, arena).pairs.count < all.pairs.count)
        return err_new(ERR_CONFIG, "an attribute is also given as a field; remove one");
    if (decl->kind == DECL_GROUP && decl_has_word(decl, "consistency", "isolate") &&
        text_contains(*decl_value(decl, "attributes"), "\"lite.bind.topic\""))
        return err_new(ERR_CONFIG, "a group of a lite topic cannot have the mode isolate");
    return decl_check_attributes(NULL, decl, arena);
}

err_t decl_store_user(struct auth *trial, const struct decl *decl, struct arena *arena)
{
    struct user_info user;
    struct acl_info acl = decl_acl(decl, arena);
    decl_write_bean(decl, &user_info_bean, arena, &user);
    user.username = decl->name;
    if (!user.password.n) user.password = SLICE(DECL_KEPT);
    err_t e = auth_put_account(trial, &user, NULL);
    if (!e && acl.policies.count) e = auth_set_acl(trial, acl.subject, &acl);
    return e;
}

static err_t check_user(const struct decl *decl, struct arena *arena)
{
    struct auth *trial = auth_new_in_memory();
    err_t e = decl_store_user(trial, decl, arena);
    err_drop(auth_close(trial), "a table without a file cannot fail");
    return e;
}

static err_t check_quota(const struct decl *decl)
{
    struct quota_entry entry = decl_quota(decl);
    struct quota_subject subject;
    err_t e = quota_key_parse(entry.key, &subject);
    if (!e && subject.type != QUOTA_USER && subject.name.n)
        e = check_name(subject.type == QUOTA_TOPIC ? DECL_TOPIC : DECL_GROUP, subject.name);
    if (e) return e;
    for (enum quota_limit limit = 0; limit < QUOTA_LIMITS; limit++) {
        if (decl->values[limit].p) return quota_entry_check(&entry);
    }
    return err_new(ERR_CONFIG, "it has no limit; add one, or remove the quota");
}

err_t decl_check(struct decl *decl, struct arena *arena)
{
    if (decl->kind >= DECL_MIRROR)
        return bridge_check_name((enum bridge_kind)(decl->kind - DECL_MIRROR), decl->name);
    if (decl->kind == DECL_USER) return check_user(decl, arena);
    if (decl->kind == DECL_QUOTA) return check_quota(decl);
    if (decl->kind == DECL_MODE) {
        err_t e = check_name(DECL_GROUP, decl_text(decl, "group", arena));
        return e ? e : check_name(DECL_TOPIC, decl_text(decl, "topic", arena));
    }
    err_t e = check_name(decl->kind, decl->name);
    return e ? e : normalize_attributes(decl, arena);
}

/* --- declarations against each other --- */

/* `brokers` has those of the earlier items of the same topic. */
static err_t check_item(const struct decl *first, const struct decl *item, struct map *brokers)
{
    const char *path = first->path == item->path ? "" : first->path, *of = *path ? " of " : "";
    if (item != first && (!first->brokers.count || !item->brokers.count))
        return err_new(ERR_CONFIG, "line %d%s%s has it too; remove one", first->line, of, path);
    if (!decl_fields_eq(first, item, false))
        return err_new(ERR_CONFIG, "only its queues and perm may differ from line %d%s%s",
                       first->line, of, path);
    for (size_t i = 0; i < item->brokers.count; i++) {
        struct slice name = item->brokers.items[i];
        if (!name.n || map_put(brokers, name, brokers))
            return err_new(ERR_CONFIG, "a broker's name is empty or given twice");
    }
    return NULL;
}

static err_t check_repeated_names(const struct decl_list *list)
{
    struct map brokers = MAP_EMPTY;
    err_t e = NULL;
    for (size_t i = 0, first = 0; !e && i < list->count; i++) {
        const struct decl *item = &list->items[i];
        if (!slice_eq(item->name, list->items[first].name)) {
            first = i;
            map_done(&brokers);
            brokers = MAP_EMPTY;
        }
        e = decl_file_blame(item, check_item(&list->items[first], item, &brokers));
    }
    map_done(&brokers);
    return e;
}

static err_t check_tokens(const struct decl_file *file)
{
    const struct decl_list *list = &file->set.lists[DECL_WEBHOOK];
    struct map tokens = MAP_EMPTY;
    err_t e = NULL;
    for (size_t i = 0; !e && i < list->count; i++) {
        struct slice token = *decl_value(&list->items[i], "token");
        if (decl_is_kept(token) || !map_put(&tokens, token, &tokens)) continue;
        e = decl_file_blame(&list->items[i],
                            err_new(ERR_CONFIG, "another webhook has the same token"));
    }
    map_done(&tokens);
    return e;
}

err_t decl_file_check(const struct decl_file *file)
{
    err_t e = NULL;
    for (int kind = 0; !e && kind < DECL_KINDS; kind++) {
        e = check_repeated_names(&file->set.lists[kind]);
    }
    return e ? e : check_tokens(file);
}
