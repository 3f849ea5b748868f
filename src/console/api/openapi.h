/* openapi.h: describes the table of routes as OpenAPI 3.1. Thread: any. */
#ifndef SKYLARK_CONSOLE_API_OPENAPI_H
#define SKYLARK_CONSOLE_API_OPENAPI_H

#include "console/api/api.h"

/* Writes the members of the document. */
void api_openapi_write(const struct api_options *options, struct json_out *w);

#endif
