/* delayed.h: the state of a request in quota_delay(). Internal to this directory. */
#ifndef SKYLARK_BROKER_QUOTA_DELAYED_H
#define SKYLARK_BROKER_QUOTA_DELAYED_H

#include "broker/quota/delay.h"

struct delayed {
    struct waiter waiter;
    struct quota_resume resume;
    struct broker *broker;
    struct quota_usage *tenant; /* NULL for a server. */
    struct list_node in_readers;
    struct quota_reader *reader; /* NULL for a send. */
};

/* Does what quota_delay() does, and returns NULL for false. */
struct delayed *delayed_start(struct broker *b, struct call *call,
                              const struct quota_resume *resume);

#endif
