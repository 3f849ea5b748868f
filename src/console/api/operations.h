/* operations.h: commands that go on in the background after their request was answered.
 *
 * An operation is visible only to the user that started it, and ends with the process.
 * Thread: loop.
 */
#ifndef SKYLARK_CONSOLE_API_OPERATIONS_H
#define SKYLARK_CONSOLE_API_OPERATIONS_H

#include "base/list.h"
#include "console/api/request.h"

enum {
    API_OPERATIONS_PER_USER_MAX = 4, /* Running. Nobody else can cancel them. */
    API_OPERATIONS_RUNNING_MAX = 16,
    API_OPERATIONS_KEPT_MAX = 64, /* The oldest one that has ended makes room. */
    API_OPERATION_GRACE_MS = 250, /* An error within this time is the answer to the request. */
};

struct api_operations {
    struct tasks *tasks;
    struct list all; /* Oldest first. */
};

void api_operations_init(struct api_operations *operations, struct loop *loop);
/* Cancels all operations, and answers no call. */
void api_operations_done(struct api_operations *operations);

/* Starts the run and answers the call, now or later. `command` is the shown line. */
void api_operations_start(struct api_operations *operations, struct http_call *call,
                          const struct api_input *input, struct admin_run_request *run,
                          struct slice command);
/* Answers a request to list, show, cancel or delete operations. */
void api_operations_serve(struct api_operations *operations, struct http_call *call,
                          const struct api_input *input, const char *user);

#endif
