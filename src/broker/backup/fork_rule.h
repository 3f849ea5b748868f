/* fork_rule.h: gives the backup's identity to a store that was copied, or that takes over.
 * fork_rule.c states the rule. No I/O. Thread: any. */
#ifndef SKYLARK_BROKER_BACKUP_FORK_RULE_H
#define SKYLARK_BROKER_BACKUP_FORK_RULE_H

#include "backup/writer.h"

struct fork_facts {
    bool takes_over;   /* The operator has said that this store replaces the original. */
    bool has_own_fork; /* An earlier fork of this very store, and not of its source, has made the
                        * identity. */
};

enum fork_role {
    FORK_STAYS,      /* It has left the original's backup before. */
    FORK_LEAVES,     /* It begins a backup of its own, marked as that of a copy. */
    FORK_SUCCEEDS,   /* It continues the backup that its files name, as the new owner. */
    FORK_COMES_BACK, /* It returns to the backup that it had left, as the new owner. */
};

enum fork_role fork_rule_choose(struct fork_facts facts);

/* Changes the identity for that role. `fork` is the tier's new lineage. */
void fork_rule_apply(enum fork_role role, int64_t fork, struct random *random,
                     struct backup_identity *identity);

#endif
