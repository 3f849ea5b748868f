#include "object_store/s3/probe.h"

static const struct {
    const char *header;
    bool ends_with_versioning;
} conditions[] = {
    [S3_IF_NONE_MATCH] = {"if-none-match:*", false},
    [S3_GCS_GENERATION] = {"x-goog-if-generation-match:0", false},
    [S3_OSS_FORBID] = {"x-oss-forbid-overwrite:true", true},
    [S3_COS_FORBID] = {"x-cos-forbid-overwrite:true", true},
};

const char *s3_condition_header(enum s3_condition condition)
{
    return conditions[condition].header;
}

bool s3_probe_allows(const struct s3_probe *probe, bool if_absent)
{
    return probe->stage >= (if_absent ? S3_PROBE_DONE : S3_PROBE_CONDITION);
}

bool s3_probe_advance(struct s3_probe *probe, enum s3_probe_outcome outcome)
{
    struct s3_dialect *dialect = &probe->dialect;
    bool tests_checksum = probe->stage == S3_PROBE_CHECKSUM;
    if (outcome == (tests_checksum ? S3_STORED : S3_EXISTED)) {
        probe->stage++;
    } else if (tests_checksum && !dialect->uses_md5) {
        dialect->uses_md5 = true;
    } else if (!tests_checksum && dialect->condition + 1 < sizeof conditions / sizeof *conditions) {
        dialect->condition++;
    } else {
        *probe = (struct s3_probe){0};
        return false;
    }
    return true;
}

void s3_probe_expire(struct s3_probe *probe)
{
    if (conditions[probe->dialect.condition].ends_with_versioning)
        probe->stage = S3_PROBE_CONDITION;
}
