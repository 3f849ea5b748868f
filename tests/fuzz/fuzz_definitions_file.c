/* The reader of a definitions file. What it accepts is written, and must read back the same.
 * The input is also tried as a record of applied files. */
#include "admin/definitions_file/file.h"
#include "admin/definitions_file/history.h"
#include "base/log.h"
#include "fuzz/fuzz.h"

/* YAML takes no longer key on one line, and aliases can expand beyond the size of a file. */
enum { ROUND_TRIP_MAX_BYTES = 1024 };

static const char *read_variable(const char *name)
{
    return name;
}

static bool rewrite(struct slice text, struct buf *out)
{
    static const struct admin_call environment = {.read_variable = read_variable};
    struct arena arena = {.limit = SIZE_MAX};
    struct decl_file file = {"f", &environment, &arena};
    err_t e = decl_file_parse(&file, text);
    FUZZ_EXPECT(!e || err_code(e) == ERR_CONFIG);
    if (!e) decl_file_write(&file.set, &arena, out);
    err_free(e);
    arena_done(&arena);
    return out->n;
}

static void use_record(struct slice bytes)
{
    struct applied_files record;
    err_t e = applied_files_decode(bytes, &record);
    if (e) {
        err_free(e);
        return;
    }
    struct arena arena = {.limit = SIZE_MAX};
    struct decl_set set = {0};
    struct buf written = BUF_EMPTY;
    decl_add(&set, DECL_TOPIC, SLICE("T"), &arena);
    struct history history = history_of_file(&set, SLICE("helm"), &arena);
    history_set_record(&history, record);
    history_complete(&history, &arena);
    applied_files_encode(&history.record, &written);
    FUZZ_EXPECT(!applied_files_decode(buf_slice(&written), &record));
    history_set_record(&history, record);
    FUZZ_EXPECT(history.is_unchanged);
    buf_done(&written);
    arena_done(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct buf first = BUF_EMPTY, second = BUF_EMPTY;
    log_set_level(LOG_ERROR);
    use_record(slice_of(p, n));
    if (rewrite(slice_of(p, n), &first) && first.n <= ROUND_TRIP_MAX_BYTES) {
        FUZZ_EXPECT(rewrite(buf_slice(&first), &second));
        FUZZ_EXPECT(slice_eq(buf_slice(&first), buf_slice(&second)));
    }
    buf_done(&first);
    buf_done(&second);
    return 0;
}
