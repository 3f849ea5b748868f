#include "cluster_init/directory.h"

#include "base/hex.h"
#include "cluster_init/authority.h"
#include "cluster_init/render.h"
#include "cluster_init/templates.h"
#include "object_store/seal.h"
#include "os/file.h"
#include "os/private_directory.h"
#include "os/random.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define STATE_FILE "cluster.state"
#define BACKUP_KEY_FILE "backup.key"
#define BACKUP_CA_FILE "backup-ca.crt"

/* What every host gets from the admin's directory. */
struct shared_files {
    struct key_pair authority;
    struct buf backup_key, backup_ca;
};

struct path {
    char text[PATH_MAX + 2 * HOST_BYTES];
};

static struct path path_of(const struct cluster_directory *d, const char *owner, const char *name)
{
    struct path path;
    snprintf(path.text, sizeof path.text, "%s/%.253s/%.64s", d->path, owner, name);
    return path;
}

/* A missing file reads as empty. */
static err_t load(struct path path, struct buf *out)
{
    if (!private_directory_may_have(path.text)) return NULL;
    return fs_read_file(fs_real(), path.text, BACKUP_FILE_MAX_BYTES, out);
}

static err_t save(struct path path, const struct buf *text)
{
    return fs_put_file(fs_real(), path.text, buf_slice(text));
}

static err_t system_error(const char *path)
{
    return err_new(ERR_IO, "%s: %s", path, strerror(errno));
}

/* --- keys --- */

/* The key is saved first, so the next run completes an interrupted one. */
static err_t provide_pair(struct cluster_directory *d, const char *owner, bool renew,
                          const struct key_pair *authority, struct key_pair *pair)
{
    bool is_host = pair != authority;
    struct path key = path_of(d, owner, is_host ? "host.key" : "ca.key");
    struct path certificate = path_of(d, owner, is_host ? "host.crt" : "ca.crt");
    int days = AUTHORITY_DAYS;
    err_t e = load(key, &pair->key);
    if (!e) e = load(certificate, &pair->certificate);
    if (e) return e;
    bool is_complete =
        pair->key.n && pair->certificate.n && !key_pair_lacks_name(pair, &d->plan.addresses);
    if (renew || (is_host && !is_complete))
        e = authority_issue(authority, is_host ? owner : d->plan.tokens[PLAN_ID],
                            &d->plan.addresses, pair);
    if (!e) e = key_pair_check(pair, authority, &days);
    if (e) return err_in(e, "%s", key.text);
    if (days < d->days_left) d->days_left = days;
    e = save(key, &pair->key);
    return e ? e : save(certificate, &pair->certificate);
}

static err_t generate_backup_key(struct buf *out)
{
    uint8_t bytes[SEAL_KEY_BYTES];
    char text[2 * SEAL_KEY_BYTES];
    if (!random_secret(bytes, sizeof bytes))
        return err_new(ERR_IO, "the kernel gives no random bytes");
    buf_put_slice(out, hex_encode(slice_of(bytes, sizeof bytes), HEX_LOWER, text));
    buf_put_u8(out, '\n');
    return NULL;
}

/* An existing key is kept: the tutorial of version 0.4.0 made one under this name. */
static err_t provide_backup_key(struct cluster_directory *d, struct buf *key)
{
    struct path path = path_of(d, ADMIN_DIRECTORY, BACKUP_KEY_FILE);
    struct seal_keys keys;
    d->has_new_backup_key = !d->had_backup && !private_directory_may_have(path.text);
    err_t e = d->has_new_backup_key ? generate_backup_key(key) : load(path, key);
    if (e) return e;
    e = seal_keys_parse(buf_slice(key), &keys);
    seal_keys_wipe(&keys);
    if (!e) return save(path, key);
    err_drop(e, "its advice to create a key would lose the backup");
    return err_new(ERR_CONFIG,
                   "%s is missing or damaged; restore it, or copy a host's backupKeyFile there",
                   path.text);
}

static err_t provide_backup_ca(struct cluster_directory *d, const struct buf *given, struct buf *ca)
{
    struct path path = path_of(d, ADMIN_DIRECTORY, BACKUP_CA_FILE);
    err_t e = load(path, ca);
    if (e || !given->n || slice_eq(buf_slice(given), buf_slice(ca))) return e;
    buf_clear(ca);
    buf_put_slice(ca, buf_slice(given));
    d->plan.revision++;
    return save(path, ca);
}

/* --- a host's files --- */

static err_t write_host(struct cluster_directory *d, const char *host, bool renew,
                        const struct shared_files *shared)
{
    struct key_pair pair = {0};
    struct render_input input = {&d->plan, host, shared->backup_ca.n > 0};
    err_t e = provide_pair(d, host, renew, &shared->authority, &pair);
    key_pair_done(&pair);
    if (!e) e = private_directory_restrict(path_of(d, host, "").text);
    if (!e) e = save(path_of(d, host, "ca.crt"), &shared->authority.certificate);
    if (!e && shared->backup_key.n)
        e = save(path_of(d, host, BACKUP_KEY_FILE), &shared->backup_key);
    if (!e && shared->backup_ca.n) e = save(path_of(d, host, BACKUP_CA_FILE), &shared->backup_ca);
    for (const struct host_template *file = host_templates; !e && file->name; file++) {
        struct buf text = BUF_EMPTY;
        render_template(file->text, &input, &text);
        e = save(path_of(d, host, file->name), &text);
        buf_wipe(&text);
    }
    return e ? e : private_directory_restrict(path_of(d, host, "install").text);
}

static err_t write_hosts(struct cluster_directory *d, bool renew, const struct shared_files *shared)
{
    struct host_list hosts;
    err_t e = NULL;
    plan_list_hosts(&d->plan, &hosts);
    for (size_t i = 0; !e && i < hosts.count; i++) {
        e = write_host(d, hosts.names[i], renew, shared);
    }
    for (size_t i = 0; !e && i < d->plan.retired.count; i++) {
        struct path script = path_of(d, d->plan.retired.names[i], "install");
        if (remove(script.text) && errno != ENOENT) e = system_error(script.text);
    }
    return e;
}

/* --- the admin's files --- */

static err_t write_state(const struct cluster_directory *d)
{
    struct buf text = BUF_EMPTY;
    plan_encode(&d->plan, &text);
    err_t e = save(path_of(d, ADMIN_DIRECTORY, STATE_FILE), &text);
    buf_wipe(&text);
    return e ? e : private_directory_restrict(path_of(d, ADMIN_DIRECTORY, "").text);
}

/* An existing file keeps its text, because the admin may have changed the password. */
static err_t write_credentials(const struct cluster_directory *d)
{
    struct buf text = BUF_EMPTY;
    struct path path = path_of(d, ADMIN_DIRECTORY, "credentials.yml");
    err_t e = load(path, &text);
    if (!text.n)
        buf_printf(&text, "accessKey: cluster-admin\nsecretKey: \"%s\"\n",
                   d->plan.tokens[PLAN_ADMIN]);
    if (!e) e = save(path, &text);
    buf_wipe(&text);
    return e;
}

static err_t write_profile(const struct cluster_directory *d)
{
    struct buf text = BUF_EMPTY;
    struct path tls = path_of(d, ADMIN_DIRECTORY, "tls.conf");
    buf_printf(&text,
               "tls.client.authServer=true\ntls.client.verifyHostName=true\n"
               "tls.client.trustCertPath=%s/" ADMIN_DIRECTORY "/ca.crt\n",
               d->path);
    err_t e = save(tls, &text);
    buf_clear(&text);
    buf_put_text(&text, "# `skylark cluster init` rewrites this file.\n[admin]\nnamesrv = ");
    host_list_join(&d->plan.hosts, ":9876", ';', &text);
    buf_printf(&text, "\ncredentials = %s/" ADMIN_DIRECTORY "/credentials.yml\ntlsConfig = %s\n",
               d->path, tls.text);
    if (!e) e = save(path_of(d, ADMIN_DIRECTORY, "profiles"), &text);
    buf_clear(&text);
    buf_put_text(&text, "*\n");
    if (!e && d->is_new) e = save(path_of(d, ".", ".gitignore"), &text);
    buf_done(&text);
    return e;
}

/* --- the whole directory --- */

static void note_entry(void *is_used, const char *name)
{
    *(bool *)is_used |= strcmp(name, ADMIN_DIRECTORY) != 0;
}

static err_t make_plan(struct cluster_directory *d, const struct plan_request *request)
{
    struct buf text = BUF_EMPTY;
    struct path state = path_of(d, ADMIN_DIRECTORY, STATE_FILE);
    bool is_used = private_directory_may_have(path_of(d, ADMIN_DIRECTORY, "profiles").text);
    err_t e = load(state, &text);
    d->is_new = !text.n;
    if (!e)
        e = d->is_new ? fs_list(fs_real(), d->path, note_entry, &is_used)
                      : plan_decode(&d->plan, buf_slice(&text), state.text);
    buf_wipe(&text);
    if (e) return e;
    d->had_backup = backup_is_on(&d->plan.backup);
    if (!d->is_new) return plan_update(&d->plan, request);
    if (!is_used) return plan_create(&d->plan, request);
    return err_new(ERR_USAGE,
                   "%s is not empty, and has no " ADMIN_DIRECTORY "/" STATE_FILE
                   "; restore that file, or name a new directory with --out",
                   d->path);
}

/* The keys are saved before the state that needs them. */
static err_t write_files(struct cluster_directory *d, const struct plan_request *request)
{
    struct shared_files shared = {0};
    bool has_backup = backup_is_on(&d->plan.backup);
    d->days_left = AUTHORITY_DAYS;
    err_t e = provide_pair(d, ADMIN_DIRECTORY, d->is_new, &shared.authority, &shared.authority);
    if (!e && has_backup) e = provide_backup_key(d, &shared.backup_key);
    if (!e && has_backup) e = provide_backup_ca(d, &request->backup.ca, &shared.backup_ca);
    if (!e) e = write_state(d);
    if (!e) e = write_credentials(d);
    if (!e) e = write_profile(d);
    if (!e) e = write_hosts(d, request->renew || request->removed_addresses.count, &shared);
    key_pair_done(&shared.authority);
    buf_wipe(&shared.backup_key);
    buf_done(&shared.backup_ca);
    return e;
}

/* The profile and the TLS settings contain the path. */
static err_t check_path(const char *path)
{
    for (; *path; path++) {
        if (iscntrl((uint8_t)*path) || *path == '\\')
            return err_new(ERR_USAGE,
                           "the directory's path must have no control character or backslash");
    }
    return NULL;
}

/* A request that will be refused creates no directory. */
static err_t find_directory(struct cluster_directory *d, const struct plan_request *request)
{
    err_t e = check_path(request->directory);
    if (!e && !private_directory_may_have(request->directory)) {
        e = plan_create(&(struct plan){0}, request);
        if (!e) e = fs_make_folder(fs_real(), request->directory);
    }
    if (e) return e;
    return realpath(request->directory, d->path) ? check_path(d->path)
                                                 : system_error(request->directory);
}

err_t cluster_directory_write(struct cluster_directory *directory,
                              const struct plan_request *request)
{
    private_directory_set_umask();
    err_t e = find_directory(directory, request);
    if (!e) e = private_directory_lock(directory->path);
    if (!e) e = make_plan(directory, request);
    if (!e) e = write_files(directory, request);
    return e;
}
