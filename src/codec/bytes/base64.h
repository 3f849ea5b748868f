/* base64.h: base64 (RFC 4648) as java.util.Base64 reads and writes it. Thread: any. */
#ifndef SKYLARK_CODEC_BASE64_H
#define SKYLARK_CODEC_BASE64_H

#include "base/buf.h"

/* The URL alphabet has '-' and '_' in place of '+' and '/'. */
enum base64_alphabet { BASE64_STANDARD, BASE64_URL };

/* Appends the text, with padding. */
void base64_encode(enum base64_alphabet alphabet, struct slice bytes, struct buf *out);
/* Appends the bytes. Padding may be missing. Returns false, and appends nothing, if the padding is
 * wrong or a character is not in the alphabet; white space is not. */
bool base64_decode(enum base64_alphabet alphabet, struct slice text, struct buf *out);

#endif
