/* A text, a template's values, the properties of a message, and its body. The text is tried as a
 * path, and as a template for each place; a result must fit its place. */
#include "fuzz/fuzz.h"

#include "event/json_path.h"
#include "event/template.h"

enum { RESULT_MAX_BYTES = 1 << 16 };

static void expect_position(err_t e)
{
    FUZZ_EXPECT(err_code(e) == ERR_INVALID && strstr(err_text(e), " at character "));
    err_free(e);
}

/* Returns the slashes before the query. */
static size_t count_segments(struct slice url)
{
    size_t count = 0;
    for (size_t i = 0; i < url.n && url.p[i] != '?'; i++)
        count += url.p[i] == '/';
    return count;
}

static void expect_fit(enum template_place place, struct slice text, struct slice result)
{
    if (place == TEMPLATE_JSON && !json_is_valid(result)) {
        struct arena arena = ARENA_EMPTY;
        struct json_fault fault;
        FUZZ_EXPECT(!json_value_read(result, 0, &arena, &fault) && fault.is_limit);
        arena_done(&arena);
    }
    if (place != TEMPLATE_URL && place != TEMPLATE_HEADER) return;
    for (size_t i = 0; i < result.n; i++)
        FUZZ_EXPECT(result.p[i] >= ' ' && result.p[i] <= '~');
    if (place == TEMPLATE_URL && !memchr(text.p, '?', text.n))
        FUZZ_EXPECT(count_segments(result) <= count_segments(text));
}

static void try_template(struct slice text, struct slice values, enum template_place place,
                         struct event *event)
{
    struct template *template;
    err_t e = template_compile(text, values, place, &template);
    if (e) {
        expect_position(e);
        return;
    }
    struct buf out = BUF_EMPTY;
    e = template_render(template, event, RESULT_MAX_BYTES, &out);
    FUZZ_EXPECT(out.n <= (e ? 0 : RESULT_MAX_BYTES));
    if (!e) expect_fit(place, text, buf_slice(&out));
    err_free(e);
    buf_done(&out);
    template_free(template);
}

static void try_path(struct slice text, struct event *event)
{
    struct json_path *path;
    err_t e = json_path_compile(text, &path);
    if (e) {
        expect_position(e);
        return;
    }
    struct buf out = BUF_EMPTY;
    bool is_json = false;
    err_free(json_path_render(path, event, RESULT_MAX_BYTES, &out, &is_json));
    if (is_json) expect_fit(TEMPLATE_JSON, text, buf_slice(&out));
    buf_done(&out);
    json_path_free(path);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct slice rest = slice_of(p, n), text = fuzz_take(&rest), values = fuzz_take(&rest);
    struct message message = {.topic = SLICE("T"), .properties = fuzz_take(&rest)};
    message.body = rest;
    struct event event;
    event_open(&event, &message);
    try_path(text, &event);
    for (enum template_place place = TEMPLATE_JSON; place <= TEMPLATE_HEADER; place++)
        try_template(text, values, place, &event);
    event_close(&event);
    return 0;
}
