/* mqadmin: `skylark admin` with the system properties that RocketMQ's script passes on, and the
 * lines by which the Java tool confirms a change. */
#include "app/app.h"

#include "app/admin_environment.h"
#include "app/launch/java_environment.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

/* Provisioning scripts look for these lines, since the Java tool exits with 0 after most errors.
 * %t stands for the topic, %g for the group, and %b for the broker or cluster that was named. */
static const struct {
    const char *command, *line;
} success_lines[] = {
    {"updateTopic", "create topic to %b success."},
    {"updateTopicPerm", "update topic perm in %b success."},
    {"deleteTopic", "delete topic [%t] from cluster [%b] success."},
    {"updateSubGroup", "create subscription group to %b success."},
    {"deleteSubGroup", "delete subscription group [%g] from broker [%b] success."},
    {"setConsumeMode", "set consume mode to %b success."},
    {"updateBrokerConfig", "update broker config success, %b"},
    {"updateNamesrvConfig", "update name server config success!"},
    {"updateKvConfig", "create or update kv config to namespace success."},
    {"deleteKvConfig", "delete kv config from namespace success."},
    {"createUser", "create user to %b success."},
    {"updateUser", "update user to %b success."},
    {"deleteUser", "delete user to %b success."},
    {"createAcl", "create acl to %b success."},
    {"updateAcl", "update acl to %b success."},
    {"deleteAcl", "delete acl to %b success."},
};

/* Returns the index of the option, or 0. */
static int find_option(int argc, char **argv, const char *short_name, const char *long_name)
{
    for (int i = 2; i < argc; i++) {
        if (!strcmp(argv[i], short_name) || !strcmp(argv[i], long_name)) return i;
    }
    return 0;
}

static const char *placeholder_value(int argc, char **argv, char letter)
{
    int at = letter == 't'   ? find_option(argc, argv, "-t", "--topic")
             : letter == 'g' ? find_option(argc, argv, "-g", "--groupName")
                             : find_option(argc, argv, "-b", "--brokerAddr");
    if (!at && letter == 'b') at = find_option(argc, argv, "-c", "--clusterName");
    return at && at + 1 < argc ? argv[at + 1] : "";
}

static void print_success(int argc, char **argv)
{
    if (argc < 2 || find_option(argc, argv, "-h", "--help")) return;
    if (find_option(argc, argv, "-json", "--json")) return;
    for (size_t i = 0; i < sizeof success_lines / sizeof *success_lines; i++) {
        if (strcasecmp(argv[1], success_lines[i].command) != 0) continue;
        for (const char *p = success_lines[i].line; *p; p++) {
            if (*p == '%')
                fputs(placeholder_value(argc, argv, *++p), stdout);
            else
                putchar(*p);
        }
        putchar('\n');
    }
}

err_t mqadmin_configure_tls(struct config *c)
{
    struct settings properties = {0}, settings = {0};
    struct findings findings = {0};
    java_read_properties(&properties);
    java_add_settings(&properties, CONFIG_NAMESRV, &settings, &findings);
    settings_apply(&settings, c, &findings);
    err_t e = findings_refusal(&findings);
    findings_done(&findings);
    settings_done(&settings);
    settings_done(&properties);
    return e;
}

char *mqadmin_find_tools_file(void)
{
    struct settings properties = {0};
    struct buf path = BUF_EMPTY;
    java_read_properties(&properties);
    const struct setting *given = settings_find(&properties, "rocketmq.home.dir");
    const char *home = given ? given->value : getenv("ROCKETMQ_HOME");
    if (home && *home) buf_printf(&path, "%s/conf/tools.yml%c", home, 0);
    if (path.p && access((char *)path.p, F_OK)) buf_done(&path);
    settings_done(&properties);
    return (char *)path.p;
}

int cmd_mqadmin(int argc, char **argv)
{
    struct settings properties = {0};
    java_read_properties(&properties);
    const struct setting *name_servers = settings_find(&properties, "rocketmq.namesrv.addr");
    if (name_servers) setenv("NAMESRV_ADDR", name_servers->value, 1);
    settings_done(&properties);
    int status = cmd_admin(argc, argv);
    if (status == EXIT_FINE) print_success(argc, argv);
    return status;
}
