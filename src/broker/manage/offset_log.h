/* offset_log.h: logs what an administrator's move of an offset costs. Thread: broker loop. */
#ifndef SKYLARK_BROKER_MANAGE_OFFSET_LOG_H
#define SKYLARK_BROKER_MANAGE_OFFSET_LOG_H

#include "broker/progress/progress.h"

/* Call it before the move. `forgets_pops`: unacknowledged messages will not return. */
void offset_log_move(struct broker *b, struct group_queue queue, int64_t offset, bool forgets_pops);

#endif
