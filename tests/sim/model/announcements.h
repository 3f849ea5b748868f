/* announcements.h: the losses that commands have warned of. A warning excuses as many earlier
 * messages of one reader as it has counted. */
#ifndef SKYLARK_TESTS_SIM_MODEL_ANNOUNCEMENTS_H
#define SKYLARK_TESTS_SIM_MODEL_ANNOUNCEMENTS_H

#include "sim/model/model.h"

enum { ANNOUNCEMENTS_MAX = 64 };

struct announcements {
    struct model *model;
    int count;
    struct announcement {
        int topic, reader;
        int sends;    /* that the history had */
        int messages; /* SENDS_MAX: the command could not count them. */
    } each[ANNOUNCEMENTS_MAX];
};

/* Returns how many messages a command's output says that the group loses, at most SENDS_MAX. */
int announcements_count(const char *output, const char *group);
void announcements_add(struct announcements *all, int topic, int reader, int messages);
/* Waits until no reader lacks more than was announced, and else reports a violation. */
void announcements_check(struct announcements *all);

#endif
