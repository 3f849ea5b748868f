/* duplicates.h: what `why send` and `why message` say about deduplication. Thread: broker loop. */
#ifndef SKYLARK_BROKER_WHY_DUPLICATES_H
#define SKYLARK_BROKER_WHY_DUPLICATES_H

#include "broker/state.h"
#include "broker/why/answer.h"

/* Counts the topic's dropped sends, and describes the last one. */
void duplicates_explain_topic(const struct broker *b, struct slice topic, struct answer_text *a);
/* Describes the last drop of a message id. Of a stored message it adds only facts. */
void duplicates_explain_message(const struct broker *b, struct slice topic, struct slice id,
                                bool is_stored, struct answer_text *a);
/* Returns a sentence to append for a message that was not found; empty without dedup.window. */
const char *duplicates_caveat(const struct broker *b, struct slice topic, struct answer_text *a);

#endif
