/* repair.c: lists the records that must be fetched again, and holds their readers back (S28).
 *
 * store_enable_repair(), or the first repair from a backup, enables this. A repair writes only
 * verified records, writes them only over corrupt ones, and syncs them. At most 4,096 offsets are
 * tracked besides the known corrupt records, and one offset is repaired at most three times in a
 * run.
 */
#include "store/state.h"

#include "base/log.h"
#include "codec/stored/record.h"
#include "os/bad_pages.h"

#include <assert.h>
#include <inttypes.h>

enum {
    /* Places besides the known corrupt records. Clients can name any offset. */
    SUSPECTS_MAX = 4096,
    /* A place that is still unusable after so many repairs holds no reader any more. */
    REPAIRS_MAX = 3,
    /* Size, magic, checksum, queue id, flag, queue offset and commit log offset. */
    IDENTITY_BYTES = 36,
};

enum place_state { PLACE_PENDING, PLACE_REPAIRED, PLACE_GIVEN_UP };

struct repair_place {
    struct store_damage damage;
    enum place_state state;
    int32_t repairs;
    bool is_reported; /* The log says that no replica has it. */
    bool has_failed;
};

static struct repair_place *places_of(const struct store *s)
{
    return (struct repair_place *)(void *)s->replication.repair.places.p;
}

static size_t place_count(const struct store *s)
{
    return s->replication.repair.places.n / sizeof(struct repair_place);
}

/* Returns how many places lie before the offset. */
static size_t rank_of(const struct store *s, int64_t log_offset)
{
    size_t low = 0;
    size_t high = place_count(s);
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (places_of(s)[middle].damage.log_offset < log_offset) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static struct repair_place *find_place(const struct store *s, int64_t log_offset)
{
    size_t i = rank_of(s, log_offset);
    if (i == place_count(s) || places_of(s)[i].damage.log_offset != log_offset) return NULL;
    return &places_of(s)[i];
}

static bool is_in_log(const struct store *s, int64_t log_offset)
{
    return log_offset >= commit_log_first(&s->log) && log_offset < s->log.written;
}

static bool is_full(const struct store *s)
{
    return place_count(s) >= SUSPECTS_MAX + damage_record_count(&s->log.damage);
}

static void forget_settled(struct store *s)
{
    size_t kept = 0;
    for (size_t i = 0; i < place_count(s); i++) {
        struct repair_place place = places_of(s)[i];
        bool is_open = place.state == PLACE_PENDING && is_in_log(s, place.damage.log_offset);
        if (is_open || damage_has_record(&s->log.damage, place.damage.log_offset))
            places_of(s)[kept++] = place;
    }
    s->replication.repair.places.n = kept * sizeof(struct repair_place);
}

static void reopen(struct store *s, struct repair_place *place)
{
    place->state = PLACE_PENDING;
    place->damage.since_ms = tasks_mono_ms(s->tasks);
}

/* Returns NULL if there is no room. */
static struct repair_place *add_place(struct store *s, int64_t log_offset)
{
    if (is_full(s)) forget_settled(s);
    if (is_full(s) && !damage_has_record(&s->log.damage, log_offset)) return NULL;
    size_t i = rank_of(s, log_offset);
    size_t later = place_count(s) - i;
    buf_take(&s->replication.repair.places, sizeof(struct repair_place));
    struct repair_place *place = &places_of(s)[i];
    memmove(place + 1, place, later * sizeof *place);
    *place = (struct repair_place){.damage = {.log_offset = log_offset}};
    reopen(s, place);
    return place;
}

bool repair_is_pending(struct store *s, int64_t log_offset, bool is_certain)
{
    if (!s->replication.repair.enabled || !is_in_log(s, log_offset)) return false;
    struct repair_place *place = find_place(s, log_offset);
    if (!place) place = add_place(s, log_offset);
    if (!place) return false;
    if (is_certain && !place->damage.is_certain) {
        place->damage.is_certain = true;
        place->repairs = 0;
        reopen(s, place);
    }
    if (place->state == PLACE_REPAIRED && place->repairs < REPAIRS_MAX) reopen(s, place);
    return place->state == PLACE_PENDING;
}

/* Recovery and the scrub find corrupt records that no reader has met yet. */
static void import_damage(struct store *s)
{
    const struct damage *damage = &s->log.damage;
    if (s->replication.repair.imported_count == damage_count(damage)) return;
    s->replication.repair.imported_count = damage_count(damage);
    for (size_t i = 0; i < damage_record_count(damage); i++)
        repair_is_pending(s, damage_record_at(damage, i), true);
}

/* --- Readers --- */

static bool may_hold_reader(const struct store *s)
{
    return s->replication.repair.enabled && !s->closed && !s->cold.waits && !store_is_cold(s);
}

bool repair_holds_reader(struct store *s, int64_t log_offset, bool is_certain)
{
    /* A read that cannot wait may be one that a promotion depends on. */
    if (s->cold.waits) repair_is_pending(s, log_offset, true);
    if (!may_hold_reader(s) || !repair_is_pending(s, log_offset, is_certain)) return false;
    s->replication.repair.urgent = log_offset;
    cold_meet_gap(&s->cold);
    return true;
}

/* Call it only after commit_log_read() has failed there without leaving the store cold. One flipped
 * bit leaves the magic number or the offset, and a lost sector leaves zeros. */
static bool has_traces_of_record(struct store *s, int64_t log_offset)
{
    static const uint8_t zeros[IDENTITY_BYTES];
    if (damage_has_record(&s->log.damage, log_offset)) return true;
    struct slice rest = mapped_file_from(mapped_files_at(&s->log.files, log_offset), log_offset);
    if (rest.n < RECORD_SMALLEST || s->log.written - log_offset < RECORD_SMALLEST) return false;
    uint32_t magic = record_magic(rest.p);
    return magic == RECORD_MAGIC_V1 || magic == RECORD_MAGIC_V2 ||
           record_log_offset(rest.p) == log_offset || !memcmp(rest.p, zeros, sizeof zeros);
}

void repair_hold_lookup(struct store *s, int64_t log_offset)
{
    if (!may_hold_reader(s) || !is_in_log(s, log_offset)) return;
    bool is_certain = has_traces_of_record(s, log_offset);
    if (is_certain || s->replication.repair.has_replicas)
        repair_holds_reader(s, log_offset, is_certain);
}

bool repair_holds_reader_before(struct store *s, int64_t log_offset)
{
    import_damage(s);
    for (size_t i = rank_of(s, log_offset); i-- > 0;) {
        const struct repair_place *place = &places_of(s)[i];
        if (place->state == PLACE_PENDING && place->damage.is_certain)
            return repair_holds_reader(s, place->damage.log_offset, true);
    }
    return false;
}

/* --- The owner --- */

/* The replica that has asked for the bytes asks again. */
static void on_copy_fetched(struct store_fetch *fetch)
{
    (void)fetch;
}

static void enable(struct store *s)
{
    s->replication.repair.enabled = true;
    s->replication.repair.urgent = -1;
    s->log.damage.repairs = s->replication.unreadable.repairs = &s->log.damage;
}

bool store_enable_backup_repair(struct store *s)
{
    if (!s->replication.repair.enabled) enable(s);
    return !s->replication.repair.has_replicas;
}

void store_enable_repair(struct store *s)
{
    assert(s->replication.gated);
    enable(s);
    s->replication.repair.has_replicas = s->log.verifies_all = true;
    s->replication.repair.fetch.done = on_copy_fetched;
    s->replication.repair.fetch.for_replica = true;
}

void repair_done(struct store *s)
{
    buf_done(&s->replication.repair.places);
}

bool store_next_damage(struct store *s, struct store_damage *out)
{
    struct store_repair *repair = &s->replication.repair;
    import_damage(s);
    const struct repair_place *place = find_place(s, repair->urgent);
    repair->urgent = -1;
    size_t i = rank_of(s, repair->cursor);
    while (!place || place->state != PLACE_PENDING) {
        if (i == place_count(s)) {
            repair->cursor = 0;
            return false;
        }
        place = &places_of(s)[i++];
        repair->cursor = place->damage.log_offset + 1;
    }
    *out = place->damage;
    /* No replica is waited for once the record has expired here. */
    out->is_certain &= is_in_log(s, out->log_offset);
    return true;
}

bool store_awaits_repair(struct store *s, int64_t start, int64_t end)
{
    if (!s->replication.repair.enabled) return false;
    import_damage(s);
    for (size_t i = rank_of(s, start), last = rank_of(s, end); i < last; i++) {
        if (places_of(s)[i].state == PLACE_PENDING) return true;
    }
    return false;
}

bool store_repair_if_unreadable(struct store *s, int64_t log_offset, size_t bytes)
{
    int64_t end = log_offset + (int64_t)bytes, cleared_end = s->log.cleared_end;
    bool is_cleared = log_offset < cleared_end && end > cleared_end - BAD_PAGE_BYTES;
    if (!is_cleared && !damage_has_page(&s->replication.unreadable, log_offset, end)) return false;
    damage_add_record(&s->log.damage, log_offset, "the record cannot be read from disk");
    return true;
}

bool store_give_up_repair(struct store *s, const struct store_damage *damage)
{
    struct repair_place *place = find_place(s, damage->log_offset);
    bool is_kept = is_in_log(s, damage->log_offset);
    if (!place || (is_kept && place->damage.is_certain != damage->is_certain)) return false;
    bool is_news = is_kept && damage->is_certain && !place->is_reported &&
                   damage_is_known(&s->log.damage, damage->log_offset);
    place->state = PLACE_GIVEN_UP;
    place->is_reported |= is_news;
    cold_mended(&s->cold);
    return is_news;
}

void store_retry_repairs(struct store *s)
{
    for (size_t i = 0; i < place_count(s); i++) {
        struct repair_place *place = &places_of(s)[i];
        if (place->state == PLACE_GIVEN_UP && is_in_log(s, place->damage.log_offset))
            reopen(s, place);
    }
}

bool repair_has_failed(struct store *s, int64_t log_offset)
{
    const struct repair_place *place = find_place(s, log_offset);
    return place && place->has_failed;
}

void repair_settle(struct store *s, const struct repair_job *job)
{
    if (job->error) {
        struct repair_place *place = find_place(s, job->start);
        if (place) place->has_failed |= err_code(job->error) != ERR_CORRUPT;
        if (place && !job->done) store_give_up_repair(s, &place->damage);
        return;
    }
    for (size_t i = rank_of(s, job->start); i < rank_of(s, job->end); i++) {
        struct repair_place *place = &places_of(s)[i];
        if (place->state != PLACE_REPAIRED) place->repairs++;
        place->state = PLACE_REPAIRED;
        place->is_reported = place->has_failed = false;
    }
    damage_forget_records(&s->log.damage, job->start, job->end);
    damage_forget_records(&s->replication.unreadable, job->start, job->end);
    damage_forget_pages(&s->replication.unreadable);
    replay_shrink_gaps(s, job->start, job->end);
    s->replication.examined = 0;
    if (job->ends_corrupt && job->end < job->file_end) repair_is_pending(s, job->end, false);
    if (job->records) {
        log_warn("store.repaired log_offset=%" PRId64 " records=%" PRId64 " text=\"replaced "
                 "corrupt records by the copy of a replica or the backup; check the disk\"",
                 job->start, job->records);
        mend_forget_searches(&s->mend);
    }
    cold_mended(&s->cold);
}

/* --- Other replicas --- */

static bool is_being_repaired(struct store *s, int64_t log_offset)
{
    struct message m;
    struct slice record;
    if (commit_log_read(&s->log, log_offset, &m, &record) || store_is_cold(s)) return false;
    if (!damage_has_record(&s->log.damage, log_offset)) commit_log_suspect(&s->log, log_offset);
    return repair_is_pending(s, log_offset, has_traces_of_record(s, log_offset));
}

enum store_copy store_read_copy(struct store *s, int64_t log_offset, bool checks_record,
                                size_t max_bytes, struct pinned *out)
{
    struct store_repair *repair = &s->replication.repair;
    if (!repair->enabled || !is_in_log(s, log_offset)) return STORE_COPY_NONE;
    cold_forget(&s->cold); /* An earlier reader may have left it. */
    if (checks_record && is_being_repaired(s, log_offset)) return STORE_COPY_LATER;
    if (!store_is_cold(s) && store_read_log(s, log_offset, max_bytes, out)) return STORE_COPY_FOUND;
    bool is_unreadable = damage_has_record(&s->replication.unreadable, log_offset);
    if (!is_unreadable && store_is_cold(s) && !repair->fetch.job) store_fetch(s, &repair->fetch);
    cold_forget(&s->cold);
    return is_unreadable ? STORE_COPY_NONE : STORE_COPY_LATER;
}
