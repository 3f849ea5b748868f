/* login.h: the forms in which credentials travel: a login's JSON, HTTP Basic, and the cookie.
 * Thread: any. */
#ifndef SKYLARK_CONSOLE_LOGIN_H
#define SKYLARK_CONSOLE_LOGIN_H

#include "admin/admin.h"
#include "http/http.h"

/* Reads {"username":…,"password":…}. False: the body has another form, or a text is empty, is too
 * long, or has a NUL. */
bool login_read_json(struct slice body, struct admin_credentials *out);
/* Reads the value of an Authorization header (RFC 7617). False as above. */
bool login_read_basic(struct slice value, struct admin_credentials *out);

/* Returns the token in the session cookie; it is empty if there is none. */
struct slice login_find_token(const struct http_request *request);
/* Adds Set-Cookie to the answer. An empty token deletes the cookie. */
void login_set_token(struct http_call *call, const struct http_request *request,
                     const char *path_prefix, const char *token);

#endif
