#include "object_store/s3/credentials/source.h"

#include "base/url.h"
#include "http_target/url.h"
#include "object_store/s3/credentials/profile.h"
#include "object_store/s3/signature.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#define ECS_AGENT "169.254.170.2"

enum { FILE_BYTES_MAX = 1 << 20 };

struct shared_file {
    char path[PATH_MAX];
    struct buf text;
    err_t error;
};

struct profile {
    const char *name;
    struct shared_file credentials, config;
};

static const char *variable(const char *name, const char *otherwise)
{
    const char *value = getenv(name);
    return value && *value ? value : otherwise;
}

/* Variables that come from a secret's file often end with a line feed. */
static struct slice trimmed_variable(const char *name)
{
    return slice_trim(slice_text(variable(name, "")));
}

static struct slice first_of(struct slice a, struct slice b)
{
    return a.n ? a : b;
}

static void put_terminated(struct buf *out, struct slice text)
{
    buf_put_slice(out, text);
    if (out->n) buf_put_u8(out, 0);
}

/* --- The profile --- */

static void read_shared_file(struct fs *fs, const char *path, struct shared_file *file)
{
    bool is_in_home = !strncmp(path, "~/", 2);
    snprintf(file->path, sizeof file->path, "%s%s", is_in_home ? variable("HOME", "") : "",
             path + is_in_home);
    file->error = fs_read_file(fs, file->path, FILE_BYTES_MAX, &file->text);
}

static void profile_init(struct profile *profile, struct fs *fs)
{
    *profile = (struct profile){
        .name = variable("AWS_PROFILE", variable("AWS_DEFAULT_PROFILE", "default"))};
    read_shared_file(fs, variable("AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials"),
                     &profile->credentials);
    read_shared_file(fs, variable("AWS_CONFIG_FILE", "~/.aws/config"), &profile->config);
}

static void profile_done(struct profile *profile)
{
    buf_wipe(&profile->credentials.text);
    buf_wipe(&profile->config.text);
    err_free(profile->credentials.error);
    err_free(profile->config.error);
}

static struct slice setting_in(const struct profile *profile, const struct shared_file *file,
                               const char *name)
{
    return s3_profile_value(buf_slice(&file->text), profile->name, name);
}

static struct slice setting(const struct profile *profile, const char *name)
{
    return first_of(setting_in(profile, &profile->credentials, name),
                    setting_in(profile, &profile->config, name));
}

static struct slice region_of(const struct profile *profile)
{
    return first_of(
        first_of(trimmed_variable("AWS_REGION"), trimmed_variable("AWS_DEFAULT_REGION")),
        setting(profile, "region"));
}

static void describe_file(const struct shared_file *file, struct buf *out)
{
    if (err_code(file->error) == ERR_NOT_FOUND) {
        buf_printf(out, "%s does not exist", file->path);
    } else if (file->error) {
        buf_put_text(out, err_text(file->error));
    } else {
        buf_printf(out, "%s has", file->path);
        size_t before = out->n;
        s3_profile_list(buf_slice(&file->text), out);
        if (out->n == before) buf_put_text(out, " no profile");
    }
}

static err_t no_credentials(const struct profile *profile)
{
    struct buf files = BUF_EMPTY;
    describe_file(&profile->credentials, &files);
    buf_put_text(&files, ", and ");
    describe_file(&profile->config, &files);
    err_t e = err_new(
        ERR_CONFIG,
        "no credentials in objectStoreAccessKey, the AWS variables or the AWS profile %s: %.*s",
        profile->name, SLICE_ARG(files));
    buf_done(&files);
    return e;
}

/* --- The sources --- */

static err_t use_keys(const struct profile *profile, const struct shared_file *file,
                      struct s3_credentials *out)
{
    struct slice token = first_of(setting_in(profile, file, "aws_session_token"),
                                  setting_in(profile, file, "aws_security_token"));
    err_t e = s3_credentials_set(setting_in(profile, file, "aws_access_key_id"),
                                 setting_in(profile, file, "aws_secret_access_key"), token, out);
    return err_in(e, "AWS profile %s in %s", profile->name, file->path);
}

static err_t use_web_identity(const struct profile *profile, struct slice token_path,
                              struct slice region, struct s3_source *source)
{
    struct slice role = first_of(trimmed_variable("AWS_ROLE_ARN"), setting(profile, "role_arn"));
    struct slice session =
        first_of(trimmed_variable("AWS_ROLE_SESSION_NAME"), setting(profile, "role_session_name"));
    struct slice url =
        first_of(trimmed_variable("AWS_ENDPOINT_URL_STS"), trimmed_variable("AWS_ENDPOINT_URL"));
    if (!role.n) return err_new(ERR_CONFIG, "a web identity token needs AWS_ROLE_ARN or role_arn");
    source->kind = S3_SOURCE_WEB_IDENTITY;
    if (!url.n)
        buf_printf(&source->target, "https://sts.%.*s.amazonaws.com%s/", SLICE_ARG(region),
                   slice_starts(region, SLICE("cn-")) ? ".cn" : "");
    put_terminated(&source->target, url);
    put_terminated(&source->token_path, token_path);
    buf_put_text(&source->form, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=");
    s3_escape(role, false, &source->form);
    buf_put_text(&source->form, "&RoleSessionName=");
    s3_escape(first_of(session, SLICE("skylark")), false, &source->form);
    buf_put_text(&source->form, "&WebIdentityToken=");
    return NULL;
}

static err_t use_process(struct slice command, struct s3_source *source)
{
    source->kind = S3_SOURCE_PROCESS;
    if (s3_split_command(command, &source->target)) return NULL;
    return err_new(ERR_CONFIG, "credential_process has a quote that is not closed");
}

/* AWS's tools send the token without TLS only to this machine and to the agents of ECS and EKS. */
static bool is_safe_for_token(struct slice url)
{
    static const char *const hosts[] = {"localhost", "::1", ECS_AGENT, "169.254.170.23",
                                        "fd00:ec2::23"};
    struct url_target target = {0};
    err_free(url_parse(url, &target)); /* The host of an invalid URL stays empty. */
    for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++) {
        if (!strcmp(target.host, hosts[i])) return true;
    }
    return url_split(url, "/").scheme == URL_HTTPS ||
           (target.is_address && slice_starts(slice_text(target.host), SLICE("127.")));
}

static err_t use_container(struct slice path, struct slice url, struct s3_source *source)
{
    if (path.n && path.p[0] != '/')
        return err_new(ERR_CONFIG, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI must start with /");
    if (!path.n && !is_safe_for_token(url))
        return err_new(ERR_CONFIG, "AWS_CONTAINER_CREDENTIALS_FULL_URI must be a URL with https, "
                                   "or of a loopback address or the agent of ECS or EKS");
    source->kind = S3_SOURCE_CONTAINER;
    if (path.n) buf_put_text(&source->target, "http://" ECS_AGENT);
    put_terminated(&source->target, first_of(path, url));
    put_terminated(&source->token_path, trimmed_variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"));
    return NULL;
}

/* The container's identity must not stand in for another one that the user has asked for. */
static err_t fall_back(const struct profile *profile, struct s3_source *source)
{
    if (setting(profile, "role_arn").n || setting(profile, "sso_role_name").n)
        return err_new(ERR_CONFIG,
                       "AWS profile %s: SSO, and role_arn without a web identity, work only "
                       "through credential_process",
                       profile->name);
    bool exists = !strcmp(profile->name, "default") ||
                  s3_profile_exists(buf_slice(&profile->credentials.text), profile->name) ||
                  s3_profile_exists(buf_slice(&profile->config.text), profile->name);
    struct slice path = trimmed_variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    struct slice url = trimmed_variable("AWS_CONTAINER_CREDENTIALS_FULL_URI");
    return exists && (path.n || url.n) ? use_container(path, url, source) : no_credentials(profile);
}

static err_t choose(const struct profile *profile, const char *region, struct s3_source *source,
                    struct s3_credentials *out_keys)
{
    struct slice token_path = first_of(trimmed_variable("AWS_WEB_IDENTITY_TOKEN_FILE"),
                                       setting(profile, "web_identity_token_file"));
    if (token_path.n)
        return use_web_identity(profile, token_path,
                                first_of(region_of(profile), slice_text(region)), source);
    if (setting_in(profile, &profile->credentials, "aws_access_key_id").n)
        return use_keys(profile, &profile->credentials, out_keys);
    struct slice command = setting(profile, "credential_process");
    if (command.n) return use_process(command, source);
    if (setting(profile, "aws_access_key_id").n)
        return use_keys(profile, &profile->config, out_keys);
    return fall_back(profile, source);
}

err_t s3_source_find(struct fs *fs, const char *region, struct s3_source *source,
                     struct s3_credentials *out_keys)
{
    struct slice access_key = trimmed_variable("AWS_ACCESS_KEY_ID");
    if (access_key.n)
        return err_in(s3_credentials_set(access_key, trimmed_variable("AWS_SECRET_ACCESS_KEY"),
                                         trimmed_variable("AWS_SESSION_TOKEN"), out_keys),
                      "AWS_ACCESS_KEY_ID");
    struct profile profile;
    profile_init(&profile, fs);
    err_t e = choose(&profile, region, source, out_keys);
    profile_done(&profile);
    return e;
}

bool s3_source_eq(const struct s3_source *a, const struct s3_source *b)
{
    return a->kind == b->kind && slice_eq(buf_slice(&a->target), buf_slice(&b->target)) &&
           slice_eq(buf_slice(&a->token_path), buf_slice(&b->token_path)) &&
           slice_eq(buf_slice(&a->form), buf_slice(&b->form));
}

void s3_source_done(struct s3_source *source)
{
    buf_wipe(&source->target);
    buf_done(&source->token_path);
    buf_done(&source->form);
    *source = (struct s3_source){0};
}

void s3_region_load(struct fs *fs, struct buf *out)
{
    struct profile profile;
    profile_init(&profile, fs);
    buf_put_slice(out, region_of(&profile));
    profile_done(&profile);
}
