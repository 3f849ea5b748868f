#include "etcd/messages.h"

#include "grpc/fields.h"

/* Field numbers and enum values of etcd's rpc.proto and kv.proto. */
enum { RESPONSE_HEADER = 1 };
enum { RANGE_KEY = 1, RANGE_RESPONSE_KVS = 2 };
enum { KV_KEY = 1, KV_VALUE = 5 };
enum { PUT_KEY = 1, PUT_VALUE = 2 };
enum { COMPARE_TARGET = 2, COMPARE_KEY = 3, COMPARE_CREATE_REVISION = 5, COMPARE_VALUE = 7 };
enum { TARGET_CREATE = 1, TARGET_VALUE = 3 };
enum { OP_RANGE = 1, OP_PUT = 2 };
enum { TXN_COMPARE = 1, TXN_SUCCESS = 2, TXN_FAILURE = 3 };
enum { TXN_RESPONSE_SUCCEEDED = 2, TXN_RESPONSE_OPS = 3 };
enum { LOGIN_NAME = 1, LOGIN_PASSWORD = 2, LOGIN_RESPONSE_TOKEN = 2 };

/* Appends `inner` as a field of `out`, and releases it. */
static void put_message(struct buf *out, uint32_t number, struct buf *inner)
{
    field_put_bytes(out, number, buf_slice(inner));
    buf_done(inner);
}

static void put_operation(struct buf *out, uint32_t branch, uint32_t kind, struct buf *request)
{
    struct buf operation = BUF_EMPTY;
    put_message(&operation, kind, request);
    put_message(out, branch, &operation);
}

void etcd_encode_range(struct slice key, struct buf *out)
{
    field_put_bytes(out, RANGE_KEY, key);
}

void etcd_encode_swap(struct slice key, struct slice expected, struct slice value, struct buf *out)
{
    /* The default comparison is EQUAL. An absent key has the creation revision 0. */
    struct buf part = BUF_EMPTY;
    field_put_varint(&part, COMPARE_TARGET, expected.p ? TARGET_VALUE : TARGET_CREATE);
    field_put_bytes(&part, COMPARE_KEY, key);
    if (expected.p) {
        field_put_bytes(&part, COMPARE_VALUE, expected);
    } else {
        field_put_varint(&part, COMPARE_CREATE_REVISION, 0);
    }
    put_message(out, TXN_COMPARE, &part);

    field_put_bytes(&part, PUT_KEY, key);
    field_put_bytes(&part, PUT_VALUE, value);
    put_operation(out, TXN_SUCCESS, OP_PUT, &part);

    etcd_encode_range(key, &part);
    put_operation(out, TXN_FAILURE, OP_RANGE, &part);
}

void etcd_encode_login(struct slice user, struct slice password, struct buf *out)
{
    field_put_bytes(out, LOGIN_NAME, user);
    field_put_bytes(out, LOGIN_PASSWORD, password);
}

/* Finds a field that may occur once. `out->number` is 0 if the message does not have it. */
static bool find_field(struct slice message, uint32_t number, struct field_read *out)
{
    *out = (struct field_read){.number = 0};
    for (struct field_read field; field_next(&message, &field);) {
        if (field.number != number) continue;
        if (out->number) return false;
        *out = field;
    }
    return message.n == 0;
}

/* `out->p` is NULL if the message does not have the field. */
static bool find_bytes(struct slice message, uint32_t number, struct slice *out)
{
    struct field_read field;
    if (!find_field(message, number, &field) || (field.number && !field.bytes.p)) return false;
    *out = field.bytes;
    return true;
}

static bool require_bytes(struct slice message, uint32_t number, struct slice *out)
{
    return find_bytes(message, number, out) && out->p;
}

/* Without this check, an empty response of some other gRPC server would mean "no such key". */
static bool has_header(struct slice response)
{
    struct slice header;
    return require_bytes(response, RESPONSE_HEADER, &header);
}

static bool decode_pair(struct slice range, struct slice key, struct slice *out_value)
{
    struct slice pair, found_key, value = {NULL, 0};
    if (!find_bytes(range, RANGE_RESPONSE_KVS, &pair)) return false;
    if (pair.p) {
        if (!require_bytes(pair, KV_KEY, &found_key) || !slice_eq(found_key, key)) return false;
        if (!find_bytes(pair, KV_VALUE, &value)) return false;
        if (!value.p) value = slice_of(pair.p, 0); /* Protobuf leaves an empty value out. */
    }
    *out_value = value;
    return true;
}

bool etcd_decode_range(struct slice response, struct slice key, struct slice *out_value)
{
    return has_header(response) && decode_pair(response, key, out_value);
}

bool etcd_decode_swap(struct slice response, struct slice key, struct etcd_result *out)
{
    struct field_read succeeded;
    struct slice operation, inner;
    if (!has_header(response) || !find_field(response, TXN_RESPONSE_SUCCEEDED, &succeeded) ||
        !require_bytes(response, TXN_RESPONSE_OPS, &operation)) {
        return false;
    }
    struct etcd_result result = {.swapped = succeeded.value != 0};
    if (!require_bytes(operation, result.swapped ? OP_PUT : OP_RANGE, &inner)) return false;
    if (!result.swapped && !decode_pair(inner, key, &result.value)) return false;
    *out = result;
    return true;
}

bool etcd_decode_login(struct slice response, struct slice *out_token)
{
    struct slice token;
    if (!require_bytes(response, LOGIN_RESPONSE_TOKEN, &token)) return false;
    if (!token.n || token.n > ETCD_TOKEN_MAX_BYTES) return false;
    for (size_t i = 0; i < token.n; i++) {
        if (token.p[i] <= ' ' || token.p[i] > '~') return false;
    }
    *out_token = token;
    return true;
}
