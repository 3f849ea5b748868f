/* The routes of users, permissions and the audit log. */
#include "console/api/route.h"

static const char *conceal_password(const struct admin_value *values, size_t count,
                                    struct slice password)
{
    (void)values;
    (void)count;
    (void)password;
    return "--passwordFile FILE";
}

#define USERNAME                                                                                   \
    {                                                                                              \
        "username", .max = 255, .is_required = true, .help = "User name."                          \
    }
#define PASSWORD "password", .conceal = conceal_password, .help = "The user's secret key."
#define USER_TYPE                                                                                  \
    {                                                                                              \
        "userType", .choices = "Super|Normal"                                                      \
    }
#define USERS "users:[brokerName username! userType userStatus]!"
#define SUBJECT                                                                                    \
    {                                                                                              \
        "subject", .max = 260, .is_required = true, .help = "NAME or User:NAME."                   \
    }
#define ENTRY "policyType resource actions sourceIps decision"

const struct api_route api_access_routes[] = {
    {"GET", "/users", "listUsers", "user list", API_PARAMS(API_CLUSTER), USERS, .list = "users"},
    {
        "POST",
        "/users",
        "createUser",
        "user create",
        API_PARAMS(USERNAME, {PASSWORD, .is_required = true}, USER_TYPE, API_CLUSTER),
        API_CHANGED,
        .creates = true,
    },
    {"GET", "/users/{username}", "getUser", "user show", API_PARAMS(USERNAME, API_CLUSTER), USERS},
    {
        "PATCH",
        "/users/{username}",
        "updateUser",
        "user update",
        API_PARAMS(USERNAME, {PASSWORD}, USER_TYPE, {"userStatus", .choices = "enable|disable"},
                   API_CLUSTER),
        API_CHANGED,
    },
    {
        "DELETE",
        "/users/{username}",
        "deleteUser",
        "user delete",
        API_PARAMS(USERNAME, API_CLUSTER),
        API_CHANGED,
        .probe = {"user show", .must_exist = true},
    },
    {
        "GET",
        "/permissions",
        "listPermissions",
        "acl list",
        API_PARAMS({"subject", .max = 260}, {"resource"}, API_CLUSTER),
        "permissions:[brokerName subject! " ENTRY "]!",
        .list = "permissions",
    },
    {
        "POST",
        "/permissions",
        "createPermission",
        "acl create",
        API_PARAMS(SUBJECT, {"resources", .max = 16384, .is_required = true},
                   {"actions", .is_required = true},
                   {"decision", .choices = "Allow|Deny", .is_required = true},
                   {"sourceIp", .max = 4096}, API_CLUSTER),
        API_CHANGED,
        .creates = true,
    },
    {
        "DELETE",
        "/permissions",
        "deletePermission",
        "acl delete",
        API_PARAMS(SUBJECT, {"resources", .pattern = "^[^ ]"}, API_CLUSTER),
        API_CHANGED,
    },
    {
        "GET",
        "/permissions/test",
        "testPermission",
        "acl test",
        API_PARAMS(
            SUBJECT,
            {"resource", .is_required = true, .help = "Topic:NAME, Group:NAME or Cluster:NAME."},
            {"action", .choices = "Pub|Sub|Create|Update|Delete|Get|List", .is_required = true,
             .help = "The action to test."},
            {"sourceIp", .max = 64}, API_CLUSTER),
        "message allowed:bool brokersAgree:bool "
        "brokers:[brokerName brokerAddr allowed:bool reason " ENTRY "]",
    },
    {
        "GET",
        "/audit",
        "listAuditEntries",
        "audit list",
        API_PARAMS({"limit", API_RANGE(1, 1000), .unless_given = "1000",
                    .help = "How many of the newest entries the list has (default 1000)."}),
        "message enabled:bool entries:[time:time event brokerName server user authenticated:bool "
        "source request target detail outcome]!",
        .list = "entries",
    },
    {NULL},
};
