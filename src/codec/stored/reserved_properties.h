/* reserved_properties.h: the properties that belong to the system, not to users. Thread: any. */
#ifndef SKYLARK_CODEC_RESERVED_PROPERTIES_H
#define SKYLARK_CODEC_RESERVED_PROPERTIES_H

#include "base/slice.h"

/* Brokers store no empty body. HTTP publishing stores EMPTY_BODY_STAND_IN instead, and sets this
 * property to "true". */
#define PROPERTY_EMPTY_BODY SLICE("EMPTY_BODY")
#define EMPTY_BODY_STAND_IN SLICE(" ")

/* Returns whether Apache RocketMQ reserves the name. */
bool property_is_reserved(struct slice name);

/* Returns the body, or an empty one if it is only a stand-in. */
struct slice body_without_stand_in(struct slice body, struct slice properties);

#endif
