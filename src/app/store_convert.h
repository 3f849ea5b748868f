/* store_convert.h: gives `skylark store convert` librocksdb and the import of users. */
#ifndef SKYLARK_APP_STORE_CONVERT_H
#define SKYLARK_APP_STORE_CONVERT_H

#include "store_tools/store_tools.h"

/* Completes the options from the command line, and runs tools_convert(). */
err_t store_convert(const struct tools_options *tools, struct convert_options options) MUST_CHECK;
/* Keeps root from changing another user's store or data directory. Errors: REFUSED. */
err_t store_check_owner(const char *directory) MUST_CHECK;

#endif
