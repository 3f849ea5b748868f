/* state.h: what the files of this directory share. Thread: loop. */
#ifndef SKYLARK_ADMIN_LOSS_STATE_H
#define SKYLARK_ADMIN_LOSS_STATE_H

#include "admin/loss/loss.h"

struct counted_change {
    struct loss_change change;
    bool was_answered; /* A broker has said whether the change keeps less, */
    bool keeps_less;   /* and it does on one of them. */
};

struct job_losses {
    BEAN_LIST(struct loss) list;
    BEAN_LIST(struct slice) notices; /* The old and new values of what keeps less. */
    BEAN_LIST(struct counted_change) changes;
    size_t first, end;      /* The changes that are being counted. */
    struct replies replies; /* The caller's. */
    struct replies uncounted;
    job_phase *after_count, *after_check;
    bool was_shown;
};

struct job_losses *losses_of(struct job *j);
/* Writes the text to the standard error, once. It is no loss, and needs no consent. */
void loss_print_notice(struct job *j, struct slice text);

#endif
