#include "broker/quota/throttling.h"

#include "broker/accounts/access.h"
#include "broker/quota/meter.h"
#include "codec/remoting/quota_refusal.h"

#include <stdlib.h>

enum { NOTES_MAX = 4096, NOTE_RENEW_MS = 1000 };

struct note {
    int64_t at_ms;
    char text[];
};

struct note_key {
    uint64_t kind, topic_hash, name_hash;
};

static struct note_key key_of(const struct throttled *who)
{
    bool has_topic = who->kind != THROTTLED_MQTT_CLIENT;
    return (struct note_key){who->kind, has_topic ? map_hash(who->topic) : 0,
                             who->name.n ? map_hash(who->name) : 0};
}

static bool is_younger(const struct broker *b, const struct note *note, int64_t age_ms)
{
    return note && tasks_mono_ms(b->tasks) - note->at_ms < age_ms;
}

const char *throttling_explain(const struct broker *b, const struct throttled *who)
{
    struct note_key key = key_of(who);
    const struct note *note = map_get(&feature_quota_usage(b)->notes, slice_of(&key, sizeof key));
    return is_younger(b, note, THROTTLED_LATELY_MS) ? note->text : NULL;
}

static void describe(const struct gauge *gauge, struct buf *out)
{
    buf_printf(out, "%s %.*s exceeds the %s quota of %lld %s per second",
               usage_kind_name(gauge->usage->kind), SLICE_ARG(gauge->usage->name),
               gauge->limit <= QUOTA_BYTES_IN ? "send" : "receive", (long long)gauge->bucket->rate,
               gauge_counts_bytes(gauge) ? "bytes" : "messages");
    if (gauge->key) buf_printf(out, " set by %s", gauge->key);
}

/* Returns the user whose name begins the text and is followed by `end`; empty if there is none.
 * A name may contain that character, so the longest one counts. */
static struct slice find_leading_user(const struct broker *b, struct slice text, uint8_t end)
{
    for (size_t n = text.n; n--;) {
        if (text.p[n] != end) continue;
        struct tenant tenant = tenant_of_names(b, slice_of(text.p, n), SLICE(""));
        if (tenant.kind == TENANT_USER) return tenant.user;
    }
    return SLICE("");
}

const char *throttling_redact(const struct broker *b, const struct call *call, const char *text)
{
    struct need cluster = {.type = RESOURCE_CLUSTER, .actions = ACTION_GET};
    if (access_allows(b, call, &cluster)) return text;
    const char *tag_end = text[0] == '[' ? strchr(text, ']') : NULL; /* As in "[QUOTA]". */
    struct slice clause = slice_trim(slice_text(tag_end ? tag_end + 1 : text)), user;
    if (slice_starts(clause, SLICE("user ")))
        user = find_leading_user(b, slice_skip(clause, strlen("user ")), ' ');
    else if (slice_starts(clause, SLICE("client "))) /* A user's client is named USER@CLIENT. */
        user = find_leading_user(b, slice_skip(clause, strlen("client ")), '@');
    else
        return text;
    bool is_own = user.n && slice_eq(user, tenant_of_call(b, call).user);
    return is_own ? text : "another user has reached a limit";
}

static void keep_note(struct broker *b, const struct throttled *who, const struct gauge *gauge)
{
    struct map *notes = &feature_quota_usage(b)->notes;
    struct note_key key = key_of(who);
    struct note *note = map_get(notes, slice_of(&key, sizeof key));
    if (note ? is_younger(b, note, NOTE_RENEW_MS) : notes->count == NOTES_MAX) return;
    struct buf text = BUF_EMPTY;
    describe(gauge, &text);
    buf_printf(&text, ", and has been throttled for %lld ms in all",
               (long long)gauge->usage->rates->throttled_ms);
    note = must_zero(sizeof *note + text.n + 1);
    note->at_ms = tasks_mono_ms(b->tasks);
    memcpy(note->text, text.p, text.n);
    free(map_put(notes, slice_of(&key, sizeof key), note));
    buf_done(&text);
}

/* Waits that overlap count once, so a second has at most 1,000 throttled ms. */
void throttling_note(struct broker *b, const struct throttled *who, const struct gauge *gauge,
                     int64_t wait_ms)
{
    struct usage_rates *rates = gauge->usage->rates;
    int64_t now_ms = tasks_mono_ms(b->tasks);
    int64_t from_ms = rates->throttled_until_ms > now_ms ? rates->throttled_until_ms : now_ms;
    int64_t added_ms = now_ms + wait_ms - from_ms;
    if (added_ms > 0) {
        rates->throttled_ms += added_ms;
        rates->throttled_until_ms = now_ms + wait_ms;
        usage_note_limited(b, gauge->usage, quota_limit_names[gauge->limit].option,
                           METRIC_QUOTA_THROTTLED, added_ms);
    }
    keep_note(b, who, gauge);
}

err_t throttling_refuse(struct broker *b, const struct gauge *gauge)
{
    struct buf text = BUF_EMPTY;
    describe(gauge, &text);
    usage_note_refusal(b, gauge->usage, quota_limit_names[gauge->limit].option);
    err_t e = err_new(ERR_BUSY, QUOTA_REMARK_PREFIX "%.*s; retry later or raise the quota",
                      SLICE_ARG(buf_slice(&text)));
    buf_done(&text);
    return e;
}

void throttling_expire(struct broker *b)
{
    struct map *notes = &feature_quota_usage(b)->notes;
    struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(notes, &at));) {
        if (!is_younger(b, entry->value, THROTTLED_LATELY_MS)) free(map_remove(notes, entry->key));
    }
}
