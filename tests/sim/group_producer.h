/* group_producer.h: a simulated producer of plain, delayed and transactional messages.
 *
 * It never repeats a send. It ends most transactions at once, and answers every check-back.
 */
#ifndef SKYLARK_TESTS_SIM_GROUP_PRODUCER_H
#define SKYLARK_TESTS_SIM_GROUP_PRODUCER_H

#include "sim/group_client.h"
#include "sim/replica_monitor.h"

struct group_producer {
    struct group_client client;
    struct replica_monitor *monitor;
    struct timer next_send, heartbeat;
    uint32_t pause_ms;
    bool leaves_open;  /* It ends transactions only when it is asked. */
    int in_flight;     /* sends */
    int32_t last_code; /* of the send that ended last */
};

void group_producer_init(struct group_producer *p, struct replica_monitor *monitor, int number);
void group_producer_done(struct group_producer *p);
/* Begins one send. Returns the id of the message, or 0 if the ledger is full. */
int32_t group_producer_send(struct group_producer *p, enum message_kind kind);
/* Begins the send of a message of a random kind. */
void group_producer_send_any(struct group_producer *p);
/* Keeps sending, with random pauses of this average; 0 stops. */
void group_producer_run(struct group_producer *p, uint32_t pause_ms);

#endif
