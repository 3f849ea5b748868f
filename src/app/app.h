/* app.h - the subcommands of the executable, and what they share. The room's own. */
#ifndef SKYLARK_APP_APP_H
#define SKYLARK_APP_APP_H

#include "base/config/config.h"
#include "base/err.h"
#include "base/version.h"

/* The release of the original whose protocols and formats we answer for. */
#define COMPATIBLE_VERSION "5.5.1"

/* The process name, as mqshutdown looks for it, of mqbroker or mqproxy running both roles. */
#define PROCESS_NAME_LOCAL_MODE "mqbroker-proxy"

/* EXIT_NOBODY: of `admin`, nobody answered. */
enum { EXIT_FINE = 0, EXIT_FAILED = 1, EXIT_USAGE = 2, EXIT_NOBODY = 3 };

struct command {
    const char *name;
    const char *summary;
    int (*run)(int argc, char **argv);
    const char *verbs; /* The words that may follow, for help and completion; NULL if there are none. */
};

int cmd_server(int argc, char **argv);
int cmd_namesrv(int argc, char **argv);
int cmd_broker(int argc, char **argv);
int cmd_proxy(int argc, char **argv);
int cmd_console(int argc, char **argv);
int cmd_config(int argc, char **argv);
int cmd_store(int argc, char **argv);
int cmd_admin(int argc, char **argv);
int cmd_bench(int argc, char **argv);
int cmd_version(int argc, char **argv);
int cmd_mqbroker(int argc, char **argv);
int cmd_mqnamesrv(int argc, char **argv);
int cmd_mqproxy(int argc, char **argv);
int cmd_mqshutdown(int argc, char **argv);
int cmd_mqadmin(int argc, char **argv);
/* Applies the tls.* properties of JAVA_OPT and of the TLS properties file. Errors: CONFIG. */
err_t mqadmin_configure_tls(struct config *c) MUST_CHECK;

/* --- options.c: what several commands share --- */

/* One file of keys; one KEY=VALUE. */
err_t options_load(struct config *c, const char *path) MUST_CHECK;
err_t options_set(struct config *c, const char *pair) MUST_CHECK;
/* Reads a server's file as the server does, and takes the broker's keys from it. */
err_t options_load_broker(struct config *c, const char *path) MUST_CHECK;
/* Prints "skylark NAME: text" to standard error; takes e. Returns the exit status. */
int command_failed(const char *name, err_t e);

/* --- host.c: a process that runs a name server, a broker, a proxy for gRPC clients, or several of them --- */

struct launch;

enum { HOST_LAUNCH_AGAIN = -1 };

/* Runs the roles of the launch until TERM or INT. Returns the exit status, or HOST_LAUNCH_AGAIN if a store may have been restored meanwhile. */
int host_run(const char *name, const struct launch *l);

#endif
