/* differences.h: the findings about consumers that subscribe differently.
 * Internal to this directory. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_WHY_DIFFERENCES_H
#define SKYLARK_BROKER_WHY_DIFFERENCES_H

#include "broker/why/diagnosis.h"

/* Reports a class of mode share that has several variants. */
void differences_check_variants(struct diagnosis *diagnosis, const struct class_report *class);

/* Reports a gone class of mode share, which adds nothing to the lag. */
void differences_report_replaced(struct diagnosis *diagnosis, const struct class_report *class);

/* Reports the messages that the group has skipped. It changes the topic of the findings. */
void differences_check_losses(struct diagnosis *diagnosis);

#endif
