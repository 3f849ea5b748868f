/* check_file.h: reads a definitions file for a server that has not started yet. Thread: any. */
#ifndef SKYLARK_ADMIN_DEFINITIONS_FILE_CHECK_FILE_H
#define SKYLARK_ADMIN_DEFINITIONS_FILE_CHECK_FILE_H

#include "admin/admin.h"

/* As admin_check_definitions_file(), and appends that broker's settings as a properties text. */
err_t definitions_file_settings(const struct admin_call *call, const struct slice *paths,
                                size_t count, struct slice broker_name, struct buf *out) MUST_CHECK;

#endif
