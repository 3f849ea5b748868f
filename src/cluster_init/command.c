#include "cluster_init/cluster_init.h"

#include "base/help_text.h"
#include "cluster_init/instructions.h"
#include "os/private_directory.h"

#include <getopt.h>
#include <stdio.h>

static const char help[] =
    "usage: skylark cluster init HOST1 HOST2 HOST3 [options]\n\n"
    "Write the files of a secure cluster: for each of 3 to 7 hosts, a directory that\n"
    "installs Skylark and etcd with TLS and logins, and a profile for the admin. A host\n"
    "is a name or an IPv4 address. The command contacts no host. A later run needs no\n"
    "host list, and keeps all passwords, keys and earlier options.\n\n"
    "      --out DIR              The cluster's directory (default: ./skylark-cluster).\n"
    "      --address NAME         A name or IPv4 address that leads to any working host,\n"
    "                             such as a balancer's. Repeatable; routes name the first.\n"
    "      --shards N             Brokers on each host, 1 to 32 (default: 1). With one for\n"
    "                             each host, all hosts lead. A later run can raise it.\n"
    "      --take-in HOST         Start with the data of the single server on this host.\n"
    "  -h, --help                 Print this help.\n\n"
    "The backup:\n"
    "      --backup-bucket NAME   Back up to this S3 bucket, with the keys in the variables\n"
    "                             AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.\n"
    "      --backup-endpoint URL  The S3 service, without the bucket.\n"
    "      --backup-credentials FILE\n"
    "                             Take the keys from a file that sets these variables.\n"
    "      --backup-ca FILE       The PEM certificate of the service's private CA.\n"
    "      --backup-region NAME   The region, if it is not in an AWS URL or us-east-1.\n\n"
    "In a later run:\n"
    "      --add HOST             Add a host to a broker group.\n"
    "      --replace HOST         With --add: the new host replaces this one.\n"
    "      --add-group            Add a broker group on the listed hosts, which are new.\n"
    "      --group NAME           The group of --add (default: the first), or the name\n"
    "                             for --add-group (default: broker-b, broker-c, ...).\n"
    "      --remove-group NAME    Drop an added group, after 'skylark admin broker remove'.\n"
    "      --remove-address NAME  Take a shared name or address away.\n"
    "      --renew                Renew the hosts' certificates.\n\n"
    "Examples:\n"
    "  skylark cluster init mq1 mq2 mq3 --address 192.0.2.10\n"
    "  skylark cluster init mq1 mq2 mq3 --take-in mq1\n"
    "  skylark cluster init --backup-bucket mq --backup-endpoint https://s3.example.org\n"
    "  skylark cluster init --add-group mq4 mq5 mq6\n"
    "  skylark cluster init --add mq7 --replace mq2\n\n"
    "For a running cluster, see 'skylark admin --help'.";

static err_t take_single_word(const char **word, const char *option)
{
    if (*word) return err_new(ERR_USAGE, "%s takes one value in a run", option);
    *word = optarg;
    return NULL;
}

static err_t take_backup_setting(struct plan_request *request, enum backup_setting setting)
{
    return backup_settings_set(&request->backup.settings, setting, slice_text(optarg));
}

static err_t take_single_host(struct host_list *list, const char *option)
{
    if (list->count) return err_new(ERR_USAGE, "%s takes one host in a run", option);
    return host_list_add(list, slice_text(optarg));
}

static err_t take_option(struct plan_request *request, int option, const char *word)
{
    switch (option) {
    case 1: return host_list_add(&request->hosts, slice_text(optarg));
    case 't': return take_single_host(&request->source, "--take-in");
    case 'a': return take_single_host(&request->add, "--add");
    case 'r': return take_single_host(&request->replace, "--replace");
    case 'A': return host_list_add(&request->addresses, slice_text(optarg));
    case 'R': return host_list_add(&request->removed_addresses, slice_text(optarg));
    case 'b': return take_backup_setting(request, BACKUP_BUCKET);
    case 'e': return take_backup_setting(request, BACKUP_ENDPOINT);
    case 'i': return take_backup_setting(request, BACKUP_REGION);
    case 'k': return take_single_word(&request->backup.credentials_file, "--backup-credentials");
    case 'c': return take_single_word(&request->backup.ca_file, "--backup-ca");
    case 'g': return take_single_word(&request->group, "--group");
    case 'x': return take_single_word(&request->removed_group, "--remove-group");
    case 's': return plan_parse_shards(slice_text(optarg), &request->shards);
    case 'G': request->adds_group = true; return NULL;
    case 'n': request->renew = true; return NULL;
    case 'o':
        request->directory = optarg;
        return *optarg && *optarg != '-' ? NULL : err_new(ERR_USAGE, "--out needs a directory");
    case ':': return err_new(ERR_USAGE, "%s needs a value", word);
    default: return err_new(ERR_USAGE, "there is no option %s; see --help", word);
    }
}

static err_t check_combination(const struct plan_request *request)
{
    bool adds_host = request->add.count > 0;
    if (request->replace.count && !adds_host)
        return err_new(ERR_USAGE, "--replace OLD needs --add NEW");
    if (adds_host + request->adds_group + (request->removed_group != NULL) > 1)
        return err_new(ERR_USAGE, "--add, --add-group and --remove-group each need their own run");
    bool takes_group = request->adds_group || (adds_host && !request->replace.count);
    if (request->group && !takes_group)
        return err_new(ERR_USAGE, "--group goes with --add-group, or with --add without --replace");
    return NULL;
}

static err_t parse(struct plan_request *request, int argc, char **argv)
{
    static const struct option options[] = {
        {"out", required_argument, NULL, 'o'},
        {"take-in", required_argument, NULL, 't'},
        {"add", required_argument, NULL, 'a'},
        {"replace", required_argument, NULL, 'r'},
        {"address", required_argument, NULL, 'A'},
        {"remove-address", required_argument, NULL, 'R'},
        {"backup-bucket", required_argument, NULL, 'b'},
        {"backup-endpoint", required_argument, NULL, 'e'},
        {"backup-region", required_argument, NULL, 'i'},
        {"backup-credentials", required_argument, NULL, 'k'},
        {"backup-ca", required_argument, NULL, 'c'},
        {"add-group", no_argument, NULL, 'G'},
        {"group", required_argument, NULL, 'g'},
        {"remove-group", required_argument, NULL, 'x'},
        {"shards", required_argument, NULL, 's'},
        {"renew", no_argument, NULL, 'n'},
        {0},
    };
    err_t e = NULL;
    while (!e && optind < argc) {
        const char *word = argv[optind];
        e = take_option(request, getopt_long(argc, argv, "-:", options, NULL), word);
    }
    return e ? e : check_combination(request);
}

static bool wants_help(int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        if (!strcmp(argv[i], "--help") || !strcmp(argv[i], "-h")) return true;
    }
    return argc == 2 && !strcmp(argv[1], "help");
}

err_t cluster_init_command(int argc, char **argv)
{
    if (wants_help(argc, argv)) {
        help_text_print(stdout, "%s\n", help);
        return NULL;
    }
    if (argc < 2 || strcmp(argv[1], "init") != 0)
        return err_new(ERR_USAGE,
                       "the only command here is 'skylark cluster init HOST1 HOST2 HOST3'; for a "
                       "running cluster, add 'admin', as in 'skylark admin cluster status'");
    bool is_inside = private_directory_may_have(ADMIN_DIRECTORY "/ca.key");
    struct plan_request request = {.directory = is_inside ? "." : "skylark-cluster"};
    struct cluster_directory directory = {0};
    err_t e = parse(&request, argc - 1, argv + 1);
    if (!e) e = backup_request_load(&request.backup);
    if (!e) e = cluster_directory_write(&directory, &request);
    if (!e) instructions_print(&directory, &request);
    buf_done(&request.backup.ca);
    return e;
}
