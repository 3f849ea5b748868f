/* An audit reads the key file and known corrupt objects, lists the streams, reads the keys of
 * earlier runs, and lists the tier. Then it walks from the newest point towards the oldest, until
 * it meets one that is damaged (audit_walk.c). */
#include "backup/audit.h"

#include <assert.h>
#include <stdlib.h>

enum { PROBES_MAX = 8, REREADS_MAX = 8, DIRECTORIES = BACKUP_POINTS + 1 };

static void request(struct audit *a, struct bucket_request r)
{
    r.ctx = a;
    a->result.requests++;
    bucket_start(a->bucket, &r);
}

static void list_objects(struct audit *a, const char *prefix, const char *after,
                         void (*done)(void *ctx, struct bucket_reply *reply))
{
    request(a,
            (struct bucket_request){OBJECT_LIST, prefix, after, .done = done, .lists_sizes = true});
}

/* Takes e. The last damage is kept, because the walk ends at the one that limits the range. */
static void name_damage(struct audit *a, err_t e)
{
    err_free(a->result.damage);
    a->result.damage = e;
}

static bool is_corrupt(const struct audit *a, const char *key)
{
    return map_get(&a->corrupt->by_key, slice_text(key));
}

static void name_missing(struct audit *a, const char *key)
{
    name_damage(a, is_corrupt(a, key) ? err_new(ERR_CORRUPT, "the object %s is corrupt", key)
                                      : err_new(ERR_NOT_FOUND, "the object %s is missing", key));
}

static void count_damage(struct audit *a, int64_t first, int64_t end)
{
    a->result.damaged_objects += end - first;
    if (end > a->result.damage_end[a->stream]) a->result.damage_end[a->stream] = end;
}

bool audit_affects(const struct audit_result *result, const struct backup_point *point,
                   enum backup_stream stream)
{
    return backup_point_range(point, stream).first < result->damage_end[stream];
}

/* --- keys --- */

/* Thread: worker. */
static err_t check_head(const struct seal_keys *keys, const char *key, struct buf *head)
{
    return seal_find_key(keys, key, buf_slice(head), &(size_t){0});
}

static void probe_key(struct audit *a, const char *key,
                      void (*done)(void *ctx, struct bucket_reply *reply))
{
    request(a, (struct bucket_request){OBJECT_GET, key, .done = done, .size = SEAL_OVERHEAD_BYTES,
                                       .open = check_head});
}

/* Returns the key's bit. */
static uint32_t note_key(struct audit *a, const struct bucket_reply *reply)
{
    size_t index = 0;
    err_drop(seal_find_key(a->source->keys, reply->key, reply->bytes, &index),
             "check_head() passed");
    a->result.keys |= 1u << index;
    return 1u << index;
}

static err_t check_in_file(const struct audit *a, uint32_t key_bit)
{
    return key_check_error(a->source->keys, key_bit & a->removed_keys);
}

/* --- the walk over the points --- */

static void visit_next_point(struct audit *a);
static void check_segments(struct audit *a);

static bool is_same_manifest(struct tier_position a, struct tier_position b)
{
    return a.lineage == b.lineage && a.number == b.number;
}

static void judge_candidate(struct audit *a)
{
    bool is_damaged = a->candidate_damage;
    for (enum backup_stream s = 0; s <= BACKUP_POINTS; s++)
        is_damaged |= audit_affects(&a->result, &a->candidate, s);
    audit_walk_note(&a->walk, a->candidate.number, !is_damaged);
    if (is_damaged) {
        if (a->candidate_damage > a->rejected_damage) a->rejected_damage = a->candidate_damage;
    } else {
        a->result.first_intact_ms = a->candidate.time_ms;
        a->intact_tier = a->candidate.tier;
    }
    a->candidate_damage = 0;
    visit_next_point(a);
}

/* Takes e, which may be NULL. */
static void note_unreadable(struct audit *a, err_t e)
{
    if (!e) return;
    a->candidate_damage++;
    name_damage(a, e);
}

static void on_segment_probed(void *ctx, struct bucket_reply *reply)
{
    struct audit *a = ctx;
    a->segment_probes--;
    if (reply->error) {
        note_unreadable(a, bucket_take_error(reply));
    } else {
        uint32_t key_bit = note_key(a, reply);
        tier_inventory_mark(a->tier, reply->key, key_bit);
        note_unreadable(a, check_in_file(a, key_bit));
        a->result.requests--;
    }
    check_segments(a);
}

/* One process writes all objects of a segment, so they have one key. */
static void check_segments(struct audit *a)
{
    struct segment_presence segment;
    while (a->segment_probes < PROBES_MAX && tier_inventory_next(a->tier, &a->segments, &segment)) {
        a->result.keys |= segment.mark;
        if (segment.missing_objects) {
            a->candidate_damage += segment.missing_objects;
            name_missing(a, segment.key);
        } else if (segment.is_truncated) {
            note_unreadable(a, err_new(ERR_CORRUPT, "the object %s, or one beside it, is truncated",
                                       segment.key));
        } else if (!segment.mark) {
            a->segment_probes++;
            probe_key(a, segment.key, on_segment_probed);
        } else {
            note_unreadable(a, check_in_file(a, segment.mark));
        }
    }
    if (a->segment_probes) return;
    buf_done(&a->manifest);
    judge_candidate(a);
}

static void on_manifest_probed(void *ctx, struct bucket_reply *reply)
{
    if (!reply->error) note_unreadable(ctx, check_in_file(ctx, note_key(ctx, reply)));
    check_segments(ctx);
}

static void on_manifest(void *ctx, struct bucket_reply *reply)
{
    struct audit *a = ctx;
    if (reply->error) {
        note_unreadable(a, bucket_take_error(reply));
        judge_candidate(a);
        return;
    }
    a->manifest = reply->memory;
    reply->memory = BUF_EMPTY;
    a->segments = reply->bytes;
    probe_key(a, reply->key, on_manifest_probed);
}

static void check_candidate(struct audit *a)
{
    char key[OBJECT_KEY_BYTES];
    if (!a->candidate.tier.lineage || is_same_manifest(a->candidate.tier, a->intact_tier)) {
        judge_candidate(a);
        return;
    }
    tier_inventory_manifest_key(a->tier, a->candidate.tier, key);
    request(a, (struct bucket_request){OBJECT_GET, key, .done = on_manifest,
                                       .open = tier_inventory_open_manifest});
}

static bool reaches_candidate(struct audit *a)
{
    struct gap_facts facts = {
        .manifest_steps = a->intact_tier.number - a->candidate.tier.number,
        .is_same_manifest = is_same_manifest(a->candidate.tier, a->intact_tier),
        .has_all_manifests = tier_inventory_connects(a->tier, a->candidate.tier, a->intact_tier),
        .has_corrupt_object = a->corrupt->by_key.count,
        .has_found_damage = a->result.damage,
    };
    return audit_walk_reaches(&a->walk, a->candidate.number, &facts);
}

static void on_point(void *ctx, struct bucket_reply *reply)
{
    struct audit *a = ctx;
    err_t e = bucket_read_point(reply, &a->candidate);
    a->candidate.number = reply->tag;
    if (e) {
        note_unreadable(a, e);
        judge_candidate(a);
    } else if (reaches_candidate(a)) {
        check_candidate(a);
    } else {
        visit_next_point(a);
    }
}

static void finish(struct audit *a)
{
    a->result.first_intact = a->walk.first_intact;
    a->result.damaged_objects += a->rejected_damage;
    if (a->key_error) {
        a->result.first_intact = a->result.first_intact_ms = 0;
        a->result.damaged_objects++;
        name_damage(a, a->key_error);
        a->key_error = NULL;
    }
    a->done(a);
}

static void visit_next_point(struct audit *a)
{
    char key[OBJECT_KEY_BYTES];
    /* The listings cover the streams, so only another manifest could still show damage. */
    if (!a->result.damage && is_same_manifest(a->intact_tier, a->newest.oldest_tier)) {
        audit_walk_note(&a->walk, a->newest.oldest, true);
        a->result.first_intact_ms = a->newest.oldest_ms;
    }
    int64_t number = audit_walk_next(&a->walk);
    if (!number) {
        finish(a);
        return;
    }
    assert(number >= a->newest.oldest && number < a->newest.number);
    backup_point_key(a->prefix, number, key);
    request(a, (struct bucket_request){OBJECT_GET, key, .tag = number, on_point});
}

static void on_tier_listed(void *ctx, struct bucket_reply *reply)
{
    struct audit *a = ctx;
    const char *last = NULL;
    int64_t size;
    for (const char *key; (key = bucket_next_object(&reply->bytes, &size)); last = key) {
        if (!is_corrupt(a, key)) tier_inventory_add(a->tier, key, size);
    }
    if (reply->has_more && last) {
        list_objects(a, reply->key, last, on_tier_listed);
        return;
    }
    audit_walk_start(&a->walk, a->newest.oldest, a->newest.number,
                     a->result.damage_end[BACKUP_POINTS]);
    backup_point_copy(&a->candidate, &a->newest);
    check_candidate(a);
}

/* --- the keys of earlier runs, each of which had one --- */

static void probe_next_run(struct audit *a);

/* Returns the first kept object of the current stream that this run or a later one wrote. */
static int64_t start_of_run(const struct audit *a, size_t index)
{
    struct backup_run run;
    memcpy(&run, a->newest.runs.p + index * sizeof run, sizeof run);
    int64_t first = a->stream == BACKUP_POINTS ? run.first_point : run.first[a->stream];
    int64_t kept = backup_point_range(&a->newest, a->stream).kept;
    return first > kept ? first : kept;
}

static void on_run_probed(void *ctx, struct bucket_reply *reply)
{
    struct audit *a = ctx;
    size_t run = a->run_probes++ / DIRECTORIES;
    int64_t end = start_of_run(a, run + 1);
    if (!reply->error) reply->error = check_in_file(a, note_key(a, reply));
    if (reply->error && end > a->result.damage_end[a->stream]) {
        count_damage(a, err_code(reply->error) == ERR_CONFIG ? start_of_run(a, run) : end - 1, end);
        name_damage(a, bucket_take_error(reply));
    }
    probe_next_run(a);
}

static void probe_next_run(struct audit *a)
{
    char key[OBJECT_KEY_BYTES];
    size_t earlier_runs = a->newest.runs.n / sizeof(struct backup_run) - 1;
    for (; a->run_probes < earlier_runs * DIRECTORIES; a->run_probes++) {
        size_t run = a->run_probes / DIRECTORIES;
        a->stream = a->run_probes % DIRECTORIES;
        int64_t end = start_of_run(a, run + 1);
        if (start_of_run(a, run) >= end) continue;
        backup_object_key(a->prefix, &a->newest, a->stream, end - 1, key);
        probe_key(a, key, on_run_probed);
        return;
    }
    tier_inventory_begin(a->tier, key);
    list_objects(a, key, NULL, on_tier_listed);
}

/* --- the streams --- */

static void list_stream(struct audit *a, enum backup_stream stream);

static bool expects_more(const struct audit *a)
{
    struct backup_range range = backup_point_range(&a->newest, a->stream);
    return a->expected >= range.kept && a->expected < range.end;
}

/* Takes e. Damage that is known up to a later object already covers this one. */
static void count_wrong_size(struct audit *a, int64_t number, err_t e)
{
    if (number < a->result.damage_end[a->stream]) {
        err_free(e);
        return;
    }
    count_damage(a, number, number + 1);
    a->result.wrong_size_end[a->stream] = number + 1;
    name_damage(a, e);
}

static void check_size(struct audit *a, const char *key, int64_t size)
{
    bool counts = a->stream == BACKUP_LOG && a->expected >= a->newest.streams[BACKUP_LOG].first;
    if (counts && a->log_bytes >= 0)
        a->log_bytes = size < SEAL_OVERHEAD_BYTES || size > OBJECT_BYTES_MAX
                           ? -1
                           : a->log_bytes + size - SEAL_OVERHEAD_BYTES;
    if (size < 0 || object_sizes_accept(&a->sizes[a->stream], a->expected, size)) return;
    count_wrong_size(
        a, a->expected,
        err_new(ERR_CORRUPT, "the object %s has a wrong size, %lld bytes", key, (long long)size));
}

/* Only the sum shows an object of the log that was truncated before this writer first listed it. */
static void check_log_sum(struct audit *a, const char *directory)
{
    int64_t lacking = a->newest.log_end - a->newest.log_start - a->log_bytes;
    if (a->log_bytes < 0 || lacking <= 0 || audit_affects(&a->result, &a->newest, BACKUP_LOG))
        return;
    count_wrong_size(
        a, a->newest.streams[BACKUP_LOG].end - 1,
        err_new(ERR_CORRUPT, "the objects in %s lack %lld bytes", directory, (long long)lacking));
}

/* The expected objects before the listed key are missing. NULL stands for the listing's end. */
static void pass_key(struct audit *a, const char *listed, int64_t size)
{
    char key[OBJECT_KEY_BYTES];
    for (int order = -1; order < 0 && expects_more(a);) {
        backup_object_key(a->prefix, &a->newest, a->stream, a->expected, key);
        order = listed ? strcmp(key, listed) : -1;
        if (order < 0) {
            count_damage(a, a->expected, a->expected + 1);
            name_missing(a, key);
        }
        if (order == 0) check_size(a, key, size);
        if (order <= 0) a->expected += a->stream == BACKUP_POINTS ? -1 : 1;
    }
}

static void on_listed(void *ctx, struct bucket_reply *reply)
{
    struct audit *a = ctx;
    const char *last = NULL;
    int64_t size;
    for (const char *key; (key = bucket_next_object(&reply->bytes, &size)); last = key)
        pass_key(a, key, size);
    if (reply->has_more && last && expects_more(a)) {
        list_objects(a, reply->key, last, on_listed);
        return;
    }
    pass_key(a, NULL, -1);
    if (a->stream == BACKUP_LOG) check_log_sum(a, reply->key);
    list_stream(a, a->stream + 1);
}

static void list_stream(struct audit *a, enum backup_stream stream)
{
    char key[OBJECT_KEY_BYTES];
    for (a->stream = stream; a->stream <= BACKUP_POINTS; a->stream++) {
        struct backup_range range = backup_point_range(&a->newest, a->stream);
        a->expected = a->stream == BACKUP_POINTS ? range.first : range.kept;
        if (!expects_more(a)) continue;
        backup_directory_key(a->prefix, a->stream, key);
        object_sizes_keep_from(&a->sizes[a->stream], range.kept);
        list_objects(a, key, NULL, on_listed);
        return;
    }
    probe_next_run(a);
}

/* --- known corrupt objects --- */

static void reread_next(struct audit *a);

static void on_reread(void *ctx, struct bucket_reply *reply)
{
    struct audit *a = ctx;
    const struct tier_corruption *known = map_get(&a->corrupt->by_key, slice_text(reply->key));
    bool is_sound = !reply->error && known && !known->has_valid_blocks;
    if (is_sound || err_code(reply->error) == ERR_NOT_FOUND)
        free(map_remove(&a->corrupt->by_key, slice_text(reply->key)));
    reread_next(a);
}

static void reread_next(struct audit *a)
{
    while (a->rereads_left && a->corrupt->by_key.count) {
        const struct map_entry *entry = map_next(&a->corrupt->by_key, &a->corrupt->next);
        if (!entry) {
            a->corrupt->next = 0;
            continue;
        }
        struct tier_corruption *known = entry->value;
        a->rereads_left--;
        if (known->was_just_verified) {
            known->was_just_verified = false;
            continue;
        }
        char *key = must_dup(entry->key);
        request(a, (struct bucket_request){OBJECT_GET, key, .done = on_reread,
                                           .open = tier_check_blocks});
        free(key);
        return;
    }
    list_stream(a, BACKUP_LOG);
}

static void on_keys_checked(void *ctx, err_t e, uint32_t removed)
{
    struct audit *a = ctx;
    size_t count = a->corrupt->by_key.count;
    a->key_check = NULL;
    a->key_error = e;
    a->removed_keys = removed;
    a->rereads_left = count < REREADS_MAX ? count : REREADS_MAX;
    reread_next(a);
}

void audit_start(struct audit *a, const struct backup_point *newest)
{
    backup_point_copy(&a->newest, newest);
    a->result.keys = 1;
    a->key_check = key_check_start(a->source, on_keys_checked, a);
}

void audit_done(struct audit *a)
{
    key_check_cancel(a->key_check);
    err_free(a->key_error);
    backup_point_done(&a->newest);
    backup_point_done(&a->candidate);
    buf_done(&a->manifest);
    err_free(a->result.damage);
    *a = (struct audit){0};
}
