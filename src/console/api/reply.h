/* reply.h: the documents that the API answers with. Thread: loop. */
#ifndef SKYLARK_CONSOLE_API_REPLY_H
#define SKYLARK_CONSOLE_API_REPLY_H

#include "console/api/request.h"

struct api_error {
    int status;
    const char *code;
    struct slice message;
    struct slice hint; /* p is NULL if there is none. */
};

/* The result borrows from `error`. */
struct api_error api_error_of(const struct admin_error *error);
/* Returns the code that goes with a status of the parser. */
const char *api_error_code(int status);
/* Writes {code, message, hint}. */
void api_error_write(const struct api_error *error, struct json_out *w);

/* A JSON object that is being written. It must not be moved. */
struct api_document {
    struct buf text;
    struct json_out w;
};

struct json_out *api_document_begin(struct api_document *document);
/* Ends the object, answers with it, and releases it. */
void api_document_send(struct api_document *document, struct http_call *call, int status);

/* `command` is the shown line; p is NULL if there is none. */
void api_send_error(struct http_call *call, const struct api_error *error, struct slice command);

/* The rows of a list that a request has selected. */
struct api_rows {
    const struct table *table; /* NULL if the result has no list. */
    size_t total;
    struct buf csv; /* Empty unless CSV is asked for. */
};

/* Reduces the outcome's list to the selected rows. The route has a list. Thread: any. */
void api_select_rows(const struct api_input *input, struct outcome *outcome, struct api_rows *out);
/* Answers with the result of a run that has ended, or with its error. */
void api_send_result(struct http_call *call, const struct api_input *input, struct admin_run *run,
                     const struct api_rows *rows, struct slice command);

#endif
