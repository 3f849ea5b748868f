/* planted_bugs.h: bugs that can be put into the replicas, to show that the checkers find them.
 *
 * They sit between the product's object files (the linker's --wrap), so the product has no switch.
 */
#ifndef SKYLARK_TESTS_SIM_PLANTED_BUGS_H
#define SKYLARK_TESTS_SIM_PLANTED_BUGS_H

enum planted_bug {
    BUG_NONE,
    BUG_CONFIRM_ALONE,     /* The leader confirms without waiting for its followers' reports. */
    BUG_SHRINK_EARLY,      /* The leader shrinks its in-sync set without etcd's agreement. */
    BUG_ELECT_OUTSIDE_SET, /* A replica stands for election although it is not in the set. */
    BUG_COUNT,
};

extern const char *const planted_bug_names[BUG_COUNT];
/* The bug that is in effect. */
extern enum planted_bug planted_bug;

#endif
