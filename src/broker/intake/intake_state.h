/* intake_state.h: what the steps before a send keep between requests. Thread: broker loop. */
#ifndef SKYLARK_BROKER_INTAKE_INTAKE_STATE_H
#define SKYLARK_BROKER_INTAKE_INTAKE_STATE_H

#include "broker/feature.h"
#include "broker/intake/incidents.h"

/* The state that feature_intake() returns. */
struct intake {
    struct awaited_replies *awaited; /* One allocation; NULL before the first request or reply. */
    struct map settlements;  /* dead-letter topic -> the request that is changing its marks */
    uint16_t unique_counter; /* of the unique keys made for clients that sent none */
    uint16_t process;        /* The low bits of the process id, for those keys. */
    struct incident incidents[INCIDENT_KINDS][INCIDENT_SLOTS];
};

#endif
