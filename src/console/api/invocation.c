#include "console/api/invocation.h"

#include "base/shell_word.h"

#define DEFAULT_NAMESRV "127.0.0.1:9876"

enum { LINE_MAX_BYTES = 128 << 10 };

/* --- Values --- */

static const struct param *find_option(const struct param *table, const char *name)
{
    for (; table && table->name; table++) {
        if (!strcmp(table->name, name)) return table;
    }
    return NULL;
}

/* Returns the param that gets the argument; NULL if none does, or if it is a switch that is off. */
static const struct param *receiver(const struct api_route *route, const struct api_argument *a)
{
    const struct param *option = api_param_option(route, a->param);
    bool is_off = option && option->kind == PARAM_SWITCH && slice_eq(a->value, SLICE("false"));
    return is_off ? NULL : option;
}

/* A search needs all rows. */
static struct admin_first_rows first_rows_of(const struct api_selection *selection)
{
    if (selection->search.n || selection->page > INT32_MAX / API_PAGE_SIZE_MAX)
        return (struct admin_first_rows){0};
    return (struct admin_first_rows){(int32_t)(selection->page * selection->page_size),
                                     selection->sort, selection->is_descending};
}

void api_invocation_fill(struct api_input *input, const char *command,
                         struct admin_run_request *out)
{
    const struct api_route *route = input->route;
    const struct param *table = api_command_params(command);
    struct admin_value *values =
        arena_take(&input->arena, (input->arguments.count + 1) * sizeof *values);
    size_t count = 0;
    for (size_t i = 0; i < input->arguments.count; i++) {
        const struct api_argument *argument = &input->arguments.items[i];
        const struct param *option = receiver(route, argument);
        if (argument->param->is_broker) out->options.broker = argument->value;
        if (option && find_option(table, option->name))
            values[count++] = (struct admin_value){option->name, argument->value};
    }
    if (route->fixed_option && !strcmp(command, route->command))
        values[count++] = (struct admin_value){route->fixed_option, slice_text(route->fixed_value)};
    if (route->list) out->options.first_rows = first_rows_of(&input->selection);
    out->command = command;
    out->values = values;
    out->value_count = count;
}

/* --- The line --- */

struct line {
    struct buf options, words;
    bool has_dashed_word;
};

static void put_word(struct buf *out, struct slice word)
{
    buf_put_u8(out, ' ');
    shell_word_put(out, word);
}

static const char *concealment(const struct api_route *route, const struct admin_run_request *run,
                               const struct admin_value *value)
{
    for (const struct api_param *p = route->params; p && p->name; p++) {
        const struct param *option = p->shown_as || p->conceal ? api_param_option(route, p) : NULL;
        if (option && !strcmp(option->name, value->name))
            return p->shown_as ?: p->conceal(run->values, run->value_count, value->value);
    }
    return NULL;
}

/* A replacement that starts with a dash is an option, whatever it replaces. */
static void add_to_line(struct line *line, const struct param *option, struct slice value,
                        const char *replacement)
{
    if (replacement) {
        buf_printf(*replacement == '-' ? &line->options : &line->words, " %s", replacement);
    } else if (param_is_word(option)) {
        line->has_dashed_word |= slice_starts(value, SLICE("-"));
        put_word(&line->words, value);
    } else {
        buf_put_text(&line->options, " --");
        buf_put_text(&line->options, option->name);
        if (option->kind != PARAM_SWITCH) put_word(&line->options, value);
    }
}

static void add_servers(struct buf *out, const struct api_options *options, struct slice broker)
{
    if (broker.p) {
        buf_put_text(out, " -b");
        put_word(out, broker);
    }
    if (strcmp(options->namesrv, DEFAULT_NAMESRV) != 0) {
        buf_put_text(out, " -n");
        put_word(out, slice_text(options->namesrv));
    }
    if (options->tls) buf_put_text(out, " --tls");
}

static void put_arguments(const struct line *line, struct buf *out)
{
    if (!line->has_dashed_word) buf_put_slice(out, buf_slice(&line->words));
    buf_put_slice(out, buf_slice(&line->options));
    if (line->has_dashed_word) buf_printf(out, " --%.*s", SLICE_ARG(buf_slice(&line->words)));
}

void api_invocation_print(struct api_input *input, const struct api_options *options,
                          struct buf *out)
{
    const struct api_route *route = input->route;
    struct admin_run_request run = {NULL};
    struct line line = {BUF_EMPTY, BUF_EMPTY, false};
    api_invocation_fill(input, route->command, &run);
    for (const struct param *p = api_command_params(run.command); p && p->name; p++) {
        for (const struct admin_value *v = run.values; v < run.values + run.value_count; v++) {
            if (!strcmp(v->name, p->name))
                add_to_line(&line, p, v->value, concealment(route, &run, v));
        }
    }
    add_servers(&line.options, options, run.options.broker);
    buf_put_text(out, "skylark admin ");
    buf_put_text(out, run.command);
    if (line.options.n + line.words.n > LINE_MAX_BYTES)
        buf_put_text(out, " --help");
    else
        put_arguments(&line, out);
    buf_done(&line.options);
    buf_done(&line.words);
}
