#include "codec/body/body_open_connections.h"

// clang-format off
#define ROW(kind, member, wire, type, more) \
    {wire, offsetof(struct kind, member), &bean_##type, more, false}

static const char *const tls_names[] = {"off", "on", NULL};

static const struct bean_field connection_rows[] = {
    ROW(open_connection, address, "address", text, NULL),
    ROW(open_connection, bytes_in, "bytesIn", i64, NULL),
    ROW(open_connection, bytes_out, "bytesOut", i64, NULL),
    ROW(open_connection, certificate_name, "certificateName", text, NULL),
    ROW(open_connection, client_id, "clientId", text, NULL),
    ROW(open_connection, id, "id", text, NULL),
    ROW(open_connection, in_rate, "inRate", double, NULL),
    ROW(open_connection, opened_ms, "openedMs", i64, NULL),
    ROW(open_connection, out_rate, "outRate", double, NULL),
    ROW(open_connection, protocol, "protocol", text, NULL),
    ROW(open_connection, is_relayed, "relayed", bool, NULL),
    ROW(open_connection, request_rate, "requestRate", double, NULL),
    ROW(open_connection, is_shared, "shared", bool, NULL),
    ROW(open_connection, tls, "tls", choice, tls_names),
    ROW(open_connection, user, "user", text, NULL),
};
static const struct open_connection blank = {.tls = CONNECTION_TLS_UNKNOWN};
static const struct bean connection_bean = BEAN(struct open_connection, connection_rows, &blank);

static const struct bean_field list_rows[] = {
    ROW(open_connections, rows, "connections", list, &connection_bean),
    ROW(open_connections, has_followers, "hasFollowers", bool, NULL),
    ROW(open_connections, omitted, "omitted", i64, NULL),
    ROW(open_connections, proxies, "proxies", texts, NULL),
};
const struct bean open_connections_bean = BEAN(struct open_connections, list_rows, NULL);
