/* log_tag.h: marks the log lines of one thread. Threads: any. */
#ifndef SKYLARK_BASE_LOG_TAG_H
#define SKYLARK_BASE_LOG_TAG_H

/* Appends `fields`, such as " shard=1", to each line that the calling thread logs from now on. The
 * text is short, and must stay valid while it is set. NULL appends nothing. */
void log_tag_thread(const char *fields);

#endif
