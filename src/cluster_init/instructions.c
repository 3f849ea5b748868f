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
    printf("\nRoutes name %s, so it must lead to a working host. There are two ways:\n"
           "- Add --balancer to each install. The hosts then run HAProxy and keepalived (packages\n"
           "  haproxy and keepalived), and one of them holds %s.\n",
           plan->addresses.names[0],
           ip ? ip : "an IPv4 address, which you must add with --address");
    puts("- Or first set up a balancer, such as your cloud's. It passes TCP ports 8080, 8081 and "
         "8082\n"
         "  on, without ending TLS, to each host that answers 200 at "
         "http://HOST:5557/readyz/proxy.");
}

/* A new host comes first, so that the others can restart. A single server comes last, so that it
 * serves until etcd is ready. */
static void print_installs(const struct plan *plan, const struct plan_request *request)
{
    puts("\nEach host needs Skylark's tarball, or its package with etcd-server and etcd-client.\n"
         "Copy each host's directory to that host, for example with scp -r, and run there:\n");
    for (int turn = 0; turn < 3; turn++) {
        for (size_t i = 0; i < plan->hosts.count; i++) {
            const char *host = plan->hosts.names[i];
            int own_turn =
                host_list_has(&request->add, host) ? 0 : 1 + host_list_has(&plan->source, host);
            if (own_turn == turn) printf("    sudo sh %s/install\n", host);
        }
    }
    if (request->add.count)
        puts("\nKeep this order, and let each command finish: the servers restart.");
    if (plan->addresses.count) print_balancers(plan);
    if (request->source.count)
        printf("\nBack up the store of %s first. After its install, clients need TLS and a user.\n"
               "If its settings name files, such as backupKeyFile, copy them to all hosts first.\n",
               request->source.names[0]);
}

static void print_checks(const struct cluster_directory *d, const struct plan_request *request)
{
    printf("\nThen, on this machine:\n\n    export SKYLARK_PROFILES=");
    print_shell_word(d->path);
    puts("/" ADMIN_DIRECTORY "/profiles SKYLARK_PROFILE=admin");
    if (request->source.count) puts("    skylark admin cluster adopt");
    if (request->replace.count) {
        const char *old = request->replace.names[0];
        printf("    skylark admin replica replace %s --with %s\n", old, request->add.names[0]);
        printf("    skylark admin cluster forget %s:8081 --yes\n", old);
        printf("    skylark admin cluster forget %s:9876 --yes\n", old);
    }
    puts("    skylark admin doctor --probe");
    if (request->replace.count)
        printf(
            "\nSwitch %s off before 'cluster forget'. Skip a step that does not know that host.\n",
            request->replace.names[0]);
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
         "8082, 9876, 10911 and 5557 (metrics) also to admins.");
}

void instructions_print(const struct cluster_directory *directory,
                        const struct plan_request *request)
{
    print_summary(directory);
    print_installs(&directory->plan, request);
    print_checks(directory, request);
    if (!request->renew && !request->add.count) print_user_example();
    print_addresses(&directory->plan);
}
