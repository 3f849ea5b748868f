#include "store/read/scattered.h"

void scattered_add(struct scattered *list, struct mapped_file *file, int64_t at, size_t bytes)
{
    if (list->count == SCATTERED_MAX) return;
    mapped_file_pin(file);
    list->record[list->count++] = (struct scattered_record){file, at, bytes};
}

void scattered_clear(struct scattered *list)
{
    while (list->count)
        mapped_file_unpin(list->record[--list->count].file);
}

static void fetch(const struct scattered_record *r, size_t wait_bytes, size_t ahead)
{
    err_drop(fs_fetch(r->file->fs, mapped_file_from(r->file, r->at).p, wait_bytes, ahead),
             "the read that needs this record fetches it again, and reports the error");
}

size_t scattered_fetch(const struct scattered *list, size_t ahead)
{
    const struct scattered_record *cold[SCATTERED_MAX];
    size_t count = 0;
    size_t total = 0;
    /* Start all reads before waiting for one, so that the disk works on them in parallel. */
    for (size_t i = 0; i < list->count; i++) {
        const struct scattered_record *r = &list->record[i];
        struct slice rest = mapped_file_from(r->file, r->at);
        if (fs_in_memory(r->file->fs, rest.p, r->bytes) == r->bytes) continue;
        size_t bytes = r->bytes + ahead < rest.n ? r->bytes + ahead : rest.n;
        fetch(r, 0, bytes);
        total += bytes;
        cold[count++] = r;
    }
    for (size_t i = 0; i < count; i++)
        fetch(cold[i], cold[i]->bytes, 0);
    return total;
}
