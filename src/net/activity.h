/* activity.h: who uses a client's connection, and how much. Thread: the loop of its owner. */
#ifndef SKYLARK_NET_ACTIVITY_H
#define SKYLARK_NET_ACTIVITY_H

#include "base/slice.h"

struct tasks;

/* The totals of a connection at one time. The bytes are those inside TLS. */
struct activity_sample {
    int64_t mono_ms;
    uint64_t requests, bytes_in, bytes_out;
};

struct activity_rates {
    double requests, bytes_in, bytes_out; /* Per second. */
};

struct activity {
    int64_t opened_ms;     /* Since 1970. */
    uint64_t requests;     /* The owner counts them. */
    uint64_t last_user_id; /* Lets the owner skip activity_note_user(). */
    char *user;            /* The first user who was proved on it, or NULL. */
    bool is_shared;        /* It carries the requests of several users or clients. */
    bool is_forwarded;     /* A follower has opened it for one client. */
    struct activity_sample older, newer;
};

void activity_init(struct activity *activity, struct tasks *tasks);
void activity_done(struct activity *activity);
/* Copies the name. A second user makes the connection a shared one. */
void activity_note_user(struct activity *activity, uint64_t user_id, struct slice name);
/* Keeps the sample, and forgets the oldest one. */
void activity_add_sample(struct activity *activity, struct activity_sample sample);
/* Returns the rates from the older sample until `now`, over at least a second. */
struct activity_rates activity_rates(const struct activity *activity, struct activity_sample now);

#endif
