/* request_fixture.h: parses a request that is written as texts. */
#ifndef SKYLARK_CONSOLE_API_REQUEST_FIXTURE_H
#define SKYLARK_CONSOLE_API_REQUEST_FIXTURE_H

#include "console/api/request.h"

/* `target` is the path with its query. A body is sent as JSON; NULL is none. */
static inline err_t read_request(const char *method, const char *target, const char *body,
                                 struct api_input *out)
{
    struct api_request request = {.method = slice_text(method),
                                  .query = slice_text(target),
                                  .content_type = SLICE("Application/JSON; charset=utf-8"),
                                  .body = slice_text(body)};
    slice_split(&request.query, '?', &request.path);
    return api_input_read(&request, out);
}

#endif
