#include "codec/applied_files.h"

enum { VERSION = 1, REVISION_AT = 1, SOURCE_COUNT_AT = 9, PART_COUNT_AT = 13, HEAD_BYTES = 17 };

err_t applied_files_decode(struct slice bytes, struct applied_files *out)
{
    if (!bytes.n) {
        *out = (struct applied_files){0};
        return NULL;
    }
    if (bytes.n < HEAD_BYTES || bytes.p[0] != VERSION)
        return err_new(ERR_BODY, "the record of applied files has an unknown format");
    size_t sources = get_be32(bytes.p + SOURCE_COUNT_AT), parts = get_be32(bytes.p + PART_COUNT_AT);
    size_t parts_at = HEAD_BYTES + sources * sizeof *out->sources;
    if (sources > APPLIED_SOURCES_MAX || parts > APPLIED_PARTS_MAX ||
        bytes.n != parts_at + parts * sizeof *out->parts)
        return err_new(ERR_BODY, "the record of applied files has a wrong size");
    *out = (struct applied_files){get_be64(bytes.p + REVISION_AT),
                                  (const struct applied_source *)(bytes.p + HEAD_BYTES), sources,
                                  (const struct applied_part *)(bytes.p + parts_at), parts};
    return NULL;
}

void applied_files_encode(const struct applied_files *record, struct buf *out)
{
    buf_put_u8(out, VERSION);
    buf_put_be64(out, record->revision);
    buf_put_be32(out, (uint32_t)record->source_count);
    buf_put_be32(out, (uint32_t)record->part_count);
    buf_put(out, record->sources, record->source_count * sizeof *record->sources);
    buf_put(out, record->parts, record->part_count * sizeof *record->parts);
}
