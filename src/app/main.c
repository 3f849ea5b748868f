#include "app/app.h"

#include "admin/admin.h"
#include "base/help_text.h"
#include "base/wrap.h"
#include "cluster_init/cluster_init.h"

#include <stdio.h>
#include <string.h>

static int cmd_cluster(int argc, char **argv)
{
    err_t e = cluster_init_command(argc, argv);
    return e ? command_failed("cluster", e) : EXIT_FINE;
}

/* For the commands that may be typed without "admin". main() has the program's name before argv[0]. */
static int cmd_admin_shortcut(int argc, char **argv)
{
    argv[-1] = "admin";
    return cmd_admin(argc + 1, argv - 1);
}

static const struct command commands[] = {
    {"server", "Run name server, broker and proxy in one process, with no setup.", cmd_server},
    {"namesrv", "Run a name server.", cmd_namesrv},
    {"broker", "Run a broker.", cmd_broker},
    {"proxy", "Run a proxy for gRPC clients.", cmd_proxy},
    {"console", "Serve the browser console and the HTTP API for a cluster.", cmd_console},
    {"cluster", "Write the files that install a secure cluster.", cmd_cluster, "init"},
    {"config", "Show configuration keys, or check a file.", cmd_config, "list explain check"},
    {"store", "Inspect, repair or restore a broker's store.", cmd_store,
     "check convert dump rebuild stats take-over rejoin mark-copy abandon-tier pause-retention restore start-empty"},
    {"admin", "Manage and diagnose a running cluster.", cmd_admin},
    {"doctor", "Check a running cluster, and name what needs attention.", cmd_admin_shortcut},
    {"why", "Explain why a send fails, a group lags or a message is late.", cmd_admin_shortcut},
    {"bench", "Measure the throughput and latency of a cluster.", cmd_bench, "produce consume e2e mixed mqtt"},
    {"version", "Print the version.", cmd_version},
    {"mqnamesrv", "Run a name server as RocketMQ's mqnamesrv script does.", cmd_mqnamesrv},
    {"mqbroker", "Run a broker as RocketMQ's mqbroker script does.", cmd_mqbroker},
    {"mqproxy", "Run a proxy as RocketMQ's mqproxy script does.", cmd_mqproxy},
    {"mqadmin", "Run admin commands as RocketMQ's mqadmin script does.", cmd_mqadmin},
    {"mqshutdown", "Stop the servers of one role.", cmd_mqshutdown, "broker namesrv controller proxy"},
};
enum { COMMANDS = sizeof commands / sizeof *commands };

/* The command's verbs take the place of the summary's full stop. */
static void print_entry(FILE *to, const struct command *c)
{
    struct buf text = BUF_EMPTY, entry = BUF_EMPTY;
    buf_printf(&text, "%.*s", (int)strlen(c->summary) - 1, c->summary);
    const char *separator = ":";
    for (struct slice rest = slice_text(c->verbs), verb; rest.n && slice_split(&rest, ' ', &verb); separator = ",")
        buf_printf(&text, "%s %.*s", separator, SLICE_ARG(verb));
    buf_put_u8(&text, '.');
    buf_printf(&entry, "  %-10s ", c->name);
    wrap_text(&entry, buf_slice(&text), HELP_COLUMNS, entry.n, entry.n);
    fwrite(entry.p, 1, entry.n, to);
    buf_done(&text);
    buf_done(&entry);
}

static void usage(FILE *to)
{
    fputs("Skylark: a message broker compatible with Apache RocketMQ 5.\n\n"
          "usage: skylark COMMAND [options]\n\n", to);
    for (int i = 0; i < COMMANDS; i++) print_entry(to, &commands[i]);
    fputs("\nRun 'skylark COMMAND --help' for details. To begin: skylark server\n", to);
}

static void offer(struct slice word, const char *prefix)
{
    if (slice_starts(word, slice_text(prefix))) printf("%.*s\n", SLICE_ARG(word));
}

/* Prints the candidates for the last word, as admin/command_completion.c describes. */
static int complete(int argc, char **argv)
{
    for (const struct command *c = commands; argc > 1 && c < commands + COMMANDS; c++) {
        if (argc == 2) offer(slice_text(c->name), argv[1]);
        if (argc == 2 || strcmp(argv[1], c->name)) continue;
        if (c->run == cmd_admin_shortcut) return cmd_admin_shortcut(argc, argv);
        if (c->run == cmd_admin || c->run == cmd_mqadmin) {
            argv[1] = ADMIN_COMPLETE;
            argv[0] = (char *)c->name;
            return c->run(argc, argv);
        }
        if (argc > 3 || !c->verbs) break;
        for (struct slice rest = slice_text(c->verbs), verb; slice_split(&rest, ' ', &verb);) offer(verb, argv[2]);
        return EXIT_FINE;
    }
    return argc == 2 ? EXIT_FINE : EXIT_USAGE;
}

int main(int argc, char **argv)
{
    const char *program = argc > 0 ? basename(argv[0]) : "";
    for (int i = 0; i < COMMANDS && !strncmp(program, "mq", 2); i++)
        if (!strcmp(program, commands[i].name)) return commands[i].run(argc, argv);
    const char *name = argc > 1 ? argv[1] : "";
    for (int i = 0; i < COMMANDS; i++)
        if (!strcmp(name, commands[i].name)) return commands[i].run(argc - 1, argv + 1);
    if (!strcmp(name, "help") || !strcmp(name, "--help") || !strcmp(name, "-h")) {
        usage(stdout);
        return EXIT_FINE;
    }
    if (!strcmp(name, "--version") || !strcmp(name, "-V")) return cmd_version(argc, argv);
    if (!strcmp(name, ADMIN_COMPLETE)) return complete(argc - 1, argv + 1);
    if (admin_has_command(name)) {
        fprintf(stderr, "skylark: there is no command \"%s\"\nDid you mean 'skylark admin %s'?\n", name, name);
        return EXIT_USAGE;
    }
    if (*name) fprintf(stderr, "skylark: there is no command \"%s\"\n\n", name);
    usage(stderr);
    return EXIT_USAGE;
}
