/* plan.h: the changes that make a cluster match a definitions file. Thread: loop. */
#ifndef SKYLARK_ADMIN_DEFINITIONS_FILE_PLAN_H
#define SKYLARK_ADMIN_DEFINITIONS_FILE_PLAN_H

#include "admin/definitions_file/file.h"
#include "admin/definitions_file/inventory.h"

/* What happens to one definition on one broker. */
struct file_change {
    const struct holder *holder;
    const struct decl *before; /* NULL: it is created. */
    const struct decl *after;  /* NULL: it is deleted. */
    const char *why_skipped;   /* NULL if the change is made. */
};

/* The changes of one definition. */
struct file_item {
    enum decl_kind kind;
    struct slice name;
    struct decl_list wanted;     /* Empty if the file lacks it. */
    const struct decl *existing; /* Its copy on some broker, or NULL. */
    bool is_ordered;             /* See file_topic_is_ordered(). */
    BEAN_LIST(struct file_change) changes;
    BEAN_LIST(struct file_change) left_out; /* The differences that remain after the changes. */
};

/* The entry of an `order` topic that some name servers lack. */
struct order_repair {
    struct slice topic, value;
    struct decl_names name_servers;
    const char *why_skipped; /* NULL if it is written. */
};

struct file_counts {
    size_t created, updated, deleted;
};

/* The state of the jobs `cluster export`, `diff` and `apply`. */
struct file_plan {
    struct arena *arena;
    struct inventory inventory;
    struct decl_file file;
    struct slice caller; /* The user who signs the requests. */
    struct slice source; /* The value of --changes-of. */
    struct history history;
    int save_attempts;
    bool is_dry_run, prunes, resizes, assumes_applied;
    bool has_unread_brokers;
    size_t early_failures; /* The job's, before anything was sent. */
    bool is_sent;          /* The brokers have accepted all changes. */
    bool is_applied;       /* The plan is made again, to check the result. */
    BEAN_LIST(struct file_item) items;
    BEAN_LIST(struct order_repair) order_repairs;
    struct file_counts counts;
    unsigned surveyed_kinds;
    job_phase *next;
    struct file_requests *requests;
};

/* survey.c: reads these kinds from the brokers of one cluster into the inventory. A broker that
 * fails becomes a failure of the job, unless it will get the changes through etcd. */
void file_survey(struct job *j, unsigned kinds, job_phase *next);
/* export.c: the first phase of `cluster export`. */
void file_export(struct job *j);

/* plan.c: fills plan->items from the file and the inventory. Errors: CONFIG. */
err_t file_plan_make(struct file_plan *plan) MUST_CHECK;
/* Returns the file's declaration for this broker, or NULL. */
const struct decl *file_wanted_on(struct decl_list wanted, const struct holder *h);
/* Returns the copy of `wanted` on a broker that has this writer, or NULL. */
const struct decl *file_find_shared(const struct file_plan *plan, const struct holder *writer,
                                    const struct decl *wanted);
bool file_has_effect(const struct file_change *c);
/* Returns whether a change of the item is for all brokers that share their definitions with `h`. */
bool file_is_scoped(const struct file_item *item, const struct holder *h);

/* keep.c: removes from a creation or update what must stay, and adds that to item->left_out. */
void file_keep_values(const struct file_plan *plan, struct file_item *item,
                      struct file_change *change);

/* retention.c: returns whether this change of an attribute or a setting can expire a message
 * earlier. A value that is not set has p NULL. */
bool file_keeps_less(const struct file_plan *plan, struct slice key, struct slice before,
                     struct slice after);
bool file_setting_keeps_less(const struct file_plan *plan, const struct file_change *c);
/* Appends the time in force before and after a creation or update that sets or removes one. */
void file_put_retention(const struct file_plan *plan, const struct file_change *c, struct buf *out);

/* records.c: gives each writer its history. Without plan->source, both only call `next`. */
void file_read_history(struct job *j, job_phase *next);
/* Records the file if plan->is_sent, and otherwise what an interrupted apply needs to continue. */
void file_save_history(struct job *j, job_phase *next);

/* losses.c: counts what the plan takes away. */
void file_count_losses(struct job *j, job_phase *next);

/* order.c: fills plan->order_repairs, after file_plan_make(). */
void file_plan_order(struct job *j, job_phase *next);
/* Returns whether the topic, which may be NULL, has the `order` flag. */
bool file_has_order(const struct decl *topic);
/* Returns whether the item's changes include a new order entry. */
bool file_item_writes_order(const struct file_plan *plan, const struct file_item *item);

/* guards.c: refuses a declaration that does not fit the cluster. */
err_t file_check_wanted(const struct file_plan *plan, const struct decl *wanted) MUST_CHECK;
/* Refuses a creation or an update that the broker would refuse, or that would do harm. */
err_t file_check_change(const struct file_plan *plan, const struct file_item *item,
                        const struct file_change *change) MUST_CHECK;
/* Returns why a change is left out, or NULL. */
const char *file_why_skipped(const struct file_plan *plan, const struct file_item *item,
                             const struct file_change *change);
/* Returns whether the caller or the servers may depend on this user. */
bool file_protects_user(const struct file_plan *plan, const struct decl *user);
/* Returns whether the topic exists, and its keys must stay in their queues. */
bool file_topic_is_ordered(const struct file_plan *plan, struct slice name);
/* Returns whether the broker will have the topic and the group of a consume mode. */
bool file_mode_applies(const struct file_plan *plan, const struct decl *mode,
                       const struct holder *h);

/* report.c: adds the table `changes`, and counts its rows. */
struct file_counts file_plan_report(const struct file_plan *plan, struct outcome *out);

/* send.c: lets the brokers check the mirrors, rules and webhooks. A refusal fails the job. */
void file_try_bridges(struct job *j, job_phase *next);
/* Makes the changes, until one fails, and waits until the running brokers have them. */
void file_send_changes(struct job *j, job_phase *next);

#endif
