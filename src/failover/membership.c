/* Gives a store its identity, and makes it a member of its group. */
#include "failover/node.h"

#include "base/log.h"
#include "codec/bytes/crc.h"
#include "os/saved_table.h"
#include "broker/cluster_addresses.h"
#include "store/replica.h"

#include <inttypes.h>
#include <stdio.h>

/* A running replica reads its record once a second. */
enum { PROBE_MS = 3000, CORRECTION_MS = 500 };

/* --- the identity --- */

static err_t save_identity(struct failover *node, struct identity identity)
{
    err_t e = identity_save(node->options.fs, node->cfg->store.root, &identity);
    if (!e) node->identity = identity;
    return e;
}

static err_t draw_token(struct failover *node, struct identity identity)
{
    node_random_token(node, identity.token);
    node->id = -1;
    return save_identity(node, identity);
}

/* Epochs without an identity are those of another group, or of a Java controller. */
static err_t create_identity(struct failover *node, bool is_empty)
{
    epochs_done(&node->epochs);
    err_t e = epochs_save(node->options.fs, node->epochs_path, &node->epochs);
    if (!e && is_empty) e = definitions_mark_new_store(node->cfg, node->options.fs);
    return e ? e : draw_token(node, (struct identity){"", ""});
}

err_t membership_load(struct failover *node)
{
    const struct identity *identity = &node->identity;
    err_t e = identity_load(node->options.fs, node->cfg->store.root, &node->identity);
    if (!e) e = restored_store_load(node);
    if (!e && store_is_copy(node->store))
        e = cluster_addresses_check(node->cfg, node->store, (struct store_cluster){0});
    if (e) return e;
    if (!*identity->token && !*identity->group_id)
        return create_identity(node, !store_log_max(node->store));
    e = epochs_load(node->options.fs, node->epochs_path, &node->epochs);
    return e || *identity->token ? e : draw_token(node, *identity);
}

/* The file may hold users or keys that exist nowhere else. */
static err_t set_table_aside(struct failover *node, enum table_id id)
{
    char directory[TABLE_PATH_BYTES], path[TABLE_PATH_BYTES], aside[TABLE_PATH_BYTES + 16];
    snprintf(directory, sizeof directory, "%s/config", node->cfg->store.root);
    snprintf(aside, sizeof aside, "%s.dissolved", saved_table_path(id, directory, path));
    err_t e = fs_rename(node->options.fs, path, aside);
    if (e && err_code(e) != ERR_NOT_FOUND) return e;
    err_free(e);
    return saved_table_discard(id, directory, node->options.fs);
}

/* The identity goes last, so that a start after a crash repeats all steps. */
err_t membership_forget(struct failover *node)
{
    err_t e = NULL;
    for (enum table_id id = 0; !e && id < TABLE_COUNT; id++) {
        if (saved_tables[id].file) e = set_table_aside(node, id);
    }
    if (!e) e = create_identity(node, true);
    if (e) return e;
    record_view_forget(node);
    node->detector = (struct detector){0};
    node->is_starting_over = false;
    return NULL;
}

/* --- the member --- */

static const char *own_zone(const struct failover *node)
{
    return node->cfg->broker.zone ?: "";
}

struct group_member *membership_enter(struct failover *node, struct group_record *draft)
{
    struct group_member *self = group_member_by_token(draft, node->identity.token);
    if (!self) {
        self = group_add_member(draft, node->identity.token);
        if (!self) return NULL;
        self->is_restored = *node->identity.group_id;
    }
    self->probe += self->probe % 2;
    snprintf(self->address, sizeof self->address, "%s", node->address);
    snprintf(self->ha_address, sizeof self->ha_address, "%s", node->ha_address);
    snprintf(self->zone, sizeof self->zone, "%s", own_zone(node));
    self->lacks = node->lacks;
    self->declines = node_declines(node);
    return self;
}

static void join_group(struct failover *node)
{
    struct group_record draft = node->view.record;
    if (membership_enter(node, &draft)) {
        record_view_swap(node, &draft);
        return;
    }
    node_failed(node, err_new(ERR_REFUSED,
                              "the group has %d members, which is the limit; take one out with "
                              "'skylark admin replica remove'",
                              GROUP_MEMBERS_MAX));
}

static bool save_group_id(struct failover *node)
{
    struct identity joined = node->identity;
    memcpy(joined.group_id, node->view.record.group_id, sizeof joined.group_id);
    err_t e = save_identity(node, joined);
    bool is_saved = !e;
    if (e) node_failed(node, e);
    return is_saved;
}

/* A record that is founded again, as in another etcd, has the same group id but a new secret. */
static uint64_t record_id(const struct failover *node)
{
    return node->view.has_record ? UINT64_C(1) + crc_of(slice_text(node->view.record.secret)) : 0;
}

static bool refuses_cluster(struct failover *node, bool is_member)
{
    struct store_cluster cluster = {.record_id = record_id(node), .is_member = is_member};
    err_t e = cluster_addresses_check(node->cfg, node->store, cluster);
    bool refuses = e;
    if (e) node_failed(node, e);
    return refuses;
}

static bool join_with_store(struct failover *node)
{
    bool is_first = node->id < 0;
    if (is_first && refuses_cluster(node, true)) return false;
    err_t e = store_join_group(node->store, record_id(node));
    if (!e && is_first) e = cluster_addresses_enter(node->cfg, node->store);
    bool has_joined = !e;
    if (e) node_failed(node, e);
    return has_joined;
}

static bool is_here(const struct failover *node, const struct group_member *member)
{
    return member && !strcmp(member->address, node->address) &&
           !strcmp(member->ha_address, node->ha_address);
}

static bool may_swap(const struct failover *node)
{
    return record_view_is_idle(node) && !node->view.stale;
}

static void advance_probe(struct failover *node)
{
    struct group_record draft = node->view.record;
    group_member_by_token(&draft, node->identity.token)->probe++;
    record_view_swap(node, &draft);
}

void membership_answer_probe(struct failover *node)
{
    const struct group_member *self = node_self(node);
    if (is_here(node, self) && self->probe % 2 && may_swap(node)) advance_probe(node);
}

void membership_correct_entry(struct failover *node)
{
    const struct group_member *self = node_self(node);
    if (!is_here(node, self)) return;
    bool has_lacks = self->lacks.tier == node->lacks.tier && self->lacks.space == node->lacks.space;
    if (has_lacks && self->declines == node_declines(node) && !strcmp(self->zone, own_zone(node)))
        return;
    if (may_swap(node) && node_now(node) - node->view.answered_ms >= CORRECTION_MS)
        join_group(node);
}

/* The store has moved, or is a copy of one that still runs (F14). */
static void move_or_split(struct failover *node, const struct group_member *self)
{
    struct probe *probe = &node->probe;
    if (probe->number && self->probe > probe->number) {
        log_warn("failover.duplicate_id id=%" PRId64 " other=%s text=\"another replica runs on a "
                 "copy of the same store; this one joins as a new member\"",
                 self->id, self->address);
        err_t e = draw_token(node, node->identity);
        if (e) node_failed(node, e);
    } else if (self->probe % 2 == 0) {
        advance_probe(node);
    } else if (self->probe != probe->number) {
        *probe = (struct probe){self->probe, node_now(node) + PROBE_MS};
    } else if (node_now(node) >= probe->deadline_ms) {
        join_group(node);
    }
}

bool membership_step(struct failover *node)
{
    if (node_now(node) < node->retry_ms || founding_is_replaced(node)) return false;
    if (!copy_check_step(node)) return false;
    const struct group_member *self = node_self(node);
    if (!is_here(node, self)) {
        follower_disconnect(node);
        if (!record_view_is_idle(node) || refuses_cluster(node, false)) return false;
        if (!may_swap(node) || node->stop.stage) return false;
        if (self && strcmp(self->address, node->address) != 0)
            move_or_split(node, self);
        else if (node->view.has_record)
            join_group(node);
        else
            founding_begin(node);
        return false;
    }
    node->probe.number = 0;
    if (!*node->identity.group_id && !save_group_id(node)) return false;
    if (!join_with_store(node)) return false;
    if (node->id != self->id) {
        log_info("failover.member id=%" PRId64 " key=\"%s\"", self->id, node->view.key);
    }
    node->id = self->id;
    return true;
}
