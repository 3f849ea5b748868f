/* arrivals.h: what `why send` says of the messages that do or do not arrive, which is all that a
 * broker sees of a producer that fails by itself or sends elsewhere. Thread: broker loop. */
#ifndef SKYLARK_BROKER_WHY_ARRIVALS_H
#define SKYLARK_BROKER_WHY_ARRIVALS_H

#include "broker/state.h"
#include "broker/why/answer.h"

/* Names the topic's requests that have got no reply in time. */
void arrivals_explain_replies(const struct broker *b, struct slice topic,
                              struct answer_text *answer);
/* Adds the facts. An answer that has no sentence yet gets one, and the causes of a silence.
 * With `is_brief`, it does not search for similar topic names: a list asks about hundreds of topics
 * at once, and the searches would hold the loop. */
void arrivals_explain(struct broker *b, const struct call *call, struct slice name, bool is_brief,
                      struct answer_text *answer);

#endif
