/* probe.h: finds the checksum and the condition that a server takes for a PUT.
 *
 * The caller uploads one small object in the probe's dialect and reports the outcome, until the
 * probe allows the real upload. A request that fails for a passing reason is not reported, so the
 * probe resumes there: GCS and R2 throttle writes to one name. No I/O. Thread: one at a time.
 */
#ifndef SKYLARK_OBJECT_STORE_S3_PROBE_H
#define SKYLARK_OBJECT_STORE_S3_PROBE_H

#include <stdbool.h>

/* The ways to forbid an overwrite, in the order in which they are tried. */
enum s3_condition { S3_IF_NONE_MATCH, S3_GCS_GENERATION, S3_OSS_FORBID, S3_COS_FORBID };

struct s3_dialect {
    enum s3_condition condition;
    bool uses_md5; /* Otherwise CRC-32, which costs far less. R2 refuses both together. */
};

enum s3_probe_stage { S3_PROBE_CHECKSUM, S3_PROBE_CONDITION, S3_PROBE_DONE };

/* Starts as zeros. In the first stage its PUT has no condition, and so creates the object. */
struct s3_probe {
    enum s3_probe_stage stage;
    struct s3_dialect dialect;
};

enum s3_probe_outcome { S3_STORED, S3_EXISTED, S3_REJECTED };

/* Returns "name:value". */
const char *s3_condition_header(enum s3_condition condition);

/* Returns whether enough is known for such a PUT. */
bool s3_probe_allows(const struct s3_probe *probe, bool if_absent);

/* Returns false if the stage has nothing left to try. The probe then begins again. */
bool s3_probe_advance(struct s3_probe *probe, enum s3_probe_outcome outcome);

/* Call it once the waiting PUTs are sent. OSS and COS silently ignore their condition as soon as
 * someone turns on versioning, so there each later one needs a new proof. */
void s3_probe_expire(struct s3_probe *probe);

#endif
