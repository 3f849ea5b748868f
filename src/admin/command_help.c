/* What commands say about themselves: help, and the page of all of them. */
#include "admin/command.h"
#include "admin/loss/loss.h"

#include "admin/shape.h"
#include "base/help_text.h"
#include "base/map.h"
#include "base/printable.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

static const char exit_help[] =
    "Exit status: 0 success, 1 error response (or one of several brokers did not\n"
    "respond), 2 usage error, 3 no server responded.\n";

static const char credentials_help[] =
    "\n## Credentials\n\n"
    "Requests are signed with the first of these that exists. Half a pair is an error, and a file\n"
    "with a secret that other users can read gets a warning.\n\n"
    "1. `--credentials FILE`: YAML with the lines `accessKey: NAME` and `secretKey: SECRET`.\n"
    "2. The profile named by `--profile` or `SKYLARK_PROFILE`: its keys `accessKey` and\n"
    "   `secretKey`, or `credentials`, the path of such a file.\n"
    "3. The environment variables `SKYLARK_ACCESS_KEY` and `SKYLARK_SECRET_KEY`.\n"
    "4. Called as `mqadmin`: `conf/tools.yml` below `ROCKETMQ_HOME`.\n\n"
    "A profile's key `tlsConfig` is the default of `--tls-config`.\n"
    "Profiles are sections of `~/.config/skylark/profiles`, or of the file in `SKYLARK_PROFILES`:\n\n"
    "    [production]\n"
    "    namesrv = 10.0.0.1:9876\n"
    "    credentials = ~/production.yml\n";

bool command_belongs(const struct command *c, struct slice noun)
{
    struct slice name = slice_text(c->name);
    return !noun.n || (slice_starts(name, noun) && name.n > noun.n && name.p[noun.n] == ' ');
}

/* --- entries --- */

enum { TERM_COLUMNS = 30 };

static void put_fitted(struct buf *out, struct buf *text)
{
    help_text_put(out, buf_slice(text));
    buf_done(text);
}

/* A long term gets a line of its own. */
static void put_entry(struct buf *out, struct slice term, const char *meaning, const char *suffix)
{
    struct buf text = BUF_EMPTY;
    if (term.n > TERM_COLUMNS) buf_printf(&text, "%.*s\n", SLICE_ARG(term));
    buf_printf(&text, "%-*.*s  %s%s\n", TERM_COLUMNS, term.n > TERM_COLUMNS ? 0 : (int)term.n, (const char *)term.p, meaning, suffix);
    put_fitted(out, &text);
}

/* --- options --- */

/* `c` is NULL for an option of all commands. */
static bool find_alias(const struct command *c, const struct param *p,
                       char out[static PARAM_ALIAS_BYTES])
{
    return c && !command_is_mqadmin(c) && !param_is_word(p) && param_alias(p, out);
}

static void put_option(struct buf *out, const struct command *c, const struct param *p)
{
    char alias[PARAM_ALIAS_BYTES];
    struct buf left = BUF_EMPTY;
    if (p->letter) buf_printf(&left, "  -%s, --%s", p->letter, p->name);
    else buf_printf(&left, "      --%s", p->name);
    if (find_alias(c, p, alias)) buf_printf(&left, ", --%s", alias);
    if (p->kind != PARAM_SWITCH) buf_printf(&left, " %s", p->argument);
    put_entry(out, buf_slice(&left), p->help ? p->help : "", p->kind == PARAM_NEEDED ? " (required)" : "");
    buf_done(&left);
}

static bool is_option(const struct param *p) { return !param_is_word(p); }

static bool own_letter(const struct command *c, const struct param *common)
{
    for (const struct param *p = c->params; p && p->name; p++)
        if ((p->letter && common->letter && !strcmp(p->letter, common->letter)) || !strcmp(p->name, common->name)) return true;
    return false;
}

static bool has_own_option(const struct command *c, const char *name)
{
    for (const struct param *p = c->params; p && p->name; p++)
        if (is_option(p) && !strcmp(p->name, name)) return true;
    return false;
}

static void put_common(struct buf *out, const struct command *c)
{
    for (const struct param *p = common_params; p->name; p++) {
        struct param shown = *p;
        if (!p->help || (!strcmp(p->name, "yes") && c && !loss_is_checked_by(c) && (!c->asks || command_is_mqadmin(c)))) continue;
        if (c && has_own_option(c, p->name)) continue;
        if (c && own_letter(c, p)) shown.letter = NULL;
        put_option(out, NULL, &shown);
    }
}

/* --- help --- */

static void put_words(struct buf *out, const struct command *c)
{
    char words[128];
    params_words(c->params, words);
    buf_printf(out, "%s%s%s", c->name, *words ? " " : "", words);
}

static const struct {
    const char *heading, *noun, *summary;
} nouns[] = {
    {"Find out what is wrong", "doctor", "Check the whole cluster, and name what needs attention."},
    {NULL, "why", "Explain why a send fails, a group lags or a message is late."},
    {NULL, "top", "Watch rates, lag, and the busiest topics and groups."},
    {NULL, "bundle", "Write configuration and state into one file, for support."},
    {"Topics, groups and messages", "topic", "List, describe, create, resize, restore or delete topics."},
    {NULL, "group", "Inspect and change consumer groups; reset their offsets."},
    {NULL, "subscription", "Check that the consumers of a group subscribe alike."},
    {NULL, "message", "Send, find, browse or follow messages."},
    {NULL, "dlq", "Inspect, resend or dismiss dead letters."},
    {NULL, "timer", "List or cancel delayed messages."},
    {NULL, "transaction", "List open transactions, or restart their checks."},
    {"Servers", "cluster", "Show all members; export, compare or apply definitions."},
    {NULL, "broker", "Configure, drain or remove brokers."},
    {NULL, "replica", "Show replication; change leaders and replicas."},
    {NULL, "route", "Compare the routes of the name servers."},
    {NULL, "backup", "Show or verify the backup."},
    {"Clients and access", "client", "List producers and consumers."},
    {NULL, "connection", "List or close connections."},
    {NULL, "user", "Manage users."},
    {NULL, "acl", "Grant, test or import rights."},
    {NULL, "quota", "Limit users, topics or groups, and show their usage."},
    {NULL, "audit", "List recent changes and refusals."},
    {"Other systems", "mirror", "Copy topics from another cluster."},
    {NULL, "rule", "Filter, transform and forward messages."},
    {NULL, "webhook", "Receive messages over HTTP."},
    {NULL, "mqtt", "Inspect MQTT clients, sessions and retained messages."},
};

void help_overview(struct buf *out)
{
    buf_put_text(out, "usage: skylark admin COMMAND [options]\n");
    for (size_t i = 0; i < sizeof nouns / sizeof *nouns; i++) {
        if (nouns[i].heading) buf_printf(out, "\n%s:\n", nouns[i].heading);
        buf_printf(out, "  %-12s  %s\n", nouns[i].noun, nouns[i].summary);
    }
    buf_put_text(out,
        "\n"
        "RocketMQ's mqadmin commands work too; 'skylark mqadmin --help' lists them.\n"
        "\n"
        "Name the cluster with -n HOST:PORT or --profile NAME. Scripts should add --json.\n"
        "'skylark admin COMMAND --help' shows subcommands, options and examples.\n"
        "'skylark admin completion bash|zsh|fish' prints a script for shell completion.\n");
}

void help_commands(struct buf *out, struct slice noun)
{
    const struct command *c;
    buf_printf(out, "usage: skylark %s COMMAND [options]\n\n", noun.n ? "admin" : "mqadmin");
    if (!noun.n) buf_put_text(out, "These commands have the same options as in Apache RocketMQ.\n\n");
    for (size_t i = 0; (c = command_at(i)); i++) {
        if (noun.n ? !command_belongs(c, noun) : !command_is_mqadmin(c)) continue;
        struct buf usage = BUF_EMPTY;
        buf_put_text(&usage, "  ");
        put_words(&usage, c);
        put_entry(out, buf_slice(&usage), c->summary, "");
        buf_done(&usage);
    }
    buf_put_text(out, "\nOptions of all commands:\n");
    put_common(out, NULL);
    buf_printf(out, "\n%s\n", exit_help);
    buf_put_text(out, noun.n ? "Add --help to a command for its options and examples.\n"
                             : "Add --help to a command for its options. 'skylark admin --help' lists Skylark's\nown commands.\n");
}

static void put_description(struct buf *out, const struct command *c, bool with_usage)
{
    struct buf text = BUF_EMPTY;
    if (with_usage) {
        buf_put_text(&text, "usage: skylark admin ");
        put_words(&text, c);
        buf_put_text(&text, " [options]\n\n");
    }
    if (c->help) buf_printf(&text, "%s\n", c->help);
    else buf_printf(&text, "%c%s\n\n", c->summary[0] - ('a' <= c->summary[0] && c->summary[0] <= 'z' ? 32 : 0), c->summary + 1);
    put_fitted(out, &text);
}

void help_command(struct buf *out, const struct command *c)
{
    put_description(out, c, true);
    for (const struct param *p = c->params; p && p->name; p++)
        if (is_option(p)) put_option(out, c, p);
    put_common(out, c);
    buf_printf(out, "\n%s", exit_help);
}

/* --- what there is instead --- */

/* How many letters two words have in common at their beginning, in any case. */
static size_t common_letters(const char *a, const char *b)
{
    size_t n = 0;
    while (a[n] && b[n] && !strncasecmp(a + n, b + n, 1)) n++;
    return n;
}

static void put_nouns(struct buf *out)
{
    const struct command *c;
    struct map seen = MAP_EMPTY;
    for (size_t i = 0, n = 0; (c = command_at(i)); i++) {
        struct slice rest = slice_text(c->name), noun;
        if (command_is_mqadmin(c) || !slice_split(&rest, ' ', &noun) || map_put(&seen, noun, out)) continue;
        buf_printf(out, "%s%.*s", n++ ? ", " : "", SLICE_ARG(noun));
    }
    map_done(&seen);
}

/* Commands that begin alike; false: there are none. */
static bool put_near(struct buf *out, const char *word)
{
    const struct command *c;
    size_t best = 3, n = 0;
    for (size_t i = 0; (c = command_at(i)); i++)
        if (common_letters(c->name, word) > best) best = common_letters(c->name, word);
    for (size_t i = 0; (c = command_at(i)); i++)
        if (common_letters(c->name, word) == best && n < 8) buf_printf(out, "%s%s", n++ ? ", " : "", c->name);
    return n > 0;
}

/* For a verb that was typed before its noun. */
static bool put_swapped(struct buf *out, const char *verb, const char *noun)
{
    const struct command *c;
    for (size_t i = 0; (c = command_at(i)); i++) {
        struct slice rest = slice_text(c->name), first;
        if (!slice_split(&rest, ' ', &first) || !slice_eq(first, slice_text(noun)) || !slice_eq(rest, slice_text(verb))) continue;
        buf_put_text(out, c->name);
        return true;
    }
    return false;
}

void help_unknown(struct buf *out, struct slice noun, const char *first, const char *last)
{
    const struct command *c;
    buf_put_text(out, "there is no command \"");
    put_printable(out, slice_text(first));
    if (noun.n && *last && *last != '-') {
        buf_put_u8(out, ' ');
        put_printable(out, slice_text(last));
    }
    buf_put_text(out, "\"; available: ");
    for (size_t i = 0, n = 0; noun.n && (c = command_at(i)); i++)
        if (command_belongs(c, noun)) buf_printf(out, "%s%s", n++ ? ", " : "", c->name);
    if (!noun.n && !put_swapped(out, first, last) && !put_near(out, first)) put_nouns(out);
    buf_put_text(out, " (see 'skylark admin --help')");
}

/* --- the page of all commands --- */

/* For fewer options, a repetition is easier to read than a reference to another command. */
enum { SHARED_OPTIONS_MIN = 5 };

static bool is_same_text(const char *a, const char *b) { return !strcmp(a ? a : "", b ? b : ""); }

/* Returns whether `c` has an option that is spelled and described like `option`. `c` may be NULL. */
static bool has_equal_option(const struct command *c, const struct param *option)
{
    if (!c || !is_option(option)) return false;
    for (const struct param *p = c->params; p && p->name; p++) {
        if (strcmp(p->name, option->name) || p->kind != option->kind) continue;
        return is_same_text(p->letter, option->letter) &&
               is_same_text(p->argument, option->argument) && is_same_text(p->help, option->help);
    }
    return false;
}

/* Returns the earlier command of the same section that has most of c's options, or NULL. */
static const struct command *find_model(const struct command *c)
{
    const struct command *other, *model = NULL;
    size_t most = SHARED_OPTIONS_MIN - 1;
    for (size_t i = 0; (other = command_at(i)) != c; i++) {
        if (command_is_mqadmin(other) != command_is_mqadmin(c)) continue;
        size_t shared = 0;
        for (const struct param *p = c->params; p && p->name; p++)
            shared += has_equal_option(other, p);
        if (shared <= most) continue;
        most = shared;
        model = other;
    }
    return model;
}

static void put_shared_options(struct buf *out, const struct command *c, const struct command *model)
{
    const char *separator = "";
    buf_printf(out, "\nOptions as in [%s](#", model->name);
    for (const char *at = model->name; *at; at++)
        buf_put_u8(out, *at == ' ' ? '-' : (uint8_t)tolower(*at));
    buf_put_text(out, "):");
    for (const struct param *p = c->params; p->name; p++) {
        if (!has_equal_option(model, p)) continue;
        buf_printf(out, "%s `--%s`%s", separator, p->name, p->kind == PARAM_NEEDED ? " (required)" : "");
        separator = ",";
    }
    buf_put_text(out, ".\n");
}

static void put_reference(struct buf *out, bool mqadmin)
{
    const struct command *c;
    for (size_t i = 0; (c = command_at(i)); i++) {
        if (command_is_mqadmin(c) != mqadmin) continue;
        const struct command *model = find_model(c);
        char words[128];
        params_words(c->params, words);
        buf_printf(out, "\n### %s\n\n```\n", c->name);
        /* Without arguments, the usage line would only repeat the heading. */
        put_description(out, c, *words);
        for (const struct param *p = c->params; p && p->name; p++)
            if (is_option(p) && !has_equal_option(model, p)) put_option(out, c, p);
        if (c->asks && !mqadmin) put_option(out, NULL, &common_params[COMMON_YES]);
        if (out->p[out->n - 2] == '\n') out->n--; /* No option follows the empty line. */
        buf_put_text(out, "```\n");
        if (model) put_shared_options(out, c, model);
    }
}

void help_reference(struct buf *out)
{
    buf_put_text(out,
        "# Commands of skylark admin\n\n"
        "Generated by `skylark admin reference`. A command without a usage line takes only options.\n\n");
    buf_put_text(out, exit_help);
    buf_put_text(out, "\n## Options of all commands\n\n```\n");
    put_common(out, NULL);
    buf_put_text(out,
        "```\n\n"
        "A command's own option of the same name or letter takes precedence. The commands that\n"
        "ask for confirmation list `--yes` below. `skylark admin schema` prints the JSON Schema\n"
        "of each command's `--json`. Brokers that failed while others answered are in a further\n"
        "member, `failures`.\n");
    buf_put_text(out, credentials_help);
    buf_put_text(out, "\n## Short forms\n");
    put_reference(out, false);
    buf_put_text(out,
        "\n"
        "## Commands of mqadmin\n\n"
        "These have the names and options of Apache RocketMQ's mqadmin. Names are "
        "case-insensitive.\n");
    put_reference(out, true);
}

/* --- the schemas of all results --- */

static void put_result_schema(struct slice shape, struct json_out *w)
{
    struct shape_member member;
    json_put_object(w);
    json_put_member(w, "type", SLICE("object"));
    shape_write_properties(shape, w);
    json_put_key(w, SLICE("x-skylark-usual"));
    json_put_array(w);
    while (shape_next(&shape, &member))
        if (member.is_usual) json_put_text(w, member.name);
    json_put_array_end(w);
    json_put_object_end(w);
}

void help_schema(struct buf *out)
{
    const struct command *c;
    struct json_out w;
    json_out_init(&w, out, JSON_STRICT);
    json_put_object(&w);
    for (size_t i = 0; (c = command_at(i)); i++) {
        json_put_key(&w, slice_text(c->name));
        put_result_schema(slice_text(c->result), &w);
    }
    json_put_object_end(&w);
    buf_put_u8(out, '\n');
}
