#include "cluster_init/backup.h"

#include "base/config/config_file.h"
#include "base/text.h"
#include "os/file.h"

#include <ctype.h>
#include <stdlib.h>

#define CREDENTIALS_SOURCES                                                                        \
    "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or --backup-credentials FILE"

static const struct {
    const char *key, *label;
    const char *refused; /* An endpoint with @ has a password, which must not reach a log. */
} settings_table[BACKUP_SETTINGS] = {
    [BACKUP_ENDPOINT] = {"objectStoreEndpoint", "--backup-endpoint", "\\@"},
    [BACKUP_BUCKET] = {"objectStoreBucket", "--backup-bucket", "\\/:"},
    [BACKUP_REGION] = {"objectStoreRegion", "--backup-region", "\\/"},
    [BACKUP_ACCESS_KEY] = {"objectStoreAccessKey", "the access key", "\\"},
    [BACKUP_SECRET_KEY] = {"objectStoreSecretKey", "the secret key", "\\"},
};

/* These are the names of AWS, of a server's configuration, and of MinIO's download. */
static const struct {
    const char *name;
    enum backup_setting setting;
} credential_names[] = {
    {"aws_access_key_id", BACKUP_ACCESS_KEY},
    {"aws_secret_access_key", BACKUP_SECRET_KEY},
    {"objectStoreAccessKey", BACKUP_ACCESS_KEY},
    {"objectStoreSecretKey", BACKUP_SECRET_KEY},
    {"accessKey", BACKUP_ACCESS_KEY},
    {"secretKey", BACKUP_SECRET_KEY},
};

static bool has(const struct backup_settings *settings, enum backup_setting setting)
{
    return settings->values[setting][0] != 0;
}

bool backup_is_on(const struct backup_settings *settings)
{
    return has(settings, BACKUP_BUCKET);
}

err_t backup_settings_set(struct backup_settings *settings, enum backup_setting setting,
                          struct slice value)
{
    const char *refused = settings_table[setting].refused;
    bool is_valid = value.n && value.n < BACKUP_VALUE_BYTES;
    for (size_t i = 0; i < value.n; i++) {
        is_valid &= isascii(value.p[i]) && isgraph(value.p[i]) && !strchr(refused, value.p[i]);
    }
    if (!is_valid)
        return err_new(ERR_USAGE,
                       "%s must have 1 to %d ASCII characters, without spaces or any of %s",
                       settings_table[setting].label, BACKUP_VALUE_BYTES - 1, refused);
    memset(settings->values[setting], 0, BACKUP_VALUE_BYTES);
    memcpy(settings->values[setting], value.p, value.n);
    return NULL;
}

/* --- credentials --- */

static err_t refuse_session_token(void)
{
    return err_new(ERR_USAGE, "keys with a session token expire; the backup needs lasting keys, "
                              "from " CREDENTIALS_SOURCES);
}

static struct slice unquote(struct slice value)
{
    value = slice_trim(value);
    bool is_quoted = value.n >= 2 && (value.p[0] == '"' || value.p[0] == '\'') &&
                     value.p[value.n - 1] == value.p[0];
    return is_quoted ? slice_of(value.p + 1, value.n - 2) : value;
}

static err_t take_credential(void *ctx, struct slice key, struct slice value, int line)
{
    struct backup_settings *settings = ctx;
    (void)line;
    if (slice_eq(key, SLICE("export"))) slice_split(&value, '=', &key);
    value = unquote(value);
    if (value.n && text_eq_nocase(key, "aws_session_token")) return refuse_session_token();
    for (size_t i = 0; i < sizeof credential_names / sizeof *credential_names; i++) {
        enum backup_setting setting = credential_names[i].setting;
        if (!text_eq_nocase(key, credential_names[i].name)) continue;
        if (has(settings, setting) && !slice_eq(value, slice_text(settings->values[setting])))
            return err_new(ERR_USAGE, "this is a second pair of keys; keep only the bucket's");
        return backup_settings_set(settings, setting, value);
    }
    return NULL;
}

static err_t read_credentials(struct backup_settings *settings, const char *path)
{
    struct buf text = BUF_EMPTY;
    err_t e = fs_read_file(fs_real(), path, BACKUP_FILE_MAX_BYTES, &text);
    if (!e)
        e = config_file_read(buf_slice(&text), config_file_format(buf_slice(&text)), path,
                             take_credential, settings);
    buf_wipe(&text);
    if (e || (has(settings, BACKUP_ACCESS_KEY) && has(settings, BACKUP_SECRET_KEY))) return e;
    return err_new(ERR_USAGE,
                   "%s must be a regular file with the lines aws_access_key_id=KEY and "
                   "aws_secret_access_key=KEY",
                   path);
}

static struct slice variable(const char *name)
{
    return slice_trim(slice_text(getenv(name)));
}

static err_t read_environment(struct backup_settings *settings)
{
    struct slice access_key = variable("AWS_ACCESS_KEY_ID");
    if (!access_key.n) return NULL;
    if (variable("AWS_SESSION_TOKEN").n) return refuse_session_token();
    err_t e =
        err_in(backup_settings_set(settings, BACKUP_ACCESS_KEY, access_key), "AWS_ACCESS_KEY_ID");
    if (e) return e;
    return err_in(
        backup_settings_set(settings, BACKUP_SECRET_KEY, variable("AWS_SECRET_ACCESS_KEY")),
        "AWS_SECRET_ACCESS_KEY");
}

/* Every user of a host can read this file. */
static err_t read_ca(struct buf *ca, const char *path)
{
    err_t e = fs_read_file(fs_real(), path, BACKUP_FILE_MAX_BYTES, ca);
    if (e) return e;
    if (text_contains(buf_slice(ca), "-----END CERTIFICATE-----") &&
        !text_contains(buf_slice(ca), "PRIVATE KEY-----"))
        return NULL;
    return err_new(ERR_USAGE, "%s must have certificates in PEM format, and no private key", path);
}

err_t backup_request_load(struct backup_request *request)
{
    err_t e = request->ca_file ? read_ca(&request->ca, request->ca_file) : NULL;
    if (e) return e;
    if (request->credentials_file)
        return read_credentials(&request->settings, request->credentials_file);
    return backup_is_on(&request->settings) ? read_environment(&request->settings) : NULL;
}

/* --- the stored settings --- */

err_t backup_settings_update(struct backup_settings *settings, const struct backup_request *request)
{
    bool is_wanted = request->ca_file != NULL;
    for (enum backup_setting i = 0; i < BACKUP_SETTINGS; i++) {
        if (has(&request->settings, i))
            memcpy(settings->values[i], request->settings.values[i], BACKUP_VALUE_BYTES);
        is_wanted |= has(settings, i);
    }
    if (!is_wanted) return NULL;
    if (!has(settings, BACKUP_BUCKET) || !has(settings, BACKUP_ENDPOINT))
        return err_new(ERR_USAGE,
                       "the backup needs --backup-bucket NAME and --backup-endpoint URL");
    if (!has(settings, BACKUP_ACCESS_KEY) || !has(settings, BACKUP_SECRET_KEY))
        return err_new(ERR_USAGE, "the backup needs the bucket's keys, from " CREDENTIALS_SOURCES);
    return NULL;
}

void backup_settings_encode(const struct backup_settings *settings, struct buf *out)
{
    for (enum backup_setting i = 0; i < BACKUP_SETTINGS; i++) {
        if (has(settings, i))
            buf_printf(out, "%s=%s\n", settings_table[i].key, settings->values[i]);
    }
}

bool backup_settings_decode(struct backup_settings *settings, struct slice key, struct slice value)
{
    for (enum backup_setting i = 0; i < BACKUP_SETTINGS; i++) {
        if (!slice_eq(key, slice_text(settings_table[i].key))) continue;
        err_t e = backup_settings_set(settings, i, value);
        bool is_valid = !e;
        err_drop(e, "the caller reports a damaged line");
        return is_valid;
    }
    return false;
}
