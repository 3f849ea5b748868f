/* run.h: runs a command of `skylark admin` for a program instead of a terminal.
 *
 * Values are given by name and may hold any bytes, so no value can turn into an option. A run uses
 * no file without `environment`, asks for no confirmation, and has one round. Thread: loop.
 */
#ifndef SKYLARK_ADMIN_RUN_H
#define SKYLARK_ADMIN_RUN_H

#include "admin/admin.h"
#include "admin/outcome.h"
#include "admin/params.h"

enum {
    /* A run with less data than this computes on the loop. */
    ADMIN_RUN_LARGE_BYTES = 128 << 10,
    /* So it does while the process has this many runs at workers, which the store needs too. */
    ADMIN_RUN_WORKERS_MAX = 3,
};

struct admin_run;

/* A value of one of the command's own params. A switch is on if it has any value. */
struct admin_value {
    const char *name;
    struct slice value;
};

struct admin_run_request {
    const char *command; /* "topic list" */
    const struct admin_value *values;
    size_t value_count;
    /* A timeout of 0 selects the command's. `broker` is contacted only if a name server lists it.
     * The loop, `namesrv` and `tls` outlive the run; all else in the request is copied. */
    struct admin_options options;
    /* Lets the command read a definitions file and its secrets. It outlives the run. NULL for any
     * run on behalf of a remote caller. */
    const struct admin_call *environment;
    /* May be NULL. Must not free the run. */
    void (*progress)(void *ctx, int64_t done, int64_t total);
    /* May be NULL. Runs before `done` if there is an outcome, and on a worker if that is large. */
    void (*process)(void *ctx, struct outcome *outcome);
    /* Runs once, in a later turn, unless the run is freed before. May free the run. */
    void (*done)(void *ctx, struct admin_run *run);
    void *ctx;
};

enum admin_error_kind {
    ADMIN_ERROR_NONE,
    ADMIN_ERROR_VALUE, /* A value is missing or wrong. */
    ADMIN_ERROR_LOGIN,
    ADMIN_ERROR_RIGHTS,
    ADMIN_ERROR_NOT_FOUND,
    ADMIN_ERROR_EXISTS,
    ADMIN_ERROR_REFUSED, /* A server refuses for another reason. */
    ADMIN_ERROR_NOT_SUPPORTED,
    ADMIN_ERROR_BAD_ANSWER,
    ADMIN_ERROR_UNAVAILABLE,
    ADMIN_ERROR_TIMEOUT,
};

struct admin_error {
    enum admin_error_kind kind;
    struct slice message;
    struct slice hint; /* p is NULL if there is none. */
};

/* Valid until admin_run_free(). */
struct admin_result {
    struct admin_error error;       /* The other fields are empty unless its kind is NONE. */
    struct outcome *outcome;        /* May be edited. NULL for a command that has only JSON. */
    struct admin_failures failures; /* The brokers that failed while others answered. */
    bool is_bad;                    /* The command found a fault, or did not finish its work. */
};

struct admin_run *admin_run_start(const struct admin_run_request *request);
/* Cancels the run if it has not ended. Requests that were sent may still take effect. */
void admin_run_free(struct admin_run *run);
/* Calls admin_run_free(), and then `release` once `process` can no longer be running. */
void admin_run_free_then(struct admin_run *run, void (*release)(void *ctx), void *ctx);

/* The next two are for a run that has ended. */
const struct admin_result *admin_run_result(const struct admin_run *run);
/* Writes the members of the document that --json prints. The run had no error. */
void admin_run_write(const struct admin_run *run, struct json_out *w);

/* Classifies an error by its code and by the server's response code in its text. The result
 * borrows from `text`. */
struct admin_error admin_classify_error(enum err_code code, struct slice text);

/* All members are NULL if there is no such command. */
struct admin_command_info {
    const char *name;
    const char *summary;
    const struct param *params;     /* NULL if it has none. */
    const char *result;             /* See shape.h. */
    const struct api_route *routes; /* See http_route.h. NULL if it has none. */
};

struct admin_command_info admin_describe_command(const char *command);
/* Describes the commands in the order of --help, counted from 0. */
struct admin_command_info admin_describe_command_at(size_t i);

/* As admin_check_definitions_file(), and appends that broker's settings as a properties text. */
err_t definitions_file_settings(const struct admin_call *call, const struct slice *paths,
                                size_t count, struct slice broker_name, struct buf *out) MUST_CHECK;

#endif
