#include "os/refusal_log.h"

#include "base/buf.h"
#include "base/keyed_hash.h"
#include "base/utf8.h"

#include <ctype.h>
#include <pthread.h>
#include <stdlib.h>

#define TEXTS_OF(r)                                                                                \
    &(r)->protocol, &(r)->request, &(r)->user, &(r)->client_id, &(r)->topic, &(r)->group,          \
        &(r)->reason, &(r)->address
enum { TEXT_COUNT = 8 };
enum { STEADY_COUNT = 10, STEADY_MS = 10000, ENDED_PAUSES = 3, ENDED_MIN_MS = 5000 };

struct entry {
    struct refusal refusal;
    uint64_t key;
    int64_t first_ms, last_ms;
    int64_t longest_pause_ms;
    uint8_t texts[];
};

struct owner {
    uint64_t key;
    int64_t last_ms;
    int64_t kept_until_ms; /* Until then, one of its entries is or may become a finding. */
    size_t count;
    struct entry *entries[REFUSALS_PER_OWNER_MAX];
};

struct owners {
    int64_t partial_until_ms; /* Until then, a refusal that found no room would be current. */
    size_t count;
    struct owner *items[REFUSAL_OWNERS_MAX];
};

struct refusal_log {
    pthread_mutex_t lock;
    struct owners users, addresses;
};

struct refusal_log *refusal_log_new(void)
{
    struct refusal_log *log = must_zero(sizeof *log);
    pthread_mutex_init(&log->lock, NULL);
    return log;
}

static void clear_owner(struct owner *owner)
{
    while (owner->count)
        free(owner->entries[--owner->count]);
}

static void free_owners(struct owners *owners)
{
    for (size_t i = 0; i < owners->count; i++) {
        clear_owner(owners->items[i]);
        free(owners->items[i]);
    }
}

void refusal_log_free(struct refusal_log *log)
{
    free_owners(&log->users);
    free_owners(&log->addresses);
    pthread_mutex_destroy(&log->lock);
    free(log);
}

struct refusal_log *refusal_log_of_process(void)
{
    static struct refusal_log log = {PTHREAD_MUTEX_INITIALIZER};
    return &log;
}

/* A steady series ends with a silence much longer than its pauses. A short burst does not tell when
 * the client will try again. */
static bool has_ended(const struct entry *entry, int64_t now_ms)
{
    int64_t silent_ms = now_ms - entry->last_ms;
    if (silent_ms > REFUSAL_CURRENT_MS) return true;
    return entry->refusal.count >= STEADY_COUNT && entry->last_ms - entry->first_ms >= STEADY_MS &&
           silent_ms > ENDED_MIN_MS && silent_ms > ENDED_PAUSES * entry->longest_pause_ms;
}

static bool is_finding(const struct entry *entry, int64_t now_ms)
{
    if (has_ended(entry, now_ms)) return false;
    if (entry->refusal.alarm != ALARM_IF_LASTING) return entry->refusal.alarm == ALARM_AT_ONCE;
    return entry->refusal.count >= REFUSAL_LASTING_COUNT &&
           entry->last_ms - entry->first_ms >= REFUSAL_LASTING_MS;
}

/* --- adding --- */

/* Replaces control characters and invalid UTF-8, because the texts go to terminals. */
static struct slice copy_printable(struct slice text, uint8_t *out)
{
    for (size_t at = 0; at < text.n;) {
        uint32_t point = 0;
        size_t bytes = utf8_decode(slice_skip(text, at), &point);
        if (bytes && point >= ' ' && (point < 0x7F || point > 0x9F)) {
            memcpy(out + at, text.p + at, bytes);
            at += bytes;
        } else {
            out[at++] = point == '\n' ? ' ' : '?';
        }
    }
    return slice_of(out, text.n);
}

/* Reasons that differ only in their numbers, such as an offset or a size, are the same. */
static uint64_t key_of(const struct refusal *r)
{
    uint8_t words[REFUSAL_TEXT_BYTES_MAX] = {0};
    size_t n = 0;
    for (size_t i = 0; i < r->reason.n; i++) {
        if (!isdigit(r->reason.p[i])) words[n++] = r->reason.p[i];
    }
    uint64_t parts[] = {
        keyed_hash(r->request), keyed_hash(r->user), keyed_hash(r->topic),
        keyed_hash(r->group),   (uint64_t)r->code,   keyed_hash(slice_of(words, n)),
        (uint64_t)r->alarm,
    };
    return keyed_hash(slice_of(parts, sizeof parts));
}

static struct entry *entry_new(struct refusal r, int64_t now_ms)
{
    char address[ADDR_TEXT_MAX];
    struct slice *texts[TEXT_COUNT] = {TEXTS_OF(&r)};
    size_t bytes = 0;
    /* A proxy passes on only its client's IP address. */
    r.address = slice_text(r.source.port ? addr_format(&r.source, address)
                                         : addr_format_ip(&r.source, address));
    r.count = 1;
    /* Cut, a name could become that of another user, who would then see the entry. */
    if (r.user.n > REFUSAL_TEXT_BYTES_MAX) r.user = SLICE("");
    for (size_t i = 0; i < TEXT_COUNT; i++) {
        *texts[i] = utf8_cut(*texts[i], REFUSAL_TEXT_BYTES_MAX);
        bytes += texts[i]->n;
    }
    struct entry *entry = must_alloc(sizeof *entry + bytes);
    for (size_t i = 0, at = 0; i < TEXT_COUNT; at += texts[i++]->n)
        *texts[i] = copy_printable(*texts[i], entry->texts + at);
    *entry = (struct entry){r, key_of(&r), now_ms, now_ms};
    return entry;
}

/* In a full table, a new owner replaces the one that has not been refused for the longest time.
 * Returns NULL if all must be kept. */
static struct owner *find_owner(struct owners *owners, uint64_t key, int64_t now_ms)
{
    struct owner *spare = NULL;
    for (size_t i = 0; i < owners->count; i++) {
        struct owner *owner = owners->items[i];
        if (owner->key == key) return owner;
        if (now_ms < owner->kept_until_ms) continue;
        if (!spare || owner->last_ms < spare->last_ms) spare = owner;
    }
    if (owners->count < REFUSAL_OWNERS_MAX)
        spare = owners->items[owners->count++] = must_zero(sizeof *spare);
    if (!spare) return NULL;
    clear_owner(spare);
    spare->key = key;
    return spare;
}

/* The lowest rank is replaced first, so a tool's probes do not displace findings. */
static int64_t rank_of(const struct entry *entry, int64_t now_ms)
{
    if (entry->refusal.alarm == ALARM_NEVER) return entry->last_ms - REFUSAL_KEPT_MS;
    return entry->last_ms + (is_finding(entry, now_ms) ? REFUSAL_KEPT_MS : 0);
}

static struct entry **find_slot(struct owner *owner, uint64_t key, int64_t now_ms)
{
    struct entry **spare = owner->entries;
    for (struct entry **slot = owner->entries; slot < owner->entries + owner->count; slot++) {
        if ((*slot)->key == key) return slot;
        if (rank_of(*slot, now_ms) < rank_of(*spare, now_ms)) spare = slot;
    }
    if (owner->count == REFUSALS_PER_OWNER_MAX) return spare;
    owner->entries[owner->count] = NULL;
    return &owner->entries[owner->count++];
}

/* Returns the entry to free, or NULL: the replaced one, or the new one if there is no room. */
static struct entry *put_entry(struct owners *owners, uint64_t owner_key, struct entry *entry)
{
    int64_t now_ms = entry->last_ms, stale_ms = now_ms + REFUSAL_CURRENT_MS + 1;
    bool may_alarm = entry->refusal.alarm != ALARM_NEVER;
    struct owner *owner = find_owner(owners, owner_key, now_ms);
    if (!owner) {
        if (may_alarm) owners->partial_until_ms = stale_ms;
        return entry;
    }
    struct entry **slot = find_slot(owner, entry->key, now_ms), *before = *slot;
    if (before && before->key == entry->key && now_ms - before->last_ms <= REFUSAL_CURRENT_MS) {
        int64_t pause_ms = now_ms - before->last_ms;
        entry->longest_pause_ms =
            pause_ms > before->longest_pause_ms ? pause_ms : before->longest_pause_ms;
        entry->first_ms = before->first_ms;
        entry->refusal.count += before->refusal.count;
    }
    *slot = entry;
    owner->last_ms = now_ms;
    if (may_alarm) owner->kept_until_ms = stale_ms;
    return before;
}

void refusal_log_add(struct tasks *tasks, const struct refusal *refusal)
{
    struct refusal_log *log = tasks->refusals;
    if (!log) return;
    char ip[ADDR_TEXT_MAX];
    int64_t now_ms = tasks_mono_ms(tasks);
    bool is_user = refusal->is_authenticated;
    uint64_t owner_key =
        keyed_hash(is_user ? refusal->user : slice_text(addr_format_ip(&refusal->source, ip)));
    struct entry *entry = entry_new(*refusal, now_ms);
    pthread_mutex_lock(&log->lock);
    struct entry *unused = put_entry(is_user ? &log->users : &log->addresses, owner_key, entry);
    pthread_mutex_unlock(&log->lock);
    free(unused);
}

void refusal_log_add_connection(struct tasks *tasks, const char *protocol,
                                const struct addr *source, const char *reason)
{
    refusal_log_add(tasks, &(struct refusal){slice_text(protocol), SLICE("connection"),
                                             .source = *source, .reason = slice_text(reason)});
}

/* --- listing --- */

int refusal_order(const void *left, const void *right)
{
    const struct refusal *a = left, *b = right;
    if (a->is_finding != b->is_finding) return a->is_finding ? -1 : 1;
    if (a->age_ms != b->age_ms) return a->age_ms < b->age_ms ? -1 : 1;
    return slice_compare(a->reason, b->reason);
}

static void collect(const struct owners *owners, int64_t now_ms, refusal_filter *filter, void *ctx,
                    struct buf *out)
{
    for (size_t i = 0; i < owners->count; i++) {
        for (size_t k = 0; k < owners->items[i]->count; k++) {
            const struct entry *entry = owners->items[i]->entries[k];
            struct refusal r = entry->refusal;
            r.age_ms = now_ms > entry->last_ms ? now_ms - entry->last_ms : 0;
            r.is_finding = is_finding(entry, now_ms);
            if (r.age_ms <= REFUSAL_KEPT_MS && filter(ctx, &r)) buf_put(out, &r, sizeof r);
        }
    }
}

struct refusal_list refusal_log_list(struct tasks *tasks, refusal_filter *filter, void *ctx,
                                     size_t max_count, struct arena *arena)
{
    struct refusal_log *log = tasks->refusals;
    struct refusal_list list = {0};
    struct buf found = BUF_EMPTY;
    if (!log) return list;
    pthread_mutex_lock(&log->lock);
    collect(&log->users, tasks_mono_ms(tasks), filter, ctx, &found);
    collect(&log->addresses, tasks_mono_ms(tasks), filter, ctx, &found);
    size_t count = found.n / sizeof *list.items;
    if (count) qsort(found.p, count, sizeof *list.items, refusal_order);
    for (size_t i = 0; i < count && i < max_count; i++) {
        struct refusal *r = arena_list_add(arena, (void **)&list.items, &list.count, sizeof *r);
        if (!r) break;
        memcpy(r, found.p + i * sizeof *r, sizeof *r);
        struct slice *texts[TEXT_COUNT] = {TEXTS_OF(r)};
        for (size_t k = 0; k < TEXT_COUNT; k++)
            *texts[k] = arena_copy(arena, *texts[k]);
    }
    pthread_mutex_unlock(&log->lock);
    buf_done(&found);
    return list;
}

bool refusal_log_is_partial(struct tasks *tasks)
{
    struct refusal_log *log = tasks->refusals;
    if (!log) return false;
    int64_t now_ms = tasks_mono_ms(tasks);
    pthread_mutex_lock(&log->lock);
    bool is_partial =
        now_ms < log->users.partial_until_ms || now_ms < log->addresses.partial_until_ms;
    pthread_mutex_unlock(&log->lock);
    return is_partial;
}
