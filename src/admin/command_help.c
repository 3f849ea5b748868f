/* What commands say about themselves: help, the page of all of them, completion for shells. */
#include "admin/command.h"
#include "admin/loss/loss.h"

#include "admin/shape.h"
#include "base/map.h"
#include "base/printable.h"

#include <string.h>
#include <strings.h>

static const char exit_help[] =
    "Exit status: 0 success, 1 error response (or one of several brokers did not respond),\n"
    "2 usage error, 3 no server responded.\n";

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
    "    credentials = /home/ann/production.yml\n";

bool command_belongs(const struct command *c, struct slice noun)
{
    struct slice name = slice_text(c->name);
    return !noun.n || (slice_starts(name, noun) && name.n > noun.n && name.p[noun.n] == ' ');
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
    buf_printf(out, "%-30.*s  %s%s\n", SLICE_ARG(buf_slice(&left)), p->help ? p->help : "", p->kind == PARAM_NEEDED ? " (required)" : "");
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

static void put_list(struct buf *out, struct slice noun, bool mqadmin)
{
    const struct command *c;
    struct grid g;
    grid_init(&g, 2);
    for (size_t i = 0; (c = command_at(i)); i++) {
        if (!command_belongs(c, noun) || command_is_mqadmin(c) != mqadmin) continue;
        struct buf usage = BUF_EMPTY;
        buf_put_text(&usage, "  ");
        put_words(&usage, c);
        grid_text(&g, buf_slice(&usage));
        grid_text(&g, slice_text(c->summary));
        buf_done(&usage);
    }
    grid_print(&g, out);
    grid_done(&g);
}

void help_commands(struct buf *out, struct slice noun)
{
    buf_put_text(out,
        "usage: skylark admin COMMAND [options]\n\n"
        "Inspect and manage a running cluster.\n\n");
    put_list(out, noun, false);
    if (!noun.n) {
        buf_put_text(out,
            "\n"
            "mqadmin commands, with the same options as in Apache RocketMQ:\n");
        put_list(out, noun, true);
    }
    buf_put_text(out,
        "\n"
        "Options of all commands:\n");
    put_common(out, NULL);
    buf_printf(out, "\n%s\n", exit_help);
    buf_put_text(out,
        "Run 'skylark admin COMMAND --help' for details, or 'skylark admin completion "
        "bash|zsh|fish' for\n"
        "shell completion. To begin: skylark admin cluster status\n");
}

static void put_own_help(struct buf *out, const struct command *c)
{
    buf_put_text(out, "usage: skylark admin ");
    put_words(out, c);
    buf_put_text(out, " [options]\n\n");
    if (c->help) buf_printf(out, "%s\n", c->help);
    else buf_printf(out, "%c%s\n\n", c->summary[0] - ('a' <= c->summary[0] && c->summary[0] <= 'z' ? 32 : 0), c->summary + 1);
    for (const struct param *p = c->params; p && p->name; p++)
        if (is_option(p)) put_option(out, c, p);
}

void help_command(struct buf *out, const struct command *c)
{
    put_own_help(out, c);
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
    buf_put_text(out, "skylark admin: there is no command \"");
    put_printable(out, slice_text(first));
    if (noun.n && *last && *last != '-') {
        buf_put_u8(out, ' ');
        put_printable(out, slice_text(last));
    }
    buf_put_text(out, "\"; available: ");
    for (size_t i = 0, n = 0; noun.n && (c = command_at(i)); i++)
        if (command_belongs(c, noun)) buf_printf(out, "%s%s", n++ ? ", " : "", c->name);
    if (!noun.n && !put_swapped(out, first, last) && !put_near(out, first)) put_nouns(out);
    buf_put_text(out, " (see 'skylark admin --help')\n");
}

/* --- the page of all commands --- */

static void put_reference(struct buf *out, bool mqadmin)
{
    const struct command *c;
    for (size_t i = 0; (c = command_at(i)); i++) {
        if (command_is_mqadmin(c) != mqadmin) continue;
        buf_printf(out, "\n### %s\n\n```\n", c->name);
        put_own_help(out, c);
        if (c->asks && !mqadmin) put_option(out, NULL, &common_params[COMMON_YES]);
        if (out->p[out->n - 2] == '\n') out->n--; /* No option follows the empty line. */
        buf_put_text(out, "```\n");
    }
}

void help_reference(struct buf *out)
{
    buf_put_text(out,
        "# Commands of skylark admin\n\n"
        "Generated by `skylark admin reference`.\n\n");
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

/* --- completion --- */

static void put_all_words(struct buf *out, const char *between)
{
    const struct command *c;
    for (size_t i = 0, n = 0; (c = command_at(i)); i++)
        buf_printf(out, "%s%s", n++ ? between : "", c->name);
}

static void put_options_case(struct buf *out)
{
    const struct command *c;
    for (size_t i = 0; (c = command_at(i)); i++) {
        buf_printf(out, "    \"%s\") options=\"", c->name);
        for (const struct param *p = c->params; p && p->name; p++) {
            char alias[PARAM_ALIAS_BYTES];
            if (is_option(p)) buf_printf(out, "--%s ", p->name);
            if (find_alias(c, p, alias)) buf_printf(out, "--%s ", alias);
        }
        buf_put_text(out, "\" ;;\n");
    }
}

static void put_bash(struct buf *out)
{
    buf_put_text(out, "_skylark_admin() {\n"
                      "  local word=${COMP_WORDS[COMP_CWORD]} line options= common=\"--namesrv --broker --json --timeout --profile --yes --help\"\n"
                      "  [ \"${COMP_WORDS[1]}\" = admin ] || { [ $COMP_CWORD = 1 ] && COMPREPLY=($(compgen -W 'server namesrv broker proxy store admin version' -- \"$word\")); return; }\n"
                      "  local all='");
    put_all_words(out, "\n");
    buf_put_text(out, "'\n  line=\"${COMP_WORDS[2]}\"; [ $COMP_CWORD -gt 3 ] && line=\"$line ${COMP_WORDS[3]}\"\n"
                      "  case $line in\n");
    put_options_case(out);
    buf_put_text(out, "  esac\n"
                      "  case $word in -*) COMPREPLY=($(compgen -W \"$options $common\" -- \"$word\")); return ;; esac\n"
                      "  if [ $COMP_CWORD = 2 ]; then COMPREPLY=($(compgen -W \"$(cut -d' ' -f1 <<< \"$all\" | sort -u)\" -- \"$word\"))\n"
                      "  elif [ $COMP_CWORD = 3 ]; then COMPREPLY=($(compgen -W \"$(sed -n \"s/^${COMP_WORDS[2]} //p\" <<< \"$all\")\" -- \"$word\")); fi\n"
                      "}\ncomplete -F _skylark_admin skylark\n");
}

static void put_fish(struct buf *out)
{
    const struct command *c;
    for (size_t i = 0; (c = command_at(i)); i++) {
        struct slice rest = slice_text(c->name), noun;
        if (!slice_split(&rest, ' ', &noun)) continue;
        buf_printf(out, "complete -c skylark -n '__fish_seen_subcommand_from admin; and not __fish_seen_subcommand_from %.*s' -a %.*s -d \"%s\"\n",
                   SLICE_ARG(noun), SLICE_ARG(noun), rest.n ? "" : c->summary);
        if (rest.n)
            buf_printf(out, "complete -c skylark -n '__fish_seen_subcommand_from %.*s' -a %.*s -d \"%s\"\n", SLICE_ARG(noun), SLICE_ARG(rest), c->summary);
        for (const struct param *p = c->params; p && p->name; p++) {
            char alias[PARAM_ALIAS_BYTES];
            if (!is_option(p)) continue;
            buf_printf(out, "complete -c skylark -n '__fish_seen_subcommand_from %.*s' -l %s",
                       SLICE_ARG(noun), p->name);
            if (find_alias(c, p, alias)) buf_printf(out, " -l %s", alias);
            buf_put_u8(out, '\n');
        }
    }
}

err_t help_completion(struct buf *out, struct slice shell)
{
    if (slice_eq(shell, SLICE("zsh"))) buf_put_text(out, "autoload -U +X bashcompinit && bashcompinit\n");
    if (slice_eq(shell, SLICE("bash")) || slice_eq(shell, SLICE("zsh"))) put_bash(out);
    else if (slice_eq(shell, SLICE("fish"))) put_fish(out);
    else return err_new(ERR_USAGE,
        "the shell must be bash, zsh or fish, not \"%.*s\"", SLICE_ARG(shell));
    return NULL;
}
