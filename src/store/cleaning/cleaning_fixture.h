/* cleaning_fixture.h: a store with small log files, which are cleaned every ten seconds. */
#ifndef SKYLARK_STORE_CLEANING_CLEANING_FIXTURE_H
#define SKYLARK_STORE_CLEANING_CLEANING_FIXTURE_H

#include "store/trace_fixture.h"

/* A log file has room for four records. */
enum { FILE_BYTES = 4096, RECORD = 1000, ROUND_MS = 10000, HOUR_MS = 3600000 };
/* Percentages of the disk. */
enum { NEEDS_FORCE = 88, TOO_FULL = 95 };

/* Returns a traced fixture that is not open yet. Its files expire after an hour, at any time of
 * day, and may be deleted by force. */
struct store_fixture *cleaning_fixture_new(void);
/* Opens the store, writes three full files and one more record of topic T, and lets time pass
 * until just after a round of cleaning. The checkpoint then covers all records. */
void cleaning_fixture_start(struct store_fixture *f);
void cleaning_fixture_run_rounds(struct store_fixture *f, int rounds);
/* Lets so much time pass, and returns how many rounds began in it. */
int cleaning_fixture_count_rounds(struct store_fixture *f, int64_t ms);
/* Returns how many log files have been deleted. */
int64_t cleaning_fixture_deleted(struct store_fixture *f);
/* Expects that an append is refused for lack of space, with this text in the error. */
void cleaning_fixture_expect_refusal(struct store_fixture *f, const char *text);

#endif
