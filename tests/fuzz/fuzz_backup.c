/* Every decoder of the backup gets the input: a point, state changes, a description, an identity.
 */
#include "fuzz/fuzz.h"

#include "backup/files.h"
#include "backup/format.h"
#include "store/backup/description.h"

enum { FILE_LIMIT_BYTES = 1 << 16 };

static void use_point(struct backup_point *point)
{
    char key[OBJECT_KEY_BYTES];
    struct buf again = BUF_EMPTY;
    backup_point_prune_runs(point);
    for (enum backup_stream s = 0; s < BACKUP_STREAMS; s++) {
        backup_object_key("p/", point, s, point->streams[s].first, key);
        FUZZ_EXPECT(!backup_is_garbage("p/", point, s, key));
        backup_is_garbage("p/", point, s, point->address);
    }
    backup_point_encode(point, &again);
    FUZZ_EXPECT(!backup_point_decode(buf_slice(&again), point));
    buf_done(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct slice input = slice_of(p, n);
    struct backup_point point = {0};
    struct backup_files files = {0};
    err_free(backup_point_decode(input, &point));
    if (point.number) use_point(&point);
    backup_point_done(&point);
    err_free(backup_files_apply(&files, input, FILE_LIMIT_BYTES));
    backup_files_done(&files);
    err_free(description_decode(input, &(struct store_options){0}, &(struct store_description){0}));
    err_free(backup_identity_decode(input, &(struct backup_identity){0}));
    return 0;
}
