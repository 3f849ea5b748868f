#include "broker/feature.h"

const struct feature dedup_feature = {.leader_only = true};
