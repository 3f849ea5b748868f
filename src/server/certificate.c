#include "server/certificate.h"

#include "server/tls_settings.h"
#include "base/log.h"
#include "os/file.h"
#include "os/network.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

enum { PATH_TEXT = 4096 };
enum { CERTIFICATE, KEY, TRUSTED, FILES };

struct certificate {
    struct tls *tls;
    struct tasks *tasks;
    struct tls_server_policy policy; /* without `trusted`; the password is the configuration's */
    char *paths[FILES];              /* NULL where there is no such file */
    struct buf loaded[FILES];
    struct buf read[FILES]; /* by the latest read_files() */
    err_t read_error;
    int64_t watch_ms;
    struct timer timer;
    struct work work;
    bool busy;     /* a worker is reading the files */
    bool orphaned; /* certificate_free() was called meanwhile */
};

const struct tls *certificate_tls(const struct certificate *c) { return c ? c->tls : NULL; }

const char *certificate_path(const struct certificate *c)
{
    return c ? c->paths[CERTIFICATE] : NULL;
}

bool certificate_asks_clients(const struct certificate *c)
{
    return c && c->policy.client_auth != TLS_CLIENT_AUTH_NONE;
}

bool certificate_authenticates_clients(const struct certificate *c)
{
    return c && c->policy.client_auth == TLS_CLIENT_AUTH_REQUIRE && c->policy.verify_clients;
}

/* --- a generated certificate on disk --- */

/* The file appears under its name only when it is complete. */
static err_t write_file(const char *path, struct slice text, mode_t mode)
{
    char temporary[PATH_TEXT + 8];
    snprintf(temporary, sizeof temporary, "%s.tmp", path);
    int fd = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, mode);
    if (fd < 0) return err_new(ERR_IO, "cannot create %s: %s", path, strerror(errno));
    bool fine = write(fd, text.p, text.n) == (ssize_t)text.n && fsync(fd) == 0 &&
                rename(temporary, path) == 0;
    int why = errno;
    close(fd);
    if (fine) return NULL;
    unlink(temporary);
    return err_new(ERR_IO, "cannot write %s: %s", path, strerror(why));
}

static err_t generate_files(const struct certificate *c)
{
    char host[HOST_NAME_MAX_TEXT];
    struct buf certificate = BUF_EMPTY;
    struct buf key = BUF_EMPTY;
    unlink(c->paths[CERTIFICATE]); /* an interrupted start must not leave it beside a new key */
    err_t e = tls_make_certificate(network_host_name(host), &certificate, &key);
    if (!e) e = write_file(c->paths[KEY], buf_slice(&key), 0600);
    if (!e) e = write_file(c->paths[CERTIFICATE], buf_slice(&certificate), 0644);
    if (!e) log_info("tls.certificate_made path=\"%s\"", c->paths[CERTIFICATE]);
    buf_done(&certificate);
    buf_done(&key);
    return e;
}

/* Processes that share the directory take turns, so that they agree on one pair of files. */
static err_t generate_if_missing(const struct certificate *c, const char *directory)
{
    err_t e = fs_make_durable_folder(fs_real(), directory);
    if (e) return e;
    int lock = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (lock < 0) return err_new(ERR_IO, "cannot open %s: %s", directory, strerror(errno));
    flock(lock, LOCK_EX); /* a file system that cannot lock a directory is used without the lock */
    if (access(c->paths[CERTIFICATE], F_OK) || access(c->paths[KEY], F_OK)) e = generate_files(c);
    if (!e && (access(c->paths[CERTIFICATE], R_OK) || access(c->paths[KEY], R_OK)))
        e = err_new(ERR_IO, "cannot read the files in %s: %s", directory, strerror(errno));
    close(lock);
    return e;
}

static void use_generated_files(struct certificate *c, const char *data_directory)
{
    char path[PATH_TEXT];
    snprintf(path, sizeof path, "%s/tls/skylark.crt", data_directory);
    c->paths[CERTIFICATE] = must_strdup(path);
    snprintf(path, sizeof path, "%s/tls/skylark.key", data_directory);
    c->paths[KEY] = must_strdup(path);
    snprintf(path, sizeof path, "%s/tls", data_directory);
    err_t e = generate_if_missing(c, path);
    if (!e) return;
    log_warn("tls.certificate_not_kept why=\"%s\" text=\"using a self-signed certificate that "
             "changes at each start\"",
             err_text(e));
    err_free(e);
    for (int i = CERTIFICATE; i <= KEY; i++) {
        free(c->paths[i]);
        c->paths[i] = NULL;
    }
}

/* --- loading --- */

static err_t read_files(struct certificate *c)
{
    err_t e = NULL;
    for (int i = 0; i < FILES && !e; i++) {
        buf_done(&c->read[i]);
        e = tls_settings_read_pem(c->paths[i], &c->read[i]);
    }
    return e;
}

static void keep_files(struct certificate *c)
{
    for (int i = 0; i < FILES; i++) {
        buf_done(&c->loaded[i]);
        c->loaded[i] = c->read[i];
        c->read[i] = BUF_EMPTY;
    }
}

static const char *describe(const struct certificate *c)
{
    return c->paths[CERTIFICATE] ? c->paths[CERTIFICATE] : "generated certificate";
}

/* Activates the files that were read. After an error, the previous ones stay active. */
static err_t activate_files(struct certificate *c)
{
    struct tls_server_policy policy = c->policy;
    if (c->paths[TRUSTED]) policy.trusted = buf_slice(&c->read[TRUSTED]);
    tls_server_configure(c->tls, &policy);
    if (!c->paths[CERTIFICATE]) return tls_prepare(c->tls);
    return tls_load(c->tls, buf_slice(&c->read[CERTIFICATE]), buf_slice(&c->read[KEY]));
}

static err_t load(struct certificate *c, const struct certificate_options *o)
{
    char host[HOST_NAME_MAX_TEXT];
    struct tls_server_settings s;
    err_t e = tls_settings_for_server(o->config, o->server, &s);
    if (e) return e;
    c->policy.key_password = s.key_password;
    c->policy.client_auth = o->without_client_auth ? TLS_CLIENT_AUTH_NONE : s.client_auth;
    c->policy.verify_clients = s.verify_clients;
    if (s.trust_path) c->paths[TRUSTED] = must_strdup(s.trust_path);
    if (s.certificate_path) {
        c->paths[CERTIFICATE] = must_strdup(s.certificate_path);
        c->paths[KEY] = must_strdup(s.key_path);
    } else if (o->keep_generated) {
        use_generated_files(c, o->config->skylark.data_folder);
    }
    e = read_files(c);
    if (e) return e;
    if (!c->paths[CERTIFICATE]) c->tls = tls_new_self_signed(network_host_name(host));
    else c->tls = tls_new_later(buf_slice(&c->read[CERTIFICATE]), buf_slice(&c->read[KEY]));
    /* OpenSSL takes megabytes, so it is set up now only if there is something to check (AP5). */
    if (s.certificate_path || s.client_auth != TLS_CLIENT_AUTH_NONE) e = activate_files(c);
    keep_files(c);
    return err_in(e, "%s", describe(c));
}

/* --- files that change --- */

static void release(struct certificate *c)
{
    tls_free(c->tls);
    for (int i = 0; i < FILES; i++) {
        free(c->paths[i]);
        buf_done(&c->loaded[i]);
        buf_done(&c->read[i]);
    }
    err_free(c->read_error);
    free(c);
}

static bool have_files_changed(const struct certificate *c)
{
    for (int i = 0; i < FILES; i++)
        if (!slice_eq(buf_slice(&c->loaded[i]), buf_slice(&c->read[i]))) return true;
    return false;
}

/* Certificate and key are replaced one after the other. In between they do not match, and the old
 * pair stays active. */
static void reload(struct certificate *c)
{
    err_t e = c->read_error;
    c->read_error = NULL;
    if (!e && !have_files_changed(c)) return;
    if (!e) e = activate_files(c);
    if (e) {
        log_warn("tls.certificate_stays path=\"%s\" why=\"%s\"", describe(c), err_text(e));
        err_free(e);
        return;
    }
    keep_files(c);
    log_info("tls.certificate_loaded path=\"%s\"", describe(c));
}

static void read_on_worker(struct work *w)
{
    struct certificate *c = LIST_OWNER(w, struct certificate, work);
    c->read_error = read_files(c);
}

static void on_files_read(struct work *w)
{
    struct certificate *c = LIST_OWNER(w, struct certificate, work);
    c->busy = false;
    if (c->orphaned) {
        release(c);
        return;
    }
    reload(c);
    timer_start(c->tasks, &c->timer, c->watch_ms);
}

static void poll_files(void *ctx)
{
    struct certificate *c = ctx;
    c->busy = true;
    tasks_work(c->tasks, &c->work);
}

/* --- lifetime --- */

err_t certificate_new(const struct certificate_options *options, struct certificate **out)
{
    if (options->config->netty.tls == TLS_DISABLED) {
        *out = NULL;
        return NULL;
    }
    struct certificate *c = must_zero(sizeof *c);
    err_t e = load(c, options);
    if (e) {
        release(c);
        return err_in(e, "TLS");
    }
    c->tasks = options->tasks;
    c->watch_ms = options->config->netty.certificate_watch_ms;
    c->work = (struct work){.run = read_on_worker, .done = on_files_read};
    timer_init(&c->timer, poll_files, c);
    if (c->paths[CERTIFICATE] || c->paths[TRUSTED]) timer_start(c->tasks, &c->timer, c->watch_ms);
    *out = c;
    return NULL;
}

void certificate_free(struct certificate *c)
{
    if (!c) return;
    timer_stop(c->tasks, &c->timer);
    if (c->busy) c->orphaned = true;
    else release(c);
}

err_t tls_check_config(const struct config *c)
{
    static const enum config_owner servers[] = {CONFIG_NAMESRV, CONFIG_BROKER, CONFIG_PROXY};
    struct tls *client = NULL;
    err_t e = tls_settings_open_client(c, &client);
    tls_free(client);
    for (size_t i = 0; i < sizeof servers / sizeof *servers && !e; i++) {
        if (!(c->owner & servers[i]) || c->netty.tls == TLS_DISABLED) continue;
        if (servers[i] == CONFIG_PROXY && c->owner != CONFIG_PROXY && !c->edge.enabled) continue;
        struct certificate *trial = must_zero(sizeof *trial);
        e = load(trial, &(struct certificate_options){.config = c, .server = servers[i]});
        release(trial);
    }
    return err_in(e, "TLS");
}
