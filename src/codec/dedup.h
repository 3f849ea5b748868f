/* dedup.h: the names by which topics and messages ask for deduplication. */
#ifndef SKYLARK_CODEC_DEDUP_H
#define SKYLARK_CODEC_DEDUP_H

/* A topic attribute: for how many seconds a repeated send is recognized. 0 turns that off. */
#define ATTRIBUTE_DEDUP_WINDOW "dedup.window"
/* A message property: messages of a topic with the same value are the same message. */
#define PROPERTY_DEDUP_ID "DEDUP_ID"
/* The broker adds this property beside each DEDUP_ID (broker/intake/dedup_mark.h). */
#define PROPERTY_DEDUP_MARK "SKYLARK_DEDUP_MARK"

enum { DEDUP_WINDOW_MAX_S = 3600 };

#endif
