#include "app/app.h"

#include "app/config_attributes.h"
#include "app/config_probe.h"
#include "app/launch/launch.h"
#include "app/screen.h"
#include "base/config/config_rules.h"
#include "base/help_text.h"
#include "base/printable.h"

#include <errno.h>
#include <fnmatch.h>
#include <getopt.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { OPTION_FOR = 256, OPTION_ALL, OPTION_MARKDOWN, OPTION_DATA, OPTION_PROBE, OPTION_ATTRIBUTES };

static const struct option options[] = {
    {"for", required_argument, NULL, OPTION_FOR},
    {"all", no_argument, NULL, OPTION_ALL},
    {"attributes", no_argument, NULL, OPTION_ATTRIBUTES},
    {"markdown", no_argument, NULL, OPTION_MARKDOWN},
    {"data", required_argument, NULL, OPTION_DATA},
    {"probe", no_argument, NULL, OPTION_PROBE},
    {"help", no_argument, NULL, 'h'},
    {NULL, 0, NULL, 0},
};

struct wanted {
    enum config_owner owner;
    bool all, attributes, markdown, probe, help;
    bool java_name;             /* --for mqbroker, mqnamesrv or mqproxy */
    const char *data_directory; /* NULL: not given */
    const char *argument;       /* a key, or a file; NULL: none */
};

static const struct {
    const char *name;
    enum config_owner owner;
} roles[] = {{"server", CONFIG_SERVER}, {"broker", CONFIG_BROKER}, {"namesrv", CONFIG_NAMESRV}, {"proxy", CONFIG_PROXY}};
enum { ROLES = sizeof roles / sizeof *roles };

static err_t read_role(const char *name, struct wanted *out)
{
    out->java_name = !strncmp(name, "mq", 2) && strcmp(name, "mqserver");
    for (int i = 0; i < ROLES; i++)
        if (!strcmp(name + (out->java_name ? 2 : 0), roles[i].name)) {
            out->owner = roles[i].owner;
            return NULL;
        }
    return err_new(ERR_USAGE,
                   "--for must be server, broker, namesrv or proxy, not \"%s\"", name);
}

static err_t read_options(int argc, char **argv, bool argument, struct wanted *out)
{
    err_t e = NULL;
    *out = (struct wanted){.owner = CONFIG_SERVER};
    optind = 0;
    for (int o; !e && (o = getopt_long(argc, argv, "h", options, NULL)) != -1;) {
        if (o == OPTION_FOR) e = read_role(optarg, out);
        else if (o == OPTION_DATA) out->data_directory = optarg;
        else if (o == OPTION_ALL) out->all = true;
        else if (o == OPTION_ATTRIBUTES) out->attributes = true;
        else if (o == OPTION_MARKDOWN) out->markdown = true;
        else if (o == OPTION_PROBE) out->probe = true;
        else if (o == 'h') out->help = true;
        else e = err_new(ERR_USAGE, "see --help");
    }
    if (e || out->help) return e;
    out->argument = optind < argc ? argv[optind++] : NULL;
    if (argument && !out->argument) return err_new(ERR_USAGE, "an argument is missing; see --help");
    if (optind < argc || (!argument && out->argument)) return err_new(ERR_USAGE, "\"%s\" is not expected here; see --help", argv[optind < argc ? optind : optind - 1]);
    return NULL;
}

/* --- one key --- */

/* "broker, proxy" */
static const char *owners_text(enum config_owner owner, char out[static 64])
{
    size_t n = 0;
    out[0] = 0;
    for (int i = 1; i < ROLES; i++)
        if (owner & roles[i].owner) n += (size_t)snprintf(out + n, 64 - n, "%s%s", n ? ", " : "", roles[i].name);
    return out;
}

static const char *range_text(const struct config_key *k, char out[static 160])
{
    if (k->is_number) snprintf(out, 160, "%lld to %lld", (long long)k->least, (long long)k->most);
    else snprintf(out, 160, "%s", k->choices[0] ? k->choices : !strcmp(k->type, "bool") ? "true or false" : "");
    return out;
}

static void explain(const struct config_key *k)
{
    char owners[64], range[160];
    puts(k->name);
    screen_print_line(stdout, 2, "  %s", k->meaning);
    printf("  roles:    %s\n", owners_text(k->owner, owners));
    const char *accepted, *reason = config_restriction(k->owner, slice_text(k->name), &accepted);
    if (k->ignored && reason)
        screen_print_line(stdout, 12, "  values:   only %s; %s", accepted[0] ? accepted : "empty", reason);
    if (k->ignored) return;
    printf("  type:     %s%s%s\n", k->type, k->unit[0] ? ", in " : "", k->unit);
    if (range_text(k, range)[0]) screen_print_line(stdout, 12, "  values:   %s", range);
    screen_print_line(stdout, 12, "  default:  %s", k->default_text[0] ? k->default_text : "not set");
    printf("  changes:  %s\n",
           k->live ? "while running, without a restart" : "only with a restart");
}

/* Name server, broker and proxy may have a key of one name each. */
static int run_explain(const struct wanted *w)
{
    struct config_key k;
    int found = 0;
    for (size_t at = 0; config_next_key(&at, &k);)
        if (k.owner & w->owner && !strcmp(k.name, w->argument)) explain(&k), found++;
    if (found || config_attributes_explain(w->argument)) return EXIT_FINE;
    struct nearest_name similar = {.given = slice_text(w->argument)};
    nearest_name_offer(&similar, config_nearest(similar.given, w->owner));
    config_attributes_suggest(&similar);
    const char *nearest = similar.name;
    screen_print_line(stderr, 0, "skylark config explain: unknown key %s%s%s%s", w->argument, nearest ? "; did you mean " : "", nearest ? nearest : "", nearest ? "?" : "");
    return EXIT_FAILED;
}

/* --- all keys --- */

static void list_row(const struct config_key *k)
{
    if (k->ignored) printf("%-44s (no effect)\n", k->name);
    if (k->ignored) return;
    screen_print_line(stdout, 0, "%-44s %s%s%s = %s%s", k->name, k->type, k->unit[0] ? ", " : "", k->unit, k->default_text, k->live ? "  (live)" : "");
    screen_print_line(stdout, 4, "    %s", k->meaning);
}

static void markdown_row(const struct config_key *k)
{
    char range[160];
    printf("| `%s` | %s | %s | %s | %s | %s | %s |\n", k->name, k->choices[0] ? "choice" : k->type, k->unit,
           strcmp(k->type, "bool") ? range_text(k, range) : "",
           k->default_text[0] ? k->default_text : "", k->live ? "yes" : "no", k->meaning);
}

static const char *const page_head =
    "# Configuration\n\n"
    "Generated by `skylark config list --markdown` from `src/catalog/config*.def`.\n"
    "`skylark config explain KEY` describes a key; `skylark config check FILE` checks a file.\n\n"
    "Configuration files are Java properties, like Apache RocketMQ's `broker.conf` and\n"
    "`namesrv.conf`, or JSON, like `rmq-proxy.json`. They are UTF-8 and at most 1 MiB. In a\n"
    "properties file `#` starts a comment only at the beginning of a line, and quotes are part\n"
    "of the value. `--set KEY=VALUE` overrides the file. In `skylark server`, write\n"
    "`namesrv.KEY`, `broker.KEY` or `proxy.KEY` for a key that several roles have. A `bool` is\n"
    "[`true` or `false`](units.md).\n\n"
    "An unknown key is an error that names the most similar known key. Every key of RocketMQ\n"
    "4.2 to 5.5 is known. Keys that have no effect, and keys of another role in a shared file,\n"
    "are logged once (`config.no_effect`).\n\n"
    "Under the names `mqbroker`, `mqnamesrv` and `mqproxy`, unknown keys in a file are skipped\n"
    "with one warning (`config.unknown_keys`). A near miss of a key that guards data or access,\n"
    "such as `flushDiskTipe` or `aclEnabled`, stays an error.\n\n"
    "## Where changes by request are kept\n"
    "A *live* key can be changed without a restart, with `skylark admin broker config set`,\n"
    "`mqadmin updateBrokerConfig` or `mqadmin updateNamesrvConfig`. A request is refused if it\n"
    "has a key of another role, or no known key.\n\n"
    "`skylark broker -c FILE` and `skylark namesrv -c FILE` save changed keys in that file (or\n"
    "in `brokerConfigPath` or `configStorePath`) if they can write the file and its directory.\n"
    "Its other lines, permissions and owner are preserved. In all other cases (`skylark server`,\n"
    "a proxy, the systemd units, a file mounted into a container) changes are saved in\n"
    "`changed.conf`. A broker keeps it in the store's `config` directory; name server and proxy\n"
    "keep theirs in `namesrv` and `proxy` below the data directory. Once `changed.conf` exists,\n"
    "all further changes go there. They also do if a `definitionsFile` has settings, and for its\n"
    "keys [another order](../operate/definitions-file.md#at-a-servers-start) applies.\n\n"
    "At startup, `changed.conf` overrides the configuration file, and the command line\n"
    "(`--set`, `-n`) overrides both. The log event `config.overridden` lists the keys taken from\n"
    "`changed.conf`. To undo a change, stop the server, remove the line or the whole file, and\n"
    "start it again. In one process, name server, broker and proxy each keep their own keys;\n"
    "their shared log starts with the broker's `logLevel`.\n";

#define TABLE_HEAD \
    "| key | type | unit | values | default | live | meaning |\n" \
    "| --- | --- | --- | --- | --- | --- | --- |\n"

static void markdown_section(enum config_owner owner, const char *title)
{
    struct config_key k;
    printf("\n## %s\n" TABLE_HEAD, title);
    for (size_t at = 0; config_next_key(&at, &k);)
        if (!k.ignored && k.owner == owner) markdown_row(&k);
}

static const struct {
    const char *heading, *patterns;
} subjects[] = {
#define SUBJECT(heading, patterns) {heading, patterns},
#include "catalog/config_subjects.def"
};

/* The last subject matches every key. */
static size_t find_subject(const char *key)
{
    char pattern[64];
    for (size_t i = 0;; i++) {
        struct slice rest = slice_text(subjects[i].patterns), word;
        while (slice_split(&rest, ' ', &word)) {
            snprintf(pattern, sizeof pattern, "%.*s", SLICE_ARG(word));
            if (!fnmatch(pattern, key, 0)) return i;
        }
    }
}

static void markdown_broker(void)
{
    struct config_key k;
    printf("\n## Broker\n");
    for (size_t i = 0; i < sizeof subjects / sizeof *subjects; i++) {
        for (size_t at = 0, rows = 0; config_next_key(&at, &k);) {
            if (k.ignored || k.owner != CONFIG_BROKER || find_subject(k.name) != i) continue;
            if (!rows++) printf("\n### %s\n" TABLE_HEAD, subjects[i].heading);
            markdown_row(&k);
        }
    }
}

static void markdown_restricted(void)
{
    struct config_key k;
    char owners[64];
    printf("\n## Keys of Apache RocketMQ that accept only the values listed\n"
           "| key | roles | accepted | other values are refused because |\n| --- | --- | --- | --- |\n");
    for (size_t at = 0; config_next_key(&at, &k);) {
        const char *accepted, *reason = config_restriction(k.owner, slice_text(k.name), &accepted);
        if (!k.ignored || !reason) continue;
        printf("| `%s` | %s | ", k.name, owners_text(k.owner, owners));
        for (const char *c = accepted[0] ? accepted : "empty"; *c; c++) {
            if (*c == '|') putchar('\\'); /* It would end the cell. */
            putchar(*c);
        }
        printf(" | %s |\n", reason);
    }
}

static void markdown_ignored(void)
{
    struct config_key k;
    printf("\n## Keys of Apache RocketMQ that are accepted and have no effect\n");
    for (int i = 1; i < ROLES; i++) {
        printf("\n### Ignored by the %s\n", roles[i].name);
        for (size_t at = 0, count = 0; config_next_key(&at, &k);) {
            const char *accepted, *reason = config_restriction(k.owner, slice_text(k.name), &accepted);
            if (k.ignored && !reason && k.owner & roles[i].owner) printf("%s`%s`", count++ ? ",\n" : "", k.name);
        }
        putchar('\n');
    }
}

static int run_list(const struct wanted *w)
{
    struct config_key k;
    if (w->attributes) {
        if (w->markdown) config_attributes_print_page();
        else config_attributes_list();
        return EXIT_FINE;
    }
    if (w->markdown) {
        fputs(page_head, stdout);
        markdown_broker();
        markdown_section(CONFIG_NAMESRV, "Name server");
        markdown_section(CONFIG_PROXY, "Proxy");
        markdown_section(CONFIG_SERVER, "All roles");
        markdown_restricted();
        markdown_ignored();
        return EXIT_FINE;
    }
    for (size_t at = 0; config_next_key(&at, &k);)
        if (k.owner & w->owner && (w->all || !k.ignored)) list_row(&k);
    return EXIT_FINE;
}

/* --- a file --- */

/* What the file changes: each key that is not what it would be without it. */
static void say_changes(const struct launch *l, const struct config *c, enum config_owner owner)
{
    char key[128];
    struct config usual;
    struct buf now = BUF_EMPTY, before = BUF_EMPTY;
    config_init(&usual, owner);
    config_write(c, owner, &now);
    config_write(&usual, owner, &before);
    for (struct slice rest = buf_slice(&now), line; rest.n && slice_split(&rest, '\n', &line);) {
        const uint8_t *mark = memchr(line.p, '=', line.n);
        bool same = !mark || memmem(before.p, before.n, line.p, line.n + 1);
        bool without_effect = mark && map_get(&c->ignored, slice_of(line.p, (size_t)(mark - line.p)));
        snprintf(key, sizeof key, "%.*s", mark ? (int)(mark - line.p) : 0, (const char *)line.p);
        if (same || without_effect || !settings_find(&l->settings, key)) continue;
        struct buf shown = BUF_EMPTY;
        put_printable(&shown, line);
        printf("changes    %.*s\n", SLICE_ARG(buf_slice(&shown)));
        buf_done(&shown);
    }
    config_done(&usual);
    buf_done(&now);
    buf_done(&before);
}

static void print_verdict(const struct launch *l, const char *path)
{
    static const char *const labels[] = {
        [FINDING_ERROR] = "wrong", [FINDING_WARNING] = "warning", [FINDING_NO_EFFECT] = "no effect"};
    const struct findings *f = &l->findings;
    for (size_t i = 0; i < f->count; i++) screen_print_line(stdout, 11, "%-10s %s", labels[f->items[i].kind], f->items[i].text);
    say_changes(l, launch_main_config(l), l->roles);
    for (size_t i = 0; i < l->shard_count && l->shards[i]->store.root; i++) {
        const char *root = l->shards[i]->store.root;
        printf("store      %s (%s)\n", root, access(root, F_OK) ? "will be created" : "exists");
    }
    screen_print_line(stdout, 0, "%s: %zu wrong, %zu without effect", path, findings_count(f, FINDING_ERROR),
           findings_count(f, FINDING_NO_EFFECT));
}

static int run_check(const struct wanted *w)
{
    struct arguments a = {.command = w->owner, .java_name = w->java_name};
    struct launch l;
    if (access(w->argument, R_OK))
        return command_failed("config check", err_new(ERR_IO, "%s: %s", w->argument, strerror(errno)));
    arguments_add(&a, ARGUMENT_FILE, NULL, w->argument);
    if (w->data_directory) arguments_add(&a, ARGUMENT_KEY, "dataFolder", w->data_directory);
    launch_prepare(&a, &l);
    config_probe_object_store(&l, w->probe);
    print_verdict(&l, w->argument);
    int status = findings_count(&l.findings, FINDING_ERROR) ? EXIT_FAILED : EXIT_FINE;
    launch_done(&l);
    arguments_done(&a);
    return status;
}

/* --- the command --- */

static const struct {
    const char *name, *summary, *usage;
    bool argument;
    int (*run)(const struct wanted *w);
} commands[] = {
    {"list", "List all keys with their types, defaults and descriptions.",
     "usage: skylark config list [--for ROLE] [--all] [--attributes] [--markdown]\n\n"
     "List each key with its type, unit, default and description. Keys marked (live) can be\n"
     "changed without a restart.\n\n"
     "  --for ROLE     Only the keys of broker, namesrv or proxy. Default: server (all keys).\n"
     "  --all          Include Apache RocketMQ keys that are accepted but have no effect.\n"
     "  --attributes   List the attributes of topics and consumer groups instead.\n"
     "  --markdown     Print the list as its page in docs/reference.\n\n"
     "Examples:\n  skylark config list --for proxy\n", false, run_list},
    {"explain", "Describe one key, or an attribute of topics or groups.",
     "usage: skylark config explain KEY [--for ROLE]\n\n"
     "Show a key's description, type, values and default, and whether changing it needs a\n"
     "restart. KEY can also be an attribute of topics or consumer groups.\n\n"
     "Examples:\n  skylark config explain flushDiskType\n  skylark config explain dedup.window\n\n"
     "Exit status: 0 success, 1 unknown key.\n", true, run_explain},
    {"check", "Check a configuration file.",
     "usage: skylark config check FILE [--for ROLE] [--data DIR] [--probe]\n\n"
     "Check a file and its store as the server would at startup. Lists unknown keys, invalid\n"
     "or unsupported values, keys without effect, and non-default values. Writes nothing\n"
     "without --probe. Run it as the server's user and in its working directory.\n\n"
     "  --for ROLE   The command that will read the file: server (default), broker, namesrv,\n"
     "               proxy, mqbroker, mqnamesrv or mqproxy.\n"
     "  --data DIR   The server's --data option, if it has one.\n"
     "  --probe      Put, get, list and delete a temporary object in the bucket or directory\n"
     "               of the tier and the backup, and show how the server is used. Check that\n"
     "               backupKeyFile opens the backup and the tier that are already there.\n\n"
     "Examples:\n  skylark config check broker.conf --for broker\n  skylark config check rmq-proxy.json --for proxy\n\n"
     "Exit status: 0 valid, 1 errors found, 2 usage error.\n", true, run_check},
};
enum { COMMANDS = sizeof commands / sizeof *commands };

static void usage(FILE *to)
{
    fputs("usage: skylark config COMMAND [options]\n\n", to);
    for (int i = 0; i < COMMANDS; i++) fprintf(to, "  %-8s %s\n", commands[i].name, commands[i].summary);
    fputs("\nExamples:\n  skylark config check broker.conf\n", to);
}

int cmd_config(int argc, char **argv)
{
    const char *name = argc > 1 ? argv[1] : "";
    for (int i = 0; i < COMMANDS; i++) {
        if (strcmp(name, commands[i].name)) continue;
        struct wanted w;
        err_t e = read_options(argc - 1, argv + 1, commands[i].argument, &w);
        if (e) return command_failed("config", e);
        if (!w.help) return commands[i].run(&w);
        help_text_print(stdout, "%s", commands[i].usage);
        return EXIT_FINE;
    }
    if (!strcmp(name, "--help") || !strcmp(name, "-h")) {
        usage(stdout);
        return EXIT_FINE;
    }
    if (*name) fprintf(stderr, "skylark config: there is no command \"%s\"\n\n", name);
    usage(stderr);
    return EXIT_USAGE;
}
