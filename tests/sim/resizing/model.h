/* model.h: one seeded run of a cluster that grows and shrinks (README.md).
 *
 * Call everything from outside of a turn. Each *_step() runs every STEP_MS.
 */
#ifndef SKYLARK_TESTS_SIM_RESIZING_MODEL_H
#define SKYLARK_TESTS_SIM_RESIZING_MODEL_H

#include "client/client.h"
#include "sim/replica_group.h"
#include "sim/resizing/history.h"

enum {
    GROUPS = 3,
    STEP_MS = 50,
    PATIENCE_MS = 180000,
    ROUTE_POLL_MS = 1000, /* of the stock producer */
    KEYS_PER_PRODUCER = 6,
    DISTANT_LEVEL = 14,
    DISTANT_MS = 600000, /* the delay of that level */
};

#define CLIENT_IP "10.0.1.1"
/* As the manual asks: more than the stock producer's poll interval plus its send timeout. */
#define ROUTE_POLL_OPTION " --route-poll 5"

enum bug {
    BUG_NONE,
    BUG_BARRIER_IS_LOCAL,
    BUG_OLD_LAYOUT_ACCEPTED,
    BUG_DRAIN_IGNORES_LAG,
    BUG_BROADCASTERS_HIDDEN,
    BUG_COUNT
};

struct model {
    struct sim *sim;
    struct ledger *ledger;
    struct replica_group *groups[GROUPS];
    struct history history;
    struct loop *tool_loop;
    struct sim_process *tool_process, *client_process;

    struct producers *producers;
    struct stock_producer *stock_producer;
    struct consumers *consumers;
    struct stock_broadcaster *broadcaster; /* NULL in a run with faults. */
    struct devices *devices;

    bool has_faults;
    bool is_sending;
    bool is_ending;        /* Consumers stay online, and accept every message. */
    int64_t busy_until_ms; /* Producers send faster until then. */
    int faults_left;       /* in this phase */
    int commits_seen;
    int faults, cancels, stock_sends, publishes;
};

static inline int model_draw(struct model *m, int limit)
{
    return (int)random_below(sim_random(m->sim), (uint32_t)limit);
}

/* model.c */
/* Runs the cluster and its clients for this time, or until a violation. */
void model_run_for(struct model *m, int64_t ms);
/* Returns whether a producer sends in this step. */
bool model_wants_send(struct model *m);

/* commands.c: `skylark admin`, with words that are separated by single spaces. */
struct command *command_start(struct model *m, const char *line);
/* Waits for the end of the command, frees it, and returns whether its status was 0. */
bool command_finish(struct command *c);
/* Runs a command; after faults, again until it succeeds. */
void command_run(struct model *m, const char *format, ...) PRINTF_LIKE(2, 3);

/* library.c */
/* Takes `e`, which is a violation. */
void library_check(struct model *m, struct sky_error *e);
struct sky_client *library_open(struct model *m, struct loop *loop, const char *name, bool grpc);
void library_shut_down(struct model *m, struct sky_client *client);

/* producers.c: libskylark, over remoting and through the proxy. */
struct producers *producers_new(struct model *m);
void producers_step(struct producers *all);
void producers_free(struct producers *all);

/* stock_producer.c */
struct stock_producer *stock_producer_new(struct model *m);
void stock_producer_step(struct stock_producer *p);
void stock_producer_free(struct stock_producer *p);

/* stock_broadcaster.c */
struct stock_broadcaster *stock_broadcaster_new(struct model *m);
void stock_broadcaster_step(struct stock_broadcaster *c);
void stock_broadcaster_free(struct stock_broadcaster *c);

/* consumers.c */
struct consumers *consumers_new(struct model *m);
void consumers_step(struct consumers *all);
/* May take a consumer offline for some seconds. */
void consumers_disturb(struct consumers *all);
void consumers_free(struct consumers *all);

/* devices.c: MQTT. */
struct devices *devices_new(struct model *m);
void devices_subscribe(struct devices *all);
void devices_step(struct devices *all);
/* Takes a message that a consumer has received from LEDGER_TOPIC. */
void devices_note_record(struct devices *all, struct slice body);
/* Checks sessions and retained messages. Returns the number of messages that were published. */
int devices_verify(struct devices *all);
void devices_free(struct devices *all);

/* faults.c */
/* Plans between one and `most` faults, if the seed has any. */
void faults_begin_phase(struct model *m, int most);
/* Runs the simulation for one step, in which faults may begin. */
void faults_run_step(struct model *m);
/* May end a leader within the next milliseconds. Call it in the turn of a move's target. */
void faults_aim_at_move(struct model *m);

/* hooks.c */
void hooks_attach(struct model *m, enum bug bug);

#endif
