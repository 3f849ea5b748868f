/* resume.h: the mark of an incomplete restore, which says how much of the log is on disk.
 * These functions block. Thread: the restore's loop. */
#ifndef SKYLARK_STORE_BACKUP_RESUME_H
#define SKYLARK_STORE_BACKUP_RESUME_H

#include "store/backup.h"
#include "store/log/log_folders.h"

/* Reads zeros if the mark is torn, or is for other log folders; `out_is_valid` is then false. */
err_t resume_read(struct file *mark, const struct log_folders *folders, struct restored_log *out,
                  bool *out_is_valid) MUST_CHECK;
err_t resume_write(struct file *mark, const struct log_folders *folders,
                   const struct restored_log *log) MUST_CHECK;
/* Removes what a restore writes, except the mark and the log files that begin in `kept`. */
err_t resume_clear(struct fs *fs, const char *root, const struct log_folders *folders,
                   const struct restored_log *kept) MUST_CHECK;

#endif
