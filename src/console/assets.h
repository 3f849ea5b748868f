/* assets.h: the console's page, script, style sheet and icon, which are part of the program.
 * Thread: loop. */
#ifndef SKYLARK_CONSOLE_ASSETS_H
#define SKYLARK_CONSOLE_ASSETS_H

#include "http/http.h"

struct asset {
    const char *path; /* NULL ends the table. */
    const char *type;
    const char *hash; /* Of the uncompressed content. */
    struct slice gzipped;
    size_t size_bytes; /* Uncompressed. */
};

/* embed.cmake generates this table. The first row is the page. */
extern const struct asset embedded_assets[];

/* Answers a GET or HEAD request. Every path outside /assets/ gets the page, whose links begin
 * with `prefix`. */
void assets_serve(struct http_call *call, const struct http_request *request, const char *prefix);

#endif
