/* servers.h: the servers of one input, on the simulated loop, network and disk. */
#ifndef SKYLARK_TESTS_FUZZ_REQUESTS_SERVERS_H
#define SKYLARK_TESTS_FUZZ_REQUESTS_SERVERS_H

#include "base/config/config.h"
#include "kit/fake_object_store.h"
#include "kit/sim_fs.h"
#include "kit/sim_loop.h"

#define SERVERS_PASSWORD "password-of-all"

enum { NAMESRV_PORT = 9876, BROKER_PORT = 10911, FAST_PORT = 10909 };
enum { NAMESRV, FIRST_BROKER, SECOND_BROKER, SERVERS_MAX };
enum server_end { END_STOP, END_KILL, END_POWER_CUT };

struct server {
    struct servers *all;
    const char *ip;
    struct sim_fs *disk;
    struct sim_process *process;
    struct loop *loop;
    struct config config;
    struct buf changed_settings; /* By requests in earlier runs. */
    int64_t clock_ms;
    bool has_stopped;
    struct namesrv *namesrv;
    struct rpc_listener *listener;
    struct broker *broker;
    struct failover *replica;
};

struct servers {
    struct sim *sim;
    struct slice options; /* The words of the script's `start` line. */
    struct fake_etcd *etcd;
    struct fake_bucket_link bucket;
    struct server list[SERVERS_MAX];
    size_t count;
};

/* Prints the reason and aborts, so that libFuzzer keeps the input. */
_Noreturn void fail_input(const char *format, ...) PRINTF_LIKE(1, 2);

/* Starts the name server, and for CONFIG_BROKER the brokers. */
void servers_start(struct servers *all, enum config_owner target, struct slice options);
void servers_done(struct servers *all);
bool servers_have_option(const struct servers *all, const char *name);

/* Calls the function, on its loop, for each broker that runs. */
void servers_each_broker(struct servers *all, void (*visit)(struct broker *broker));

/* The input fails if the server does not stop, or does not start again with its whole log. */
void server_restart(struct server *server, enum server_end end);

/* Waits a while for a replica to have a role. Other servers serve at once. */
void server_await(struct server *server);

#endif
