/* messages.h: the protobuf messages of etcd's v3 API (package etcdserverpb) that the client uses.
 *
 * No I/O. Encoders append to `out`. Decoded slices point into the response. The decoders skip
 * unknown fields, and return false for a response that is malformed or does not fit the request.
 */
#ifndef SKYLARK_ETCD_MESSAGES_H
#define SKYLARK_ETCD_MESSAGES_H

#include "base/buf.h"
#include "etcd/etcd.h"

enum { ETCD_TOKEN_MAX_BYTES = 8192 };

/* Encodes a linearizable RangeRequest for one key. */
void etcd_encode_range(struct slice key, struct buf *out);
/* Encodes a TxnRequest that puts `value` if the comparison holds, and else reads the key. */
void etcd_encode_swap(struct slice key, struct slice expected, struct slice value, struct buf *out);
/* Encodes an AuthenticateRequest. */
void etcd_encode_login(struct slice user, struct slice password, struct buf *out);

/* Decodes a RangeResponse. `out_value->p` is NULL if the key is absent. */
bool etcd_decode_range(struct slice response, struct slice key, struct slice *out_value);
/* Decodes a TxnResponse. The value is set only if the swap did not take place. */
bool etcd_decode_swap(struct slice response, struct slice key, struct etcd_result *out);
/* Decodes an AuthenticateResponse. The token is fit to be sent as an HTTP header. */
bool etcd_decode_login(struct slice response, struct slice *out_token);

#endif
