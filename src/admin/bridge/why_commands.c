/* why_commands.c: `why mirror` and `why rule`. */
#include "admin/bridge/bridge.h"

static void explain_mirror(struct job *j)
{
    bridge_why(j, BRIDGE_MIRROR);
}

static void explain_rule(struct job *j)
{
    bridge_why(j, BRIDGE_RULE);
}

const struct command why_bridge_commands[] = {
    {.name = "why mirror",
     .params = bridge_name_params,
     .start = explain_mirror,
     .hints = bridge_hints,
     .summary = "Explain why a mirror lags, or is not safe to cut over."},
    {.name = "why rule",
     .params = bridge_name_params,
     .start = explain_rule,
     .hints = bridge_hints,
     .summary = "Explain why a rule lags or does not deliver."},
    {.name = NULL},
};
