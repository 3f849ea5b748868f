/* inventory.h: the definitions of several brokers, read with requests that Java brokers know too.
 *
 * The caller adds the brokers, asks for their reports, and then for their tables. Thread: loop.
 */
#ifndef SKYLARK_ADMIN_DEFINITIONS_FILE_INVENTORY_H
#define SKYLARK_ADMIN_DEFINITIONS_FILE_INVENTORY_H

#include "admin/definitions_file/decl.h"
#include "admin/definitions_file/differences.h"
#include "admin/definitions_file/history.h"
#include "codec/body/body_definitions.h"

/* One broker, and what it has. */
struct holder {
    struct member member;
    unsigned asked; /* The kinds to read. */
    struct definitions_report report;
    const struct holder *writer; /* Takes the changes for the cluster; see rollout.h. */
    struct reply *failure;       /* NULL if all that was asked has been read. */
    struct decl_set set;         /* Without the kinds that the broker does not support. */
    struct decl_names static_topics;
    bool is_skylark;
    /* With --changes-of: */
    struct applied_files *record; /* NULL if it keeps none. */
    struct history history;       /* Only a writer has one. */
};

struct inventory {
    struct holder *first, *end;
    struct decl_set known_settings;
};

#define INVENTORY_EACH(inventory, h)                                                               \
    for (struct holder *h = (inventory)->first; (h) < (inventory)->end; (h)++)

/* Makes room for so many brokers, which the caller stores at `end`. */
void inventory_init(struct job *j, struct inventory *inventory, size_t capacity);
void inventory_ask_reports(struct job *j, const struct inventory *inventory, job_phase *next);
void inventory_read_reports(struct job *j);
void inventory_ask_tables(struct job *j, const struct inventory *inventory, job_phase *next);
/* Lifts the limit of the job's arena. */
void inventory_read_tables(struct job *j, struct inventory *inventory);

/* Returns whether a change to one of the two brokers reaches the other. */
bool holders_share(const struct holder *a, const struct holder *b);

static inline bool holder_lists(const struct holder *h, enum decl_kind kind)
{
    return h->set.kinds & 1U << kind;
}

/* Returns the sorted names that some broker lists. */
struct decl_names inventory_names(const struct inventory *inventory, enum decl_kind kind,
                                  struct arena *arena);
/* differences.c: adds the differences between the brokers, which belong to one cluster. */
void inventory_compare(const struct inventory *inventory, struct arena *arena,
                       struct differences *out);

#endif
