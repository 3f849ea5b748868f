/* shell_word.h: puts users' text into a command that a person will copy. Thread: any. */
#ifndef SKYLARK_BASE_SHELL_WORD_H
#define SKYLARK_BASE_SHELL_WORD_H

#include "base/buf.h"

/* Appends one word that sh and bash read as exactly these bytes, which contain no NUL. It is valid
 * UTF-8 on one line, without any character that a terminal or an editor would act on. */
void shell_word_put(struct buf *out, struct slice word);

#endif
