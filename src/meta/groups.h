/* groups.h - the consumer groups that a broker knows, and what they may not read.
 * Files    <folder>/subscriptionGroup.json in the original's format, written by a worker after each change
 * Facts    docs/internals/protocol/semantics.md 1.4, remoting.md 4.1 (200, 207, 225, 353), store.md 8
 * Threads  loop, but groups_open and groups_close, which block
 * Owns     a struct group is valid until it is changed or deleted, so within the turn at least */
#ifndef SKYLARK_META_GROUPS_H
#define SKYLARK_META_GROUPS_H

#include "codec/body/body_group_config.h"
#include "codec/broker_limits.h"
#include "meta/flat_rows.h"
#include "os/saver.h"

struct groups;


struct group {
    struct group_config config;
    bool system;            /* known at start: see semantics.md 1.4 */
    struct arena memory;    /* of config's texts */
    struct flat_row row;
};

struct groups_options {
    const char *folder;         /* of subscriptionGroup.json */
    bool auto_create;           /* autoCreateSubscriptionGroup */
    bool create_system;         /* enableCreateSysGroup */
    size_t max_count;           /* 0: BROKER_GROUPS_MAX */
    bool lmq;                   /* enableLmq: groups named %LMQ%… are there without being made, and never written */
    /* Runs when groups_find_or_create(), groups_set() or groups_disable() has changed a group. May be NULL. */
    void (*changed)(void *ctx, const struct group *group);
    /* Runs whenever a group gets a configuration after the start. `before` is zeroed for a new group. May be NULL. */
    void (*replaced)(void *ctx, const struct group_config *before, const struct group_config *now);
    void *changed_ctx;
};

/* Errors: IO, BODY. */
err_t groups_open(const struct groups_options *options, struct fs *fs, struct tasks *tasks, struct groups **out) MUST_CHECK;
err_t groups_close(struct groups *g) MUST_CHECK;

/* NULL when there is none. A light group (%LMQ%…) is valid until some others were found. */
const struct group *groups_find(const struct groups *g, struct slice name);
/* The group; made with defaults when it is not there and may be. NULL: not there, and cannot be made (off, or a bad name). */
const struct group *groups_find_or_create(struct groups *g, struct slice name);

/* An administrator's request; for a light group nothing happens. `wanted->attributes` holds edits (keys with + or -, see attributes.h).
 * Errors: INVALID (name, number of retry queues), REFUSED (attributes). */
err_t groups_set(struct groups *g, const struct group_config *wanted) MUST_CHECK;
/* Makes the checks of groups_set() against `now` (NULL: the group is new), and turns the edits in
 * `config->attributes` into values. Changes no group. Texts borrow, the list lies in the arena. */
err_t groups_validate(const struct groups *g, const struct group_config *now, struct arena *arena,
                      struct group_config *config) MUST_CHECK;
/* Adds or replaces a group without checks. Nothing happens if it is already equal. */
void groups_put(struct groups *g, const struct group_config *config);
/* The group may not consume any more, until an administrator allows it again. */
void groups_disable(struct groups *g, struct slice name);
/* Makes the prohibitions those of a slave's master. */
void groups_replace_forbidden(struct groups *g, const struct group_table *table);
/* False when there was none. */
bool groups_delete(struct groups *g, struct slice name);

/* Whether the group may not read the topic (353). */
bool groups_is_read_forbidden(const struct groups *g, struct slice group, struct slice topic);
void groups_set_read_forbidden(struct groups *g, struct slice group, struct slice topic, bool forbidden);
/* Walks the topics that the group may not read. *at starts as 0. */
bool groups_next_forbidden(const struct groups *g, struct slice group, size_t *at, struct slice *out_topic);

/* Key that may change while running. */
void groups_set_auto_create(struct groups *g, bool on);
void groups_set_create_system(struct groups *g, bool on);

size_t groups_count(const struct groups *g);
const struct group *groups_next(const struct groups *g, size_t *at);
/* A walk may go on in a later turn as long as this number stays the same. */
size_t groups_moves(const struct groups *g);
struct data_version groups_version(const struct groups *g);
/* Puts at most `count` groups, from the index `first` on, into an empty snapshot (groups_snapshot.h).
 * It has the prohibitions only if `first` is 0. */
void groups_snapshot(struct groups *g, size_t first, size_t count, struct snapshot *out);
void groups_when_saved(struct groups *g, struct saver_waiter *w);
/* Returns the saver of the file, for saver_attach(). */
struct saver *groups_saver(struct groups *g);

#endif
