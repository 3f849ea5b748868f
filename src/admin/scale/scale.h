/* scale.h: what the parts of `group scale` share.
 *
 * The command surveys the group (survey.c), measures its rates (sample.c), looks for consumers that
 * do no work (blockers.c), decides which remedies are possible (plan.c), carries one out (apply.c)
 * and prints the result (command.c). All state is in the job's arena, and j->state points to the
 * struct scale. Thread: loop.
 */
#ifndef SKYLARK_ADMIN_SCALE_SCALE_H
#define SKYLARK_ADMIN_SCALE_SCALE_H

#include "admin/group/group.h"
#include "admin/resize/order.h"
#include "codec/body/body_assignment.h"
#include "codec/body/body_running.h"

enum {
    SCALE_TOPICS_MAX = 64,    /* in one run */
    SCALE_MEMBERS_MAX = 4096, /* of the group */
    SCALE_PROBES_MAX = 4096,  /* requests that ask whether another group is broadcasting */
    SCALE_QUEUES_MAX = 1024,  /* per broker, after a remedy */
    SCALE_OFFSETS_MAX = 65536 /* start offsets that one remedy sets: groups times new queues */
};

#define SCALE_SKIP_ADVICE                                                                          \
    "Broadcasting consumers skip the messages that reach a new queue before they find it. Stop "   \
    "the producers, apply with --allow-skip, and start them a minute later"

/* How a consumer comes by its messages. */
enum scale_client {
    CLIENT_SILENT,         /* it did not report its running info */
    CLIENT_ALWAYS_POPS,    /* a gRPC or simple consumer */
    CLIENT_FOLLOWS_BROKER, /* it pulls or pops as QUERY_ASSIGNMENT says */
    CLIENT_REBALANCES,     /* a Java 5.x push consumer with clientRebalance=true */
    CLIENT_ORDERLY,
    CLIENT_ONLY_PULLS,
    SCALE_CLIENT_KINDS
};

struct scale_member {
    struct slice id;
    struct admin_broker via; /* a broker that it is connected to */
    struct slice class_id;   /* empty if the group has no subscription classes */
    enum scale_client kind;
    bool is_idle; /* it pops, and holds no message */
    struct client_running info;
};

struct scale_sample {
    bool taken;
    int64_t end_offsets; /* summed over the queues */
    int64_t lag;
};

struct scale_broker {
    struct admin_broker address;
    struct group_table groups;
    bool pops_by_default;
    bool refuses_pops;
    struct request_mode_table modes;
};

/* The part of a topic that one broker has. */
struct scale_part {
    const struct scale_broker *broker;
    struct topic_config config;
    bool pop_mode;
    struct scale_sample samples[2];
    int32_t planned_queues; /* by REMEDY_QUEUES; 0 if it changes nothing here */
};

enum scale_mode { SCALE_PULL, SCALE_POP, SCALE_FIFO_POP, SCALE_BROADCAST };
enum scale_remedy { REMEDY_NONE, REMEDY_QUEUES, REMEDY_POP, SCALE_REMEDIES };

struct scale_option {
    bool possible;
    bool changes;        /* it is possible, and is not in effect yet */
    struct slice detail; /* what it does, or why it does not help */
};

struct scale_topic {
    struct slice name;
    BEAN_LIST(struct scale_part) parts;
    int32_t static_queues; /* 0 unless it is a static topic */

    /* If not NULL, all parts have this layout, so the brokers keep the order with more queues. */
    struct topic_layout *layout;
    struct order_risks risks;

    bool has_http_consumers; /* known only while the group has no members */
    bool has_other_groups;
    bool has_fifo_group;
    struct slice skip_risk; /* why another group may skip messages in new queues; or empty */
    struct slice blocker;   /* sentences about a consumer that holds the lag; or empty */
    struct slice throttle;  /* how a limit of the broker holds the group back; or empty */

    /* The rest is set by scale_plan(). */
    enum scale_mode mode;
    bool ordered;        /* for this group */
    bool may_be_ordered; /* for any group, so that more queues could reorder its messages */
    int64_t queues;
    int64_t consumers;
    int64_t idle;    /* consumers without a queue or, if they pop, without a message */
    int64_t classes; /* with consumers of this topic; at least 1 */
    int64_t wanted;  /* consumers to plan for, in the largest class */
    int64_t lag;
    bool measured;
    double produce_rate, consume_rate; /* queue entries per second */
    struct scale_option options[SCALE_REMEDIES];
    enum scale_remedy recommended;
    struct slice advice;

    enum scale_remedy chosen; /* by --apply */
};

struct scale {
    struct slice group;
    struct slice only_topic;   /* empty: all topics of the group */
    int32_t planned_consumers; /* 0: the connected ones */
    int32_t sample_seconds;    /* 0: rates are not measured */
    int64_t pause_ms;          /* of stock producers, when a layout changes */

    bool fifo_group;
    bool broadcasting;
    BEAN_LIST(struct scale_broker) brokers; /* the masters that answered */
    BEAN_LIST(struct scale_member) members;
    BEAN_LIST(struct scale_topic) topics;
    int64_t sampled_ms[2];
    size_t probes; /* sent so far */

    BEAN_LIST(struct slice) warnings;
    BEAN_LIST(struct slice) applied;

    job_phase *next; /* of the step that is running */
    size_t step;     /* the sample being taken, or the topic being changed */
};

/* Appends a zeroed element to a list of the job; NULL if the arena is full. */
#define SCALE_ADD(j, list)                                                                         \
    arena_list_add(job_arena(j), (void **)&(list).items, &(list).count, sizeof *(list).items)

/* Returns the configuration of any group on that broker; NULL if it has no such group. */
const struct group_config *scale_find_group(const struct scale_broker *b, struct slice name);

/* Finds the group's brokers, members and topics, then runs `next`, or fails the job. */
void scale_survey(struct job *j, job_phase *next);
/* Reads the offsets, twice unless sample_seconds is 0, then runs `next`. */
void scale_sample(struct job *j, job_phase *next);
/* Removes the silent and excluded members that j->replies to GET_GROUP_QUEUES name, and warns. */
void scale_drop_absent_members(struct job *j);
/* Asks the brokers for what holds the lag, sets `blocker` and `throttle`, then runs `next`. */
void scale_find_blockers(struct job *j, job_phase *next);
/* Fills in the rest of each topic, and the warnings. Sends no request. */
void scale_plan(struct job *j);
/* Carries out the chosen remedy of each topic, then runs `next`. It stops at the first step that a
 * broker fails, and sets j->bad. */
void scale_apply(struct job *j, job_phase *next);

#endif
