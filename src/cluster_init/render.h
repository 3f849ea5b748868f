/* render.h: fills in a template of host/ for one host. No I/O. */
#ifndef SKYLARK_CLUSTER_INIT_RENDER_H
#define SKYLARK_CLUSTER_INIT_RENDER_H

#include "cluster_init/plan.h"

struct render_input {
    const struct plan *plan;
    const char *host;
    bool has_backup_ca;
};

/* Appends the text with each known @NAME@ replaced. Other names stay, for the install script. */
void render_template(const char *text, const struct render_input *input, struct buf *out);

#endif
