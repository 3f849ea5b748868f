/* directory.h: reads and writes the directory of a cluster. */
#ifndef SKYLARK_CLUSTER_INIT_DIRECTORY_H
#define SKYLARK_CLUSTER_INIT_DIRECTORY_H

#include "cluster_init/plan.h"

#include <limits.h>

/* No host can have this name. */
#define ADMIN_DIRECTORY "_admin"

struct cluster_directory {
    char path[PATH_MAX]; /* It is absolute. */
    struct plan plan;
    bool is_new;
    bool had_backup; /* An earlier run has set up the backup. */
    bool has_new_backup_key;
    int days_left; /* This counts to the first expiry of a certificate. */
};

/* Creates or updates the request's directory, and describes it in the zeroed `directory`.
 * Errors: USAGE, CONFIG, IO, LOCKED. */
err_t cluster_directory_write(struct cluster_directory *directory,
                              const struct plan_request *request) MUST_CHECK;

#endif
