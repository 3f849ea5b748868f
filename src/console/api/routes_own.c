/* The routes that run no command. */
#include "console/api/route.h"

#define OPERATION_ID                                                                               \
    {                                                                                              \
        "id", .max = 64, .help = "The operation's id."                                             \
    }
#define SESSION                                                                                    \
    "authentication:bool username userType readOnly:bool! restricted:bool! version! namesrv"

const struct api_route api_own_routes[] = {
    {
        "GET",
        "/operations",
        "listOperations",
        .summary = "List your background operations, oldest first.",
        .kind = API_OPERATION_LIST,
    },
    {
        "GET",
        "/operations/{id}",
        "getOperation",
        .params = API_PARAMS(OPERATION_ID),
        .summary = "Show an operation's progress and state: running, done, failed or cancelled.",
        .kind = API_OPERATION_SHOW,
    },
    {
        "POST",
        "/operations/{id}/cancel",
        "cancelOperation",
        .params = API_PARAMS(OPERATION_ID),
        .summary = "Cancel an operation. Work that it has done is not undone.",
        .kind = API_OPERATION_CANCEL,
    },
    {
        "DELETE",
        "/operations/{id}",
        "deleteOperation",
        .params = API_PARAMS(OPERATION_ID),
        .summary = "Cancel an operation if it is running, and remove it from the list.",
        .kind = API_OPERATION_DELETE,
    },
    {
        "GET",
        "/session",
        "getSession",
        .response = SESSION,
        .summary = "Show who is logged in, and whether a login is needed.",
        .kind = API_SESSION,
    },
    {
        "POST",
        "/session",
        "logIn",
        .params = API_PARAMS(
            {"username", API_TEXT, .max = 255, .is_required = true, .help = "User name."},
            {"password", API_TEXT, .is_required = true, .help = "The user's secret key."}),
        .response = SESSION,
        .summary = "Log in and get a session cookie. Programs can use HTTP Basic instead.",
        .kind = API_SESSION,
    },
    {
        "DELETE",
        "/session",
        "logOut",
        .response = SESSION,
        .summary = "End the session of the cookie.",
        .kind = API_SESSION,
    },
    {
        "GET",
        "/openapi.json",
        "getOpenApi",
        .response = "openapi! info:{title! version!}!",
        .summary = "Show this document.",
        .kind = API_OPENAPI,
    },
    {NULL},
};
