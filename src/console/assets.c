#include "console/assets.h"

#include "console/api/api.h"
#include "console/path_prefix.h"

#include <libdeflate.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

static const struct asset *find_asset(struct slice path)
{
    if (!slice_starts(path, SLICE("/assets/"))) return &embedded_assets[0];
    for (const struct asset *asset = embedded_assets; asset->path; asset++) {
        if (slice_eq(path, slice_text(asset->path))) return asset;
    }
    return NULL;
}

/* A coding with a weight of zero, as in "gzip;q=0.0", is not accepted (RFC 9110, 12.5.3). */
static bool accepts_gzip(struct slice codings)
{
    for (struct slice item, name; slice_split(&codings, ',', &item);) {
        slice_split(&item, ';', &name);
        name = slice_trim(name);
        if (name.n != 4 || strncasecmp((const char *)name.p, "gzip", 4) != 0) continue;
        for (size_t i = 0; i < item.n; i++) {
            if (item.p[i] >= '1' && item.p[i] <= '9') return true;
        }
        return !item.n;
    }
    return false;
}

static void reply_with_prefix(struct http_call *call, const char *type, struct slice rest,
                              const char *prefix)
{
    struct slice link = SLICE("\"/assets/");
    struct buf text = BUF_EMPTY;
    for (const uint8_t *at; *prefix && (at = memmem(rest.p, rest.n, link.p, link.n));) {
        size_t before = (size_t)(at - rest.p) + 1;
        buf_put(&text, rest.p, before);
        buf_put_text(&text, prefix);
        rest = slice_of(at + 1, rest.n - before);
    }
    buf_put_slice(&text, rest);
    http_reply(call, 200, type, buf_slice(&text));
    buf_done(&text);
}

static void reply_uncompressed(struct http_call *call, const struct asset *asset,
                               const char *prefix)
{
    struct libdeflate_decompressor *decompressor = libdeflate_alloc_decompressor();
    uint8_t *bytes = must_alloc(asset->size_bytes + 1);
    if (decompressor &&
        !libdeflate_gzip_decompress(decompressor, asset->gzipped.p, asset->gzipped.n, bytes,
                                    asset->size_bytes, NULL))
        reply_with_prefix(call, asset->type, slice_of(bytes, asset->size_bytes), prefix);
    else
        api_reply_error(call, 503, "UNAVAILABLE", "the file cannot be decompressed; try again");
    libdeflate_free_decompressor(decompressor);
    free(bytes);
}

void assets_serve(struct http_call *call, const struct http_request *request, const char *prefix)
{
    const struct asset *asset = find_asset(request->path);
    if (!asset) {
        api_reply_error(call, 404, "NOT_FOUND", "there is no such file");
        return;
    }
    if (asset != &embedded_assets[0]) prefix = "";
    char tag[64 + PATH_PREFIX_MAX_BYTES];
    bool is_gzipped = !*prefix && accepts_gzip(http_field(request, "Accept-Encoding"));
    struct slice known_tags = http_field(request, "If-None-Match");
    snprintf(tag, sizeof tag, "\"%s%s\"", asset->hash, is_gzipped ? "-gzip" : prefix);
    http_add_header(call, "ETag", slice_text(tag));
    http_add_header(call, "Cache-Control", SLICE("no-cache"));
    http_add_header(call, "Vary", SLICE("Accept-Encoding"));
    if (known_tags.n && memmem(known_tags.p, known_tags.n, tag, strlen(tag))) {
        http_reply(call, 304, asset->type, SLICE(""));
    } else if (is_gzipped) {
        http_add_header(call, "Content-Encoding", SLICE("gzip"));
        http_reply(call, 200, asset->type, asset->gzipped);
    } else {
        reply_uncompressed(call, asset, prefix);
    }
}
