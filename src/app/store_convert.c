#include "app/store_convert.h"

#include "app/admin_environment.h"
#include "app/rocksdb.h"
#include "base/log.h"
#include "os/process.h"

#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

struct user_report {
    FILE *out;
    bool is_dry_run; /* A real conversion does not print the trial of its import. */
};

static err_t import_users(void *ctx, const char *source, const char *target, bool is_dry_run)
{
    const struct user_report *report = ctx;
    const char *words[] = {"admin", "acl",     "import", "--rocksdb",
                           source,  "--store", target,   is_dry_run ? "--dry-run" : NULL,
                           NULL};
    int count = (int)(sizeof words / sizeof *words) - (is_dry_run ? 1 : 2);
    char *text = NULL;
    size_t size = 0;
    FILE *out = open_memstream(&text, &size);
    if (!out) return err_new(ERR_OUT_OF_MEMORY, NULL);
    int status = admin_run_command_line(count, (char **)words, out);
    log_set_level(LOG_INFO);
    fclose(out);
    if (!status && is_dry_run == report->is_dry_run)
        fprintf(report->out, "Users and ACLs: %s\n", text);
    free(text);
    return status ? err_new(ERR_REFUSED, "the users in config/users cannot be imported; see above")
                  : NULL;
}

/* The broker could not write root's files, and root would follow the owner's links. */
static err_t check_owner(const char *directory, const char *below)
{
    char path[PATH_MAX];
    struct stat info;
    snprintf(path, sizeof path, "%s%s", directory, below);
    if (stat(path, &info) || info.st_uid == geteuid()) return NULL;
    if (!geteuid())
        return err_new(ERR_REFUSED,
                       "%s belongs to user %u: run the command as that user, not as root", path,
                       (unsigned)info.st_uid);
    fprintf(stderr,
            "skylark store: %s belongs to another user; give the broker's user the changed store "
            "with chown -R\n",
            path);
    return NULL;
}

err_t store_check_owner(const char *directory)
{
    err_t e = check_owner(directory, "");
    return e ? e : check_owner(directory, "/store");
}

err_t store_convert(const struct tools_options *tools, struct convert_options options)
{
    struct user_report report = {tools->json ? stderr : tools->out, options.is_dry_run};
    err_t e = store_check_owner(tools->folder);
    if (e) return e;
    options.memory_limit_bytes = machine_memory_bytes() / 2;
    options.read_rocksdb = rocksdb_read;
    options.import_users = import_users;
    options.ctx = &report;
    return tools_convert(tools, &options);
}
