/* rollout.h: sends changes of definitions to a cluster, and reports who does not have them.
 *
 * Brokers that share their definitions, through etcd or as shards, get a change once: one of them,
 * the writer, commits it for all. Every other broker is its own writer. A broker that the user
 * named by its address gets the plain request, as from mqadmin. Thread: loop.
 */
#ifndef SKYLARK_ADMIN_ROLLOUT_H
#define SKYLARK_ADMIN_ROLLOUT_H

#include "admin/job.h"
#include "codec/body/body_definitions.h"

struct rollout_choice {
    struct slice topic; /* Only the masters that have this topic; p NULL: all. */
    struct slice keep;  /* The value of KEEP_FIELD; p NULL: none. */
    struct slice key;   /* The setting that is changed, which may belong to each machine. */
    bool with_slaves;
    bool is_local; /* Brokers never share what is changed, so each is its own writer. */
};

struct rollout_names {
    struct slice *items;
    size_t count;
};

/* Chooses as job_brokers() does, and leaves only the writers in j->brokers. Known groups that no
 * change will reach become failures at job_end(). */
void rollout_find(struct job *j, struct rollout_choice choice, job_phase *next);
/* Calls rollout_find() for all masters. */
void rollout_find_writers(struct job *j, job_phase *next);
/* Calls rollout_find() for all masters and slaves. */
void rollout_find_writers_and_slaves(struct job *j, job_phase *next);
/* Returns the sorted names of the groups that get a change, now or when they return. */
struct rollout_names rollout_group_names(struct job *j);
/* Returns the running masters that get the change, directly or through their writer. */
struct members rollout_masters(struct job *j);
/* Returns the groups that get the change when they return. They have only names. */
struct members rollout_down_members(struct job *j);
/* Returns whether this writer commits changes for all that share its definitions. */
bool rollout_is_shared(const struct job *j, const struct admin_broker *writer);

/* As job_ask(), and adds the cluster scope for a writer that shares its definitions. */
void rollout_ask(struct job *j, const struct admin_broker *writer, const struct request *r,
                 const void *tag);
/* As job_wait(), and then waits until the running groups have all that their writers have.
 * j->replies gets a further good reply, without body or tag, for each group that has caught up.
 * A running group that does not is a failure; one that is down joins j->behind.
 * A job with many changes uses job_wait() between them, and this after the last reply. */
void rollout_wait(struct job *j, job_phase *next);
/* Calls rollout_ask() for each of j->brokers, and then rollout_wait(). */
void rollout_ask_all(struct job *j, const struct request *r, job_phase *next);

/* Sends GET_DEFINITIONS_STATUS with a short timeout. It needs no rollout_find(). */
void rollout_ask_report(struct job *j, const struct admin_broker *broker, bool with_members,
                        const void *tag);
/* Decodes a report. If that fails, it returns false, and the reply has the error. */
bool rollout_read_report(struct job *j, struct reply *r, struct definitions_report *out);

#endif
