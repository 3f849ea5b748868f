/* absence_rows.h: the records of absences.h in the class file. Thread: broker loop. */
#ifndef SKYLARK_BROKER_CLASSES_SHARE_ABSENCE_ROWS_H
#define SKYLARK_BROKER_CLASSES_SHARE_ABSENCE_ROWS_H

#include "broker/classes/share/absences.h"

struct stored_absences {
    struct stored_absence *items;
    size_t count;
};

extern const struct bean stored_absence_bean;

/* Returns the rows, which borrow from the table. */
struct stored_absences absence_rows_describe(const struct classes *table, struct arena *arena);

/* Adds the records. Errors: BODY, INVALID; the caller then frees all records. */
err_t absence_rows_load(struct classes *table, const struct stored_absences *rows) MUST_CHECK;

#endif
