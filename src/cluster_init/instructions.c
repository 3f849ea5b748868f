#include "cluster_init/instructions.h"

#include <ctype.h>
#include <stdio.h>

static void print_shell_word(const char *word)
{
    for (; *word; word++) {
        if (isascii(*word) && !isalnum((uint8_t)*word) && !strchr("/._-", *word)) putchar('\\');
        putchar(*word);
    }
}

static void print_summary(const struct cluster_directory *d)
{
    printf(d->is_new ? "Wrote a NEW cluster, with new secrets, to %s\n"
                     : "Updated the cluster in %s, and kept its secrets.\n",
           d->path);
    puts("Back up " ADMIN_DIRECTORY
         " there, and keep it private: it has the certificate authority's key.");
    if (d->has_new_backup_key)
        puts("It also has the backup's NEW key, backup.key. Nothing can be restored without that.");
    if (!backup_is_on(&d->plan.backup))
        puts("These files set up no backup; --backup-bucket adds one, or takes over that of the "
             "hosts.");
    if (d->days_left > 0)
        printf("The certificates expire in %d days; --renew renews them.\n", d->days_left);
    else
        puts("A certificate HAS EXPIRED, or expires today. Run this command with --renew.");
}

/* Returns the first shared IPv4 address, or NULL. */
static const char *find_shared_ip(const struct plan *plan)
{
    for (size_t i = 0; i < plan->addresses.count; i++) {
        if (host_is_address(plan->addresses.names[i])) return plan->addresses.names[i];
    }
    return NULL;
}

static void print_balancers(const struct plan *plan)
{
    const char *ip = find_shared_ip(plan);
    printf(
        "\nRoutes name %s, so it must lead to a working host. There are two ways:\n"
        "- Add --balancer to each install on the first group's hosts. They then run HAProxy and\n"
        "  keepalived (packages haproxy and keepalived), and one of them holds %s.\n",
        plan->addresses.names[0], ip ? ip : "an IPv4 address, which you must add with --address");
    puts("- Or first set up a balancer, such as your cloud's. It passes TCP ports 8080, 8081 and "
         "8082\n"
         "  on, without ending TLS, to each host that answers 200 at "
         "http://HOST:5557/readyz/proxy.");
}

enum install_turn { TURN_NEW, TURN_ADDED_GROUP, TURN_FIRST_GROUP, TURN_SOURCE, TURNS };

/* A new host comes first, so that the others can restart. Added groups register with a new name
 * server before the proxies ask it. A single server comes last, so that it serves until etcd is
 * ready. */
static enum install_turn choose_turn(const struct plan *plan, const struct plan_request *request,
                                     const char *host)
{
    if (host_list_has(request->adds_group ? &request->hosts : &request->add, host)) return TURN_NEW;
    if (plan_find_group(plan, host)) return TURN_ADDED_GROUP;
    return host_list_has(&plan->source, host) ? TURN_SOURCE : TURN_FIRST_GROUP;
}

static void print_group_change(const struct plan *plan, const struct plan_request *request)
{
    if (request->removed_group)
        printf("\nIf %s still serves, first drain it with 'skylark admin broker drain', and remove "
               "it\n"
               "with 'skylark admin broker remove'. Then erase its hosts.\n",
               request->removed_group);
    if (request->removed_group && plan->shards > 1)
        printf("Drain and remove its other shards too, from %s-shard1 on.\n",
               request->removed_group);
    if (!request->adds_group) return;
    printf("\nThe broker group %s gets the cluster's users, and its topics that are not ordered.\n"
           "To spread an ordered topic over it, use 'skylark admin topic resize --brokers'.\n",
           plan_find_group(plan, request->hosts.names[0])->name);
    if (plan->source.count) puts("Run 'skylark admin cluster adopt' first, if you never have.");
}

static void print_shard_change(const struct cluster_directory *d,
                               const struct plan_request *request)
{
    if (d->is_new || !request->shards) return;
    puts("\nA new shard gets the cluster's users, and its topics that are not ordered. To spread "
         "an\n"
         "ordered topic over it, use 'skylark admin topic resize --brokers'. Before you lower the\n"
         "number, drain and remove the last shards: 'skylark admin broker drain' and 'broker "
         "remove'.");
    if (d->plan.source.count) puts("Run 'skylark admin cluster adopt' first, if you never have.");
}

static void print_installs(const struct plan *plan, const struct plan_request *request)
{
    struct host_list hosts;
    plan_list_hosts(plan, &hosts);
    puts("\nEach host needs Skylark's tarball, or its package with etcd-server and etcd-client.\n"
         "Copy each host's directory to that host, for example with scp -r, and run there:\n");
    for (enum install_turn turn = 0; turn < TURNS; turn++) {
        for (size_t i = 0; i < hosts.count; i++) {
            if (choose_turn(plan, request, hosts.names[i]) == turn)
                printf("    sudo sh %s/install\n", hosts.names[i]);
        }
    }
    /* keepalived on an added host hears the others only after their install. */
    if (plan->addresses.count && host_list_has(&plan->hosts, request->add.names[0]))
        printf("    sudo sh %s/install\n", request->add.names[0]);
    if (request->add.count)
        puts("\nKeep this order, and let each command finish: the servers restart.");
    if (plan->addresses.count) print_balancers(plan);
    if (request->source.count)
        printf("\nBack up the store of %s first. After its install, clients need TLS and a user.\n"
               "If its settings name files, such as backupKeyFile, copy them to all hosts first.\n",
               request->source.names[0]);
}

/* Each shard is a failover group, and the old replica's port tells which one is meant. */
static void print_replacements(const struct plan *plan, const struct plan_request *request)
{
    for (int32_t shard = 0; shard < plan->shards; shard++) {
        printf("    skylark admin replica replace %s", request->replace.names[0]);
        if (plan->shards > 1) printf(":%d", 10911 + shard * PLAN_SHARD_PORT_STEP);
        printf(" --with %s\n", request->add.names[0]);
    }
}

static void print_checks(const struct cluster_directory *d, const struct plan_request *request)
{
    const char *old = request->replace.names[0];
    bool replaces_proxy =
        request->replace.count && host_list_has(&d->plan.hosts, request->add.names[0]);
    printf("\nThen, on this machine:\n\n    export SKYLARK_PROFILES=");
    print_shell_word(d->path);
    puts("/" ADMIN_DIRECTORY "/profiles SKYLARK_PROFILE=admin");
    if (request->source.count) puts("    skylark admin cluster adopt");
    if (request->replace.count) print_replacements(&d->plan, request);
    if (replaces_proxy) {
        printf("    skylark admin cluster forget %s:8081 --yes\n", old);
        printf("    skylark admin cluster forget %s:9876 --yes\n", old);
    }
    puts("    skylark admin doctor --probe");
    if (replaces_proxy)
        printf(
            "\nSwitch %s off before 'cluster forget'. Skip a step that does not know that host.\n",
            old);
}

static void print_user_example(void)
{
    puts("\nGive each application a user. Its name is the access key, its password the secret "
         "key:\n\n"
         "    (umask 077; set -C; head -c 24 /dev/urandom | base64 > shop.password)\n"
         "    skylark admin user create shop --passwordFile shop.password\n"
         "    skylark admin topic create Orders --type NORMAL\n"
         "    skylark admin group create billing\n"
         "    skylark admin acl grant shop --resources Topic:Orders,Group:billing --actions "
         "Pub,Sub");
}

static void print_shared_address(const struct plan *plan)
{
    const char *address = plan->addresses.names[0], *ip = find_shared_ip(plan);
    printf("\nClients need TLS, and can trust " ADMIN_DIRECTORY
           "/ca.crt. Give them these addresses:\n"
           "- gRPC endpoints: %s:8081\n- Remoting name server address: %s:8080\n",
           address, address);
    if (!host_is_address(address))
        printf("Go's remoting client takes no name, so give it %s:8080.\n", ip ? ip : "IP_ADDRESS");
}

static void print_host_addresses(const struct plan *plan)
{
    struct buf text = BUF_EMPTY;
    buf_put_text(&text, "\nClients need TLS, and can trust " ADMIN_DIRECTORY "/ca.crt. "
                        "They recover fastest with these addresses:\n"
                        "- gRPC endpoints: ");
    host_list_join(&plan->hosts, ":8081", ';', &text);
    buf_put_text(&text, "\n- Remoting name server address: ");
    host_list_join(&plan->hosts, ":8080", ';', &text);
    printf("%.*s\n", SLICE_ARG(buf_slice(&text)));
    buf_done(&text);
    puts("With Java, list IP addresses for gRPC, and call setPollNameServerInterval(1000) for "
         "remoting.\nPython and Node.js take only one address; --address gives the cluster one.");
}

static void print_addresses(const struct plan *plan)
{
    if (plan->addresses.count)
        print_shared_address(plan);
    else
        print_host_addresses(plan);
    printf("The console is at https://%s:8082/; its login is in " ADMIN_DIRECTORY
           "/credentials.yml.\n",
           plan->addresses.count ? plan->addresses.names[0] : plan->hosts.names[0]);
    puts("Open ports 2479, 2480 and 10912 between the hosts; 8080 and 8081 also to clients;\n"
         "8082, 9876, 10909, 10911 and 5557 (metrics) also to admins.");
    if (plan->addresses.count)
        puts("With --balancer, also open port 5558 and VRRP (IP protocol 112) between the hosts.");
    int32_t last = (plan->shards - 1) * PLAN_SHARD_PORT_STEP;
    if (last)
        printf("The other shards have ports from %d to %d. Open those that end in 2 between the\n"
               "hosts, and those that end in 1 or 9 also to admins.\n",
               10909 + PLAN_SHARD_PORT_STEP, 10912 + last);
}

void instructions_print(const struct cluster_directory *directory,
                        const struct plan_request *request)
{
    print_summary(directory);
    print_group_change(&directory->plan, request);
    print_shard_change(directory, request);
    print_installs(&directory->plan, request);
    print_checks(directory, request);
    if (directory->is_new) print_user_example();
    print_addresses(&directory->plan);
}
