/* invocation.h: the command that a request stands for, as values for admin_run_start() and as a
 * line for a shell. No I/O. Thread: any.
 */
#ifndef SKYLARK_CONSOLE_API_INVOCATION_H
#define SKYLARK_CONSOLE_API_INVOCATION_H

#include "console/api/request.h"

/* Sets the command, values and broker of `out`, which borrow from `input`. `command` is the
 * route's, or its probe's, which gets only the values that it has params for. */
void api_invocation_fill(struct api_input *input, const char *command,
                         struct admin_run_request *out);

/* Appends the `skylark admin` line that does the same as the request. Passwords are replaced,
 * and arguments of more than 128 KiB by --help. */
void api_invocation_print(struct api_input *input, const struct api_options *options,
                          struct buf *out);

#endif
