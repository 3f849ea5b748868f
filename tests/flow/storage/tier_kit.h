/* tier_kit.h: a fake bucket for the brokers of a flow test, and ways to move messages into it. */
#ifndef SKYLARK_TESTS_FLOW_STORAGE_TIER_KIT_H
#define SKYLARK_TESTS_FLOW_STORAGE_TIER_KIT_H

#include "flow/replication/pair_kit.h"
#include "kit/fake_object_store.h"

#define EVERY_HOUR                                                                                 \
    "deleteWhen=00;01;02;03;04;05;06;07;08;09;10;11;12;13;14;15;16;17;18;19;20;21;22;23"
/* Each full log file is due at once. */
#define TIER_SETTINGS                                                                              \
    "mappedFileSizeCommitLog=65536", "fileReservedTime=0", "cleanResourceInterval=500",            \
        "maxHashSlotNum=100", "maxIndexNum=1000", EVERY_HOUR

/* All brokers that start between tiered_begin() and tiered_end() use this link. */
extern struct fake_bucket_link tiered_link;

void tiered_begin(void);
void tiered_end(void);

/* Sends "m0", "m1" and so on to a queue. The body is also the key, and the tag is even or odd. */
void tiered_send(struct flow *f, const char *topic, int32_t queue_id, int count);

/* Fills some log files with another topic. Returns the earlier end of the log. */
int64_t tiered_fill(struct flow *f);

/* Returns when all messages so far have left the broker's log. */
void tiered_push_out(struct flow *f);

/* Returns whether the broker's disk has the first log file. */
bool tiered_has_first_file(struct flow *f);

/* Returns the text of a finding of the broker, or an empty one. */
struct slice tiered_finding(struct flow *f, const char *name);

#endif
