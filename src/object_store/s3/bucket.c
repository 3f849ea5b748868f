#include "object_store/s3/bucket.h"

#include "base/text.h"
#include "base/url.h"
#include "object_store/names.h"

#include <ctype.h>
#include <stdlib.h>

static bool is_word(struct slice text)
{
    return object_key_is_valid(text, false) && !text_contains(text, "/") &&
           !text_contains(text, "=");
}

/* No error quotes the endpoint, which could hold a password. */
static err_t set_address(struct s3_address *address, const struct object_store_options *options,
                         bool is_host_style)
{
    struct url url = url_split(slice_text(options->endpoint), "/?#");
    if (!is_word(slice_text(options->bucket)))
        return err_new(ERR_CONFIG,
                       "objectStoreBucket must be the name of a bucket, without a path");
    buf_put_text(&address->origin, url.scheme == URL_HTTP ? "http://" : "https://");
    if (is_host_style)
        buf_printf(&address->origin, "%s.", options->bucket);
    else
        buf_printf(&address->path, "/%s", options->bucket);
    buf_put_slice(&address->origin, url.authority);
    err_t e = url_parse_target(buf_slice(&address->origin), &address->target);
    bool is_valid = !e && (!url.rest.n || slice_eq(url.rest, SLICE("/")));
    err_free(e);
    if (!is_valid)
        return err_new(ERR_CONFIG,
                       "objectStoreEndpoint must be http://HOST[:PORT] or "
                       "https://HOST[:PORT], without a user or a path%s",
                       is_host_style ? "; objectStoreHostStyle needs a host name" : "");
    return NULL;
}

static err_t set_addresses(struct s3_bucket *bucket, const struct object_store_options *options)
{
    err_t e = set_address(&bucket->host_address, options, true);
    bucket->has_host_address = !e;
    err_drop(e, "an IP address has no host style");
    return set_address(&bucket->address, options, options->is_host_style);
}

/* Finds "eu-west-1" in names such as "s3.dualstack.eu-west-1.amazonaws.com". */
static struct slice region_in_host(struct slice host)
{
    struct slice label, region = {0};
    while (text_next_item(&host, '.', &label)) {
        if (slice_eq(label, SLICE("amazonaws"))) return region;
        if (slice_eq(label, SLICE("vpce"))) continue;
        text_skip_nocase(&label, "s3-");
        bool is_region = text_contains(label, "-") && isdigit(label.p[label.n - 1]);
        region = is_region ? label : (struct slice){0};
    }
    return (struct slice){0};
}

static err_t set_region(struct s3_bucket *bucket, const char *given)
{
    struct buf region = BUF_EMPTY;
    buf_put_slice(&region, slice_text(given));
    if (!region.n) buf_put_slice(&region, region_in_host(slice_text(bucket->address.target.host)));
    if (!region.n) s3_region_load(bucket->fs, &region);
    if (!region.n) buf_put_text(&region, "us-east-1");
    bool is_valid = is_word(buf_slice(&region)) && region.n < S3_REGION_BYTES;
    if (is_valid) memcpy(bucket->region, region.p, region.n);
    buf_done(&region);
    if (is_valid) return NULL;
    return err_new(ERR_CONFIG, "objectStoreRegion or the AWS region must be a name like us-east-1");
}

err_t s3_bucket_init(struct s3_bucket *bucket, const struct object_store_options *options,
                     struct fs *fs)
{
    *bucket = (struct s3_bucket){.fs = fs, .stall_ms = options->stall_ms};
    err_t e = set_addresses(bucket, options);
    if (!e) e = set_region(bucket, options->region);
    if (e) return e;
    bool has_tls = slice_starts(buf_slice(&bucket->address.origin), SLICE("https:"));
    struct slice ca_file = slice_text(options->ca_file);
    if (ca_file.n && !has_tls)
        return err_new(ERR_CONFIG, "objectStoreCaFile needs an objectStoreEndpoint with https");
    if (!ca_file.n && has_tls) ca_file = slice_text(getenv("AWS_CA_BUNDLE"));
    if (ca_file.n) bucket->ca_file = must_dup(ca_file);
    struct slice access_key = slice_text(options->access_key);
    struct slice secret_key = slice_text(options->secret_key);
    if (!access_key.n && !secret_key.n) {
        bucket->provider = s3_provider_new(fs, (int)options->stall_ms);
        return NULL;
    }
    return err_in(s3_credentials_set(access_key, secret_key, SLICE(""), &bucket->credentials),
                  "objectStoreAccessKey and objectStoreSecretKey");
}

void s3_bucket_done(struct s3_bucket *bucket)
{
    s3_provider_free(bucket->provider);
    explicit_bzero(&bucket->credentials, sizeof bucket->credentials);
    buf_done(&bucket->address.origin);
    buf_done(&bucket->address.path);
    buf_done(&bucket->host_address.origin);
    free(bucket->ca_file);
}

err_t s3_bucket_reload(struct s3_bucket *bucket)
{
    if (!bucket->provider) return NULL;
    return s3_provider_get(bucket->provider, bucket->region, &bucket->credentials);
}
