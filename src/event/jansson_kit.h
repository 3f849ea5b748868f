/* jansson_kit.h: jansson as an independent judge of JSON in this module's tests. Its own header
 * cannot be included beside base/json.h, which uses some of the same names. */
#ifndef SKYLARK_EVENT_JANSSON_KIT_H
#define SKYLARK_EVENT_JANSSON_KIT_H

#include "base/buf.h"

bool jansson_accepts(struct slice text);

/* Says whether the text is a JSON array whose last element is this string. */
bool jansson_array_ends_with(struct slice text, struct slice string);

/* Appends UTF-8 text as a JSON string in ASCII. */
void jansson_quote(struct slice text, struct buf *out);

#endif
