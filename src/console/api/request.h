/* request.h: turns an HTTP request into a route and checked values. No I/O. Thread: any. */
#ifndef SKYLARK_CONSOLE_API_REQUEST_H
#define SKYLARK_CONSOLE_API_REQUEST_H

#include "console/api/api.h"
#include "console/api/route.h"

/* Which rows of a list are wanted. */
struct api_selection {
    int64_t page;      /* From 1. */
    int64_t page_size; /* 0: all rows. */
    struct slice sort; /* A column; empty for the command's order. */
    bool is_descending;
    struct slice search;
    bool is_csv;
};

/* One value as it was given; an array has one for each element. */
struct api_argument {
    const struct api_param *param;
    struct slice value;
};

/* Texts are in `arena`, except the value of an API_BYTES parameter, which is the request's body. */
struct api_input {
    struct arena arena;
    const struct api_route *route;
    BEAN_LIST(struct api_argument) arguments;
    struct api_selection selection;
    struct slice other_query; /* Of a webhook: the pairs that are no parameter, as sent. */
    int status;               /* Of the refusal, after an error. */
    char allow[48];           /* With status 405: the methods of the path. */
};

/* Returns the row of api_messaging_routes for this request, or NULL. */
const struct api_route *api_find_messaging_route(struct slice method, struct slice path);

/* Fills `out` also on failure; api_input_done() follows in both cases. Errors: USAGE. */
err_t api_input_read(const struct api_request *request, struct api_input *out) MUST_CHECK;
void api_input_done(struct api_input *input);

/* Returns the first value of a parameter; p is NULL if it was not given. */
struct slice api_input_value(const struct api_input *input, const char *name);

#endif
