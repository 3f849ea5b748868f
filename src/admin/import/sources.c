/* The sources of `acl import`: files of ACL 1.0, a running broker, or a Java broker's RocksDB. */
#include "admin/credentials.h"
#include "admin/import/import.h"
#include "os/file.h"

enum { MAX_DIRECTORY_ENTRIES = 4096, MAX_DIRECTORY_DEPTH = 8 };

static struct account_set *set_of(const struct job *j)
{
    return &((struct acl_import *)j->state)->set;
}

static const char *join(struct job *j, const char *directory, const char *name)
{
    size_t n = strlen(directory);
    const char *slash = n && directory[n - 1] == '/' ? "" : "/";
    return (const char *)job_text(j, "%s%s%s", directory, slash, name).p;
}

enum path_kind { PATH_ABSENT, PATH_FILE, PATH_DIRECTORY };

/* A path that cannot be inspected counts as a file, so that reading it reports the cause. */
static enum path_kind kind_of(const struct job *j, const char *path)
{
    struct file_info info = {0};
    err_t e = j->call->fs ? fs_info(j->call->fs, path, &info) : NULL;
    bool is_absent = err_code(e) == ERR_NOT_FOUND;
    err_free(e);
    return is_absent ? PATH_ABSENT : info.folder ? PATH_DIRECTORY : PATH_FILE;
}

/* --- ACL 1.0 --- */

struct walk {
    struct job *job;
    size_t entries, files;
};

struct listing {
    struct walk *walk;
    BEAN_LIST(const char *) names;
};

static err_t read_plain_file(struct walk *w, const char *path)
{
    struct slice text;
    w->files++;
    err_t e = job_read_file(w->job, slice_text(path), &text);
    return e ? e : plain_acl_read(set_of(w->job), path, text);
}

static void add_name(void *ctx, const char *name)
{
    struct listing *l = ctx;
    struct job *j = l->walk->job;
    if (++l->walk->entries > MAX_DIRECTORY_ENTRIES) return;
    const char **slot = (const char **)arena_list_add(job_arena(j), (void **)&l->names.items,
                                                      &l->names.count, sizeof *slot);
    if (slot) *slot = (const char *)job_copy(j, slice_text(name)).p;
    set_of(j)->is_full |= !slot;
}

static bool is_yaml(const char *name)
{
    const char *dot = strrchr(name, '.');
    return dot && (!strcmp(dot, ".yml") || !strcmp(dot, ".yaml"));
}

/* NOLINTNEXTLINE(misc-no-recursion): at most MAX_DIRECTORY_DEPTH levels deep */
static err_t read_plain_directory(struct walk *w, const char *directory, int depth)
{
    struct listing l = {.walk = w};
    err_t e = fs_list(w->job->call->fs, directory, add_name, &l);
    if (!e && (w->entries > MAX_DIRECTORY_ENTRIES || depth > MAX_DIRECTORY_DEPTH))
        e = err_new(ERR_CONFIG, "%s: more than %d files or %d levels of directories", directory,
                    MAX_DIRECTORY_ENTRIES, MAX_DIRECTORY_DEPTH);
    for (size_t i = 0; !e && i < l.names.count; i++) {
        const char *path = join(w->job, directory, l.names.items[i]);
        if (kind_of(w->job, path) == PATH_DIRECTORY)
            e = read_plain_directory(w, path, depth + 1);
        else if (is_yaml(path))
            e = read_plain_file(w, path);
    }
    return e;
}

/* The files below conf/acl come before conf/plain_acl.yml, as in Apache RocketMQ. */
static err_t read_plain_conf(struct walk *w, const char *path)
{
    struct job *j = w->job;
    bool is_home = kind_of(j, join(j, path, "conf")) == PATH_DIRECTORY;
    const char *conf = is_home ? join(j, path, "conf") : path;
    const char *directory = join(j, conf, "acl"), *file = join(j, conf, "plain_acl.yml");
    err_t e =
        kind_of(j, directory) == PATH_DIRECTORY ? read_plain_directory(w, directory, 1) : NULL;
    if (!e && kind_of(j, file) != PATH_ABSENT) e = read_plain_file(w, file);
    if (e || w->files) return e;
    return err_new(ERR_CONFIG,
                   "%s has neither plain_acl.yml nor YAML files in acl/; name RocketMQ's conf "
                   "directory, or one file",
                   conf);
}

static void note_unread_directory(struct job *j, const char *file)
{
    const char *name = strrchr(file, '/') ? strrchr(file, '/') + 1 : file;
    struct slice directory = job_text(j, "%.*sacl", (int)(name - file), file);
    if (kind_of(j, (const char *)directory.p) != PATH_DIRECTORY) return;
    account_set_note(set_of(j), directory, (struct slice){NULL, 0},
                     SLICE("not read, but RocketMQ reads it first; to include it, give the conf "
                           "directory to --plainAcl"));
}

static err_t read_plain(struct job *j, const char *path)
{
    struct walk w = {.job = j};
    if (kind_of(j, path) == PATH_DIRECTORY) return read_plain_conf(&w, path);
    note_unread_directory(j, path);
    return read_plain_file(&w, path);
}

/* --- RocksDB --- */

struct database {
    struct account_set *set;
    struct slice path;
};

static err_t take_user(void *ctx, struct slice key, struct slice value)
{
    const struct database *d = ctx;
    (void)key;
    return java_user_read(d->set, d->path, value);
}

static err_t take_acl(void *ctx, struct slice key, struct slice value)
{
    const struct database *d = ctx;
    return java_acl_read(d->set, d->path, key, value);
}

static err_t read_databases(struct job *j, const char *path)
{
    if (!j->read_rocksdb) return err_new(ERR_NOT_SUPPORTED, "RocksDB cannot be read here");
    if (kind_of(j, join(j, path, "users")) == PATH_ABSENT) {
        if (kind_of(j, join(j, path, "config/users")) == PATH_ABSENT)
            return err_new(ERR_CONFIG,
                           "%s has no database \"users\"; name the Java broker's authConfigPath, "
                           "or its storePathRootDir",
                           path);
        path = join(j, path, "config");
    }
    const char *users = join(j, path, "users"), *acls = join(j, path, "acls");
    struct database d = {set_of(j), slice_text(users)};
    err_t e = j->read_rocksdb(users, "default", take_user, &d);
    if (e) return e;
    account_set_sort(d.set);
    d.path = slice_text(acls);
    if (kind_of(j, acls) != PATH_ABSENT) return j->read_rocksdb(acls, "default", take_acl, &d);
    account_set_note(d.set, d.path, (struct slice){NULL, 0},
                     SLICE("does not exist, so the users are imported without ACLs"));
    return NULL;
}

/* --- a running broker --- */

void import_ask_accounts(struct job *j, const struct admin_broker *broker,
                         const struct admin_credentials *as)
{
    struct request r = {.code = REQUEST_AUTH_LIST_USER,
                        .kind = &list_users_kind,
                        .header = job_take(j, sizeof(struct list_users_header)),
                        .as = as,
                        .timeout_ms = IMPORT_REQUEST_TIMEOUT_MS};
    job_ask(j, broker, &r, broker);
    r.code = REQUEST_AUTH_LIST_ACL;
    r.kind = &list_acls_kind;
    r.header = job_take(j, sizeof(struct list_acls_header));
    job_ask(j, broker, &r, broker);
}

err_t import_read_accounts(struct reply *const *replies, struct account_set *out)
{
    struct slice address = replies[0]->broker.address;
    const struct reply *failed = replies[0]->code ? replies[0] : replies[1];
    if (failed->code)
        return err_new(failed->code, "cannot list the accounts of %.*s: %.*s", SLICE_ARG(address),
                       SLICE_ARG(failed->text));
    return account_set_read_lists(out, address, replies[0]->body, replies[1]->body);
}

static void finish_reading(struct job *j, err_t e)
{
    struct acl_import *im = j->state;
    struct slice nothing = {NULL, 0};
    if (!e) e = account_set_finish(&im->set);
    if (!im->set.accounts.count)
        account_set_note(&im->set, nothing, nothing, SLICE("the source has no accounts"));
    if (e)
        job_fail(j, err_in(e, "nothing was imported"));
    else
        im->after_reading(j);
}

static void on_source_accounts(struct job *j)
{
    finish_reading(j, import_read_accounts(j->replies.list.items, set_of(j)));
}

static void ask_source(struct job *j)
{
    struct acl_import *im = j->state;
    struct admin_broker *source = job_take(j, sizeof *source);
    struct slice path = job_param(j, "fromCredentials");
    source->address = slice_trim(job_param(j, "fromBroker"));
    err_t e = path.p ? credentials_find(j->call, path, NULL, &im->source_credentials) : NULL;
    if (e) {
        job_fail(j, e);
        return;
    }
    import_ask_accounts(j, source, path.p ? &im->source_credentials : NULL);
    job_wait(j, on_source_accounts);
}

void import_read_source(struct job *j, job_phase *next)
{
    const char *plain = (const char *)job_copy(j, job_param(j, "plainAcl")).p;
    const char *rocksdb = (const char *)job_copy(j, job_param(j, "rocksdb")).p;
    ((struct acl_import *)j->state)->after_reading = next;
    if (plain)
        finish_reading(j, read_plain(j, plain));
    else if (rocksdb)
        finish_reading(j, read_databases(j, rocksdb));
    else
        ask_source(j);
}
