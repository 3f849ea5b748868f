/* switch.h: lets the environment negate one comparison of a program.
 *
 * sites.py rewrites `a < b` as `(IS_NEGATED("FILE:LINE:COLUMN") != (a < b))` in a copy of the
 * source. NEGATED_SITE names the site to negate. Each site that runs appends its name to the file
 * that REACHED_SITES names.
 */
#ifndef SKYLARK_TESTS_NEGATIONS_SWITCH_H
#define SKYLARK_TESTS_NEGATIONS_SWITCH_H

#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum site_state { SITE_UNREACHED, SITE_PLAIN, SITE_NEGATED };

static inline enum site_state site_reach(const char *site)
{
    int saved_errno = errno; /* It may be an operand. */
    const char *negated = getenv("NEGATED_SITE"), *path = getenv("REACHED_SITES");
    FILE *file = path ? fopen(path, "a") : NULL;
    if (file) {
        fprintf(file, "%s\n", site);
        fclose(file);
    }
    errno = saved_errno;
    return negated && !strcmp(negated, site) ? SITE_NEGATED : SITE_PLAIN;
}

#define IS_NEGATED(site)                                                                           \
    ({                                                                                             \
        static enum site_state site_state;                                                         \
        if (site_state == SITE_UNREACHED) site_state = site_reach(site);                           \
        site_state == SITE_NEGATED;                                                                \
    })

#endif
