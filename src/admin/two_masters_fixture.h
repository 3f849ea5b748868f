/* two_masters_fixture.h: a name server and the brokers a and b, which answer by a script. */
#ifndef SKYLARK_ADMIN_TWO_MASTERS_FIXTURE_H
#define SKYLARK_ADMIN_TWO_MASTERS_FIXTURE_H

#include "admin/session_fixture.h"

enum { NAMES, A, B };

/* Each broker answers as in commands_fixture.h, except for the requests that its lines name. */
struct cluster *two_masters_start(const struct line *a, const struct line *b);

/* Runs a command, and looks for each part in its output, with runs of spaces made one. */
void expect_parts(struct cluster *c, const char *line, enum admin_status status,
                  const char *const *parts);
#define EXPECT_PARTS(c, line, status, ...)                                                         \
    expect_parts(c, line, status, (const char *const[]){__VA_ARGS__, NULL})

#endif
