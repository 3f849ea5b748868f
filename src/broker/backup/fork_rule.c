/* Decides whose backup a store writes after the tier has found that it is a copy, or after the
 * operator has let it take over (T10 in store/tier/README.md).
 *
 * The problem: copied files include the identity, which names a lineage of the backup and its
 * owner. Two stores with one identity would overwrite each other's points.
 *
 * An example: an operator copies a store to try an upgrade. The copy must leave the original's
 * backup alone. If the original is lost later and the copy takes over, it must continue that
 * backup, because a restore looks there.
 *
 * The rule: a copy gets the identity that a restore would give it. Without the operator's word it
 * leaves the lineage, and remembers it as its `source`. With that word it becomes the owner of the
 * original's lineage, whether or not it has run as a copy in between. */
#include "broker/backup/fork_rule.h"

enum fork_role fork_rule_choose(struct fork_facts facts)
{
    if (facts.takes_over) return facts.has_own_fork ? FORK_COMES_BACK : FORK_SUCCEEDS;
    /* Leaving again would overwrite `source`, which is the way back to the original's backup. */
    return facts.has_own_fork ? FORK_STAYS : FORK_LEAVES;
}

/* As in the tier, it also replaces a store that has become the owner since the copy was made. */
static void replace_any_owner(struct backup_identity *identity, struct random *random)
{
    identity->owner = backup_new_id(random);
    identity->replaces = identity->owner;
}

void fork_rule_apply(enum fork_role role, int64_t fork, struct random *random,
                     struct backup_identity *identity)
{
    switch (role) {
    case FORK_STAYS: return;
    case FORK_LEAVES:
        identity->source = identity->lineage;
        identity->replaces = identity->owner;
        identity->owner = backup_new_id(random);
        identity->lineage = backup_new_id(random);
        identity->is_copy = true;
        break;
    case FORK_SUCCEEDS:
        /* The successor of a copy is still a copy of the original. */
        identity->source = identity->lineage;
        replace_any_owner(identity, random);
        break;
    case FORK_COMES_BACK:
        /* There is no source if the original had no backup yet. */
        if (identity->source) identity->lineage = identity->source;
        identity->is_copy = false;
        replace_any_owner(identity, random);
        break;
    }
    identity->fork = fork;
}
