/* A request to the HTTP API, as four lines: method, path, query and body. The bytes are also a
 * stranger's text in a CSV cell. */
#include "fuzz/fuzz.h"

#include "base/utf8.h"
#include "console/api/invocation.h"
#include "console/api/list.h"

static void check_line(struct api_input *input)
{
    struct buf line = BUF_EMPTY;
    api_invocation_print(input, &(struct api_options){.namesrv = "10.0.0.1:9876"}, &line);
    FUZZ_EXPECT(utf8_is_valid(buf_slice(&line)));
    for (size_t i = 0; i < line.n; i++) {
        FUZZ_EXPECT(line.p[i] >= ' ' && line.p[i] != 0x7f);
    }
    buf_done(&line);
}

static void check_csv(const struct api_selection *selection, struct slice text)
{
    static const struct column columns[] = {{"topic", CELL_TEXT}};
    struct arena arena = ARENA_EMPTY;
    struct outcome outcome;
    struct buf csv = BUF_EMPTY;
    outcome_init(&outcome, &arena);
    struct table *table = OUTCOME_TABLE(&outcome, "topics", columns);
    row_text(table, text);
    row_none(table);
    FUZZ_EXPECT(api_list_select(table, selection) <= 2);
    api_list_write_csv(table, &csv);
    FUZZ_EXPECT(utf8_is_valid(buf_slice(&csv)));
    FUZZ_EXPECT(!slice_starts(buf_slice(&csv), SLICE("topic\r\n\"=")));
    buf_done(&csv);
    arena_done(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    uint8_t *copy = fuzz_copy(p, n);
    struct api_request request = {.content_type = SLICE("application/json"),
                                  .body = slice_of(copy, n)};
    struct api_input input;
    slice_split(&request.body, '\n', &request.method);
    slice_split(&request.body, '\n', &request.path);
    slice_split(&request.body, '\n', &request.query);
    err_t e = api_input_read(&request, &input);
    FUZZ_EXPECT(!e || (input.status >= 400 && input.status <= 415));
    if (!e && input.route->command) check_line(&input);
    if (!e && input.route->list) check_csv(&input.selection, request.query);
    err_free(e);
    api_input_done(&input);
    free(copy);
    return 0;
}
