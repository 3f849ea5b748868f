#include "object_store/s3/credentials.h"

#include "base/text.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

enum { FILE_BYTES_MAX = 1 << 20 };

static const char *variable(const char *name, const char *otherwise)
{
    const char *value = getenv(name);
    return value && *value ? value : otherwise;
}

static const char *profile_name(void)
{
    return variable("AWS_PROFILE", "default");
}

static bool is_heading_of(struct slice line, const char *profile)
{
    struct slice rest = slice_skip(line, 1), name;
    if (!text_next_item(&rest, ']', &name)) return false;
    text_skip_nocase(&name, "profile ");
    return slice_eq(slice_trim(name), slice_text(profile));
}

/* A comment starts after a blank. */
static struct slice without_comment(struct slice value)
{
    for (size_t i = 1; i < value.n; i++) {
        if ((value.p[i] == '#' || value.p[i] == ';') && isblank(value.p[i - 1])) value.n = i;
    }
    return slice_trim(value);
}

struct slice s3_profile_value(struct slice text, const char *profile, const char *setting)
{
    struct slice line, value = {0};
    bool is_inside = false;
    while (text_next_item(&text, '\n', &line)) {
        if (line.p[0] == '[') is_inside = is_heading_of(line, profile);
        if (!is_inside || !text_skip_nocase(&line, setting)) continue;
        line = slice_trim(line);
        if (text_skip_nocase(&line, "=")) value = without_comment(slice_trim(line));
    }
    return value;
}

static bool fits_header(struct slice text, size_t capacity)
{
    for (size_t i = 0; i < text.n; i++) {
        if (!isgraph(text.p[i])) return false;
    }
    return text.n < capacity;
}

err_t s3_credentials_set(struct slice access_key, struct slice secret_key, struct slice token,
                         struct s3_credentials *out)
{
    if (!access_key.n || !secret_key.n)
        return err_new(ERR_CONFIG, "an access key and a secret key need each other");
    if (!fits_header(access_key, S3_KEY_BYTES) || !fits_header(token, S3_TOKEN_BYTES) ||
        secret_key.n >= S3_KEY_BYTES)
        return err_new(ERR_CONFIG,
                       "a key or token is too long, or has a blank or control character");
    *slice_move((uint8_t *)out->access_key, access_key) = 0;
    *slice_move((uint8_t *)out->secret_key, secret_key) = 0;
    *slice_move((uint8_t *)out->token, token) = 0;
    return NULL;
}

/* A file that does not exist is empty. */
static err_t read_shared_file(struct fs *fs, bool is_config, struct buf *out)
{
    char usual[PATH_MAX];
    snprintf(usual, sizeof usual, "%s/.aws/%s", variable("HOME", ""),
             is_config ? "config" : "credentials");
    const char *path =
        variable(is_config ? "AWS_CONFIG_FILE" : "AWS_SHARED_CREDENTIALS_FILE", usual);
    err_t e = fs_read_file(fs, path, FILE_BYTES_MAX, out);
    if (err_code(e) != ERR_NOT_FOUND) return e;
    err_free(e);
    return NULL;
}

static struct slice setting_in(const struct buf *text, const char *setting)
{
    return s3_profile_value(buf_slice(text), profile_name(), setting);
}

static err_t load_profile(struct fs *fs, struct buf *text, struct s3_credentials *out)
{
    for (int is_config = 0; is_config < 2; is_config++) {
        buf_wipe(text);
        err_t e = read_shared_file(fs, is_config, text);
        if (e) return e;
        struct slice access_key = setting_in(text, "aws_access_key_id");
        if (access_key.n)
            return s3_credentials_set(access_key, setting_in(text, "aws_secret_access_key"),
                                      setting_in(text, "aws_session_token"), out);
    }
    return err_new(ERR_CONFIG,
                   "no credentials: set objectStoreAccessKey and objectStoreSecretKey, or "
                   "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or write them to the AWS "
                   "credentials file; roles, SSO and credential_process are not supported");
}

/* Variables that come from a secret's file often end with a line feed. */
static struct slice trimmed_variable(const char *name)
{
    return slice_trim(slice_text(variable(name, "")));
}

err_t s3_credentials_load(struct fs *fs, struct s3_credentials *out)
{
    struct slice access_key = trimmed_variable("AWS_ACCESS_KEY_ID");
    if (access_key.n)
        return err_in(s3_credentials_set(access_key, trimmed_variable("AWS_SECRET_ACCESS_KEY"),
                                         trimmed_variable("AWS_SESSION_TOKEN"), out),
                      "AWS_ACCESS_KEY_ID");
    struct buf text = BUF_EMPTY;
    err_t e = load_profile(fs, &text, out);
    buf_wipe(&text);
    return err_in(e, "AWS profile %s", profile_name());
}

void s3_region_load(struct fs *fs, struct buf *out)
{
    const char *region = variable("AWS_REGION", variable("AWS_DEFAULT_REGION", NULL));
    struct buf text = BUF_EMPTY;
    if (!region) err_drop(read_shared_file(fs, true, &text), "the default region applies");
    buf_put_slice(out, region ? slice_text(region) : setting_in(&text, "region"));
    buf_wipe(&text);
}
