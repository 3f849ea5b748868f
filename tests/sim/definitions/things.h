/* things.h: the definitions that the model changes, and the requests for that.
 *
 * Each holds one number, which names the change that wrote it. In the texts of a request, '@'
 * stands for the name and '#' for that number.
 */
#ifndef SKYLARK_TESTS_SIM_DEFINITIONS_THINGS_H
#define SKYLARK_TESTS_SIM_DEFINITIONS_THINGS_H

#include <stdbool.h>
#include <stdint.h>

struct request_text {
    int32_t code;       /* 0: there is no such request */
    const char *fields; /* "NAME=value&...", or NULL */
    const char *body;   /* with ' in place of ", or NULL */
};

/* An update never creates. */
enum action { CREATE, UPDATE, DELETE, ACTIONS };

struct thing_kind {
    struct request_text changes[ACTIONS], read;
    const char *label;   /* precedes the number in the reply to `read` */
    bool survives_forks; /* Its last change holds also after a restore of etcd. */
};

struct thing {
    const char *name;
    const struct thing_kind *kind;
};

/* The topics that get messages come first, and the bridges last. */
enum { TOPICS = 4, BRIDGES = 3, THINGS = 16 };
extern const struct thing things[THINGS];

#endif
