/* list.h: searches, sorts and pages a command's table, and exports it as CSV. Thread: any. */
#ifndef SKYLARK_CONSOLE_API_LIST_H
#define SKYLARK_CONSOLE_API_LIST_H

#include "console/api/request.h"

/* Returns NULL if the outcome has no such table. */
struct table *api_list_find(const struct outcome *outcome, const char *name);

/* Leaves only the selected rows in the table. Returns how many rows match the search. */
size_t api_list_select(struct table *table, const struct api_selection *selection);

/* Appends the table as RFC 4180 in valid UTF-8, with a header row. Times are ISO 8601, and unknown
 * values are empty. An apostrophe precedes whatever a spreadsheet could take for a formula. */
void api_list_write_csv(const struct table *table, struct buf *out);

#endif
