#include "flow/bridges/event_log.h"

#include "base/buf.h"
#include "base/log.h"

static struct buf lines;

static void add_line(void *ctx, enum log_level level, const char *text)
{
    (void)ctx;
    (void)level;
    buf_printf(&lines, "%s\n", text);
}

void event_log_start(void)
{
    static const struct log_sink sink = {.level = LOG_INFO, .line = add_line};
    buf_clear(&lines);
    log_set_sink(&sink);
}

int event_log_count(const char *text)
{
    int count = 0;
    for (size_t at = 0; at < lines.n; at++)
        count += slice_starts(slice_skip(buf_slice(&lines), at), slice_text(text));
    return count;
}

void event_log_stop(void)
{
    log_set_sink(NULL);
    buf_done(&lines);
}
