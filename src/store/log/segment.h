/* segment.h - names of files that follow one another: the position of the first byte, in 20 digits.
 * Threads  any */
#ifndef SKYLARK_STORE_SEGMENT_H
#define SKYLARK_STORE_SEGMENT_H

#include "os/file.h"

enum { FILE_NAME_DIGITS = 20, PATH_BYTES = 1024 };

/* "folder/00000000000000001024" */
void segment_path(char out[static PATH_BYTES], const char *folder, int64_t start);
/* Reads a name of 20 digits; false for any other name. */
bool segment_start(const char *name, int64_t *out);
/* Reports what a start does with a file that is empty or too short. */
void segment_tell_short(const char *path, int64_t bytes, bool removed);

#endif
