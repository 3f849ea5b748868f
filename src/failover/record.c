/* Encodes, checks and edits the record of a broker group. */
#include "failover/record.h"

#include "codec/body/bean.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

enum { RECORD_FORMAT = 1, COUNTER_MAX = INT32_MAX - 1 };

struct member_json {
    int64_t id;
    struct slice token, address, ha_address, zone;
    bool in_sync, removed, was_in_sync, is_restored, lacks_tier, lacks_space, declines;
    int32_t probe;
    const struct log_position *offer;
};

struct record_json {
    int32_t format, epoch, unclean_epoch, claim;
    int64_t version, leader_id, next_id, confirmed;
    struct slice group_id, secret, replaces, origin;
    const struct log_position *provisional;
    bool is_managed;
    BEAN_LIST(struct member_json) members;
};

#define ROW(kind, member, name, type, more)                                                        \
    {                                                                                              \
        name, offsetof(struct kind, member), &bean_##type, more, false                             \
    }

static const struct bean_field position_rows[] = {
    ROW(log_position, epoch, "epoch", i32, NULL),
    ROW(log_position, end, "end", i64, NULL),
};
static const struct bean position_bean = BEAN(struct log_position, position_rows, NULL);

static const struct bean_field member_rows[] = {
    ROW(member_json, id, "id", i64, NULL),
    ROW(member_json, token, "token", text, NULL),
    ROW(member_json, address, "address", text, NULL),
    ROW(member_json, ha_address, "haAddress", text, NULL),
    ROW(member_json, in_sync, "inSync", bool, NULL),
    ROW(member_json, removed, "removed", bool, NULL),
    ROW(member_json, was_in_sync, "wasInSync", bool, NULL),
    ROW(member_json, is_restored, "restored", bool, NULL),
    ROW(member_json, probe, "probe", i32, NULL),
    ROW(member_json, offer, "offer", ref, &position_bean),
    ROW(member_json, zone, "zone", text, NULL),
    ROW(member_json, lacks_tier, "lacksTier", bool, NULL),
    ROW(member_json, lacks_space, "lacksSpace", bool, NULL),
    {"declines", offsetof(struct member_json, declines), &bean_bool, NULL, true},
};
static const struct bean member_bean = BEAN(struct member_json, member_rows, NULL);

static const struct bean_field record_rows[] = {
    ROW(record_json, format, "format", i32, NULL),
    ROW(record_json, group_id, "groupId", text, NULL),
    ROW(record_json, secret, "secret", text, NULL),
    ROW(record_json, version, "version", i64, NULL),
    ROW(record_json, epoch, "epoch", i32, NULL),
    ROW(record_json, unclean_epoch, "uncleanEpoch", i32, NULL),
    ROW(record_json, leader_id, "leaderId", i64, NULL),
    ROW(record_json, next_id, "nextId", i64, NULL),
    ROW(record_json, confirmed, "confirmed", i64, NULL),
    ROW(record_json, provisional, "provisional", ref, &position_bean),
    ROW(record_json, claim, "claim", i32, NULL),
    ROW(record_json, replaces, "replaces", text, NULL),
    ROW(record_json, origin, "origin", text, NULL),
    ROW(record_json, is_managed, "managed", bool, NULL),
    ROW(record_json, members, "members", list, &member_bean),
};
static const struct bean record_bean = BEAN(struct record_json, record_rows, NULL);

void group_record_encode(const struct group_record *record, struct buf *out)
{
    struct member_json members[GROUP_MEMBERS_MAX];
    for (size_t i = 0; i < record->count; i++) {
        const struct group_member *member = &record->members[i];
        members[i] = (struct member_json){
            .id = member->id,
            .token = slice_text(member->token),
            .address = slice_text(member->address),
            .ha_address = slice_text(member->ha_address),
            .in_sync = member->in_sync,
            .removed = member->removed,
            .was_in_sync = member->was_in_sync && record->provisional.is_set,
            .is_restored = member->is_restored && !member->in_sync,
            .lacks_tier = member->lacks.tier,
            .lacks_space = member->lacks.space,
            .declines = member->declines,
            .probe = member->probe,
            .offer = member->offer.is_set ? &member->offer : NULL,
        };
        if (*member->zone) members[i].zone = slice_text(member->zone);
    }
    struct record_json json = {
        .format = RECORD_FORMAT,
        .group_id = slice_text(record->group_id),
        .secret = slice_text(record->secret),
        .version = record->version,
        .epoch = record->epoch,
        .unclean_epoch = record->unclean_epoch,
        .leader_id = record->leader_id,
        .next_id = record->next_id,
        .confirmed = record->confirmed,
        .provisional = record->provisional.is_set ? &record->provisional : NULL,
        .claim = record->claim,
        .replaces = slice_text(record->replaces),
        .is_managed = record->is_managed,
        .members = {members, record->count},
    };
    if (record->is_copy) json.origin = SLICE("copy");
    bean_encode(&record_bean, &json, JSON_STRICT, out);
}

bool group_is_token(struct slice text)
{
    for (size_t i = 0; i < text.n; i++) {
        if (!text.p[i] || !strchr("0123456789abcdef", text.p[i])) return false;
    }
    return text.n == GROUP_TOKEN_TEXT - 1;
}

static bool copy_token(struct slice text, char out[static GROUP_TOKEN_TEXT])
{
    if (!group_is_token(text)) return false;
    snprintf(out, GROUP_TOKEN_TEXT, "%.*s", SLICE_ARG(text));
    return true;
}

/* Addresses appear unquoted in log lines. */
static bool copy_address(struct slice text, char out[static GROUP_ADDRESS_TEXT])
{
    if (!text.n || text.n >= GROUP_ADDRESS_TEXT) return false;
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] <= ' ' || text.p[i] > '~' || text.p[i] == '"') return false;
    }
    snprintf(out, GROUP_ADDRESS_TEXT, "%.*s", SLICE_ARG(text));
    return true;
}

static bool take_position(const struct log_position *json, struct log_position *out)
{
    if (json) *out = (struct log_position){true, json->epoch, json->end};
    return !json || (json->epoch >= 0 && json->end >= 0);
}

static bool take_member(const struct member_json *json, struct group_record *record)
{
    int64_t previous_id = record->count ? record->members[record->count - 1].id : 0;
    struct group_member member = {.id = json->id, .in_sync = json->in_sync};
    member.removed = json->removed;
    member.was_in_sync = json->was_in_sync;
    member.is_restored = json->is_restored;
    member.lacks = (struct member_lacks){json->lacks_tier, json->lacks_space};
    member.declines = json->declines;
    member.probe = json->probe;
    if (member.probe < 0 || member.probe >= COUNTER_MAX) return false;
    if (!take_position(json->offer, &member.offer)) return false;
    if (member.id <= previous_id || member.id >= record->next_id) return false;
    if (member.removed && member.in_sync) return false;
    if (!copy_token(json->token, member.token)) return false;
    if (group_member_by_token(record, member.token)) return false;
    if (!copy_address(json->address, member.address)) return false;
    if (!copy_address(json->ha_address, member.ha_address)) return false;
    if (json->zone.n >= GROUP_ZONE_TEXT) return false;
    if (json->zone.n) snprintf(member.zone, sizeof member.zone, "%.*s", SLICE_ARG(json->zone));
    record->members[record->count++] = member;
    return true;
}

static bool is_counter(int64_t value)
{
    return value > 0 && value < COUNTER_MAX;
}

static err_t take_record(const struct record_json *json, struct group_record *out)
{
    if (json->format != RECORD_FORMAT) {
        return err_new(ERR_CORRUPT, "the group record has format %d, and this version reads %d",
                       json->format, RECORD_FORMAT);
    }
    *out = (struct group_record){
        .version = json->version,
        .epoch = json->epoch,
        .unclean_epoch = json->unclean_epoch,
        .leader_id = json->leader_id,
        .next_id = json->next_id,
        .confirmed = json->confirmed,
        .claim = json->claim,
        .is_managed = json->is_managed,
        .is_copy = slice_eq(json->origin, SLICE("copy")),
    };
    bool valid = is_counter(out->version) && is_counter(out->epoch) && is_counter(out->next_id) &&
                 out->unclean_epoch >= 0 && out->unclean_epoch <= out->epoch &&
                 take_position(json->provisional, &out->provisional) &&
                 (!json->replaces.n || copy_token(json->replaces, out->replaces)) &&
                 copy_token(json->group_id, out->group_id) &&
                 copy_token(json->secret, out->secret) && json->members.count <= GROUP_MEMBERS_MAX;
    if (!valid) return err_new(ERR_CORRUPT, "the group record has a missing or invalid field");
    for (size_t i = 0; i < json->members.count; i++) {
        if (take_member(&json->members.items[i], out)) continue;
        return err_new(ERR_CORRUPT, "member %zu of the group record is invalid", i + 1);
    }
    const struct group_member *leader = group_member_by_id(out, out->leader_id);
    if (leader && leader->in_sync) return NULL;
    return err_new(ERR_CORRUPT, "the leader of the group record is not in its in-sync set");
}

err_t group_record_decode(struct slice text, struct group_record *out)
{
    struct arena arena = ARENA_EMPTY;
    struct record_json json;
    err_t e = bean_decode(&record_bean, text, &arena, "group record", &json);
    if (!e) e = take_record(&json, out);
    arena_done(&arena);
    return e;
}

/* The stored text will not do, because another release may have written it. */
static bool is_same_record(const struct group_record *a, const struct group_record *b)
{
    struct buf text = BUF_EMPTY;
    group_record_encode(a, &text);
    size_t size = text.n;
    group_record_encode(b, &text);
    bool is_same = slice_eq(slice_of(text.p, size), slice_skip(buf_slice(&text), size));
    buf_done(&text);
    return is_same;
}

/* A forced election starts a new history, in which versions may be lower. Without one, a record
 * that has been stale stays so: a replica that missed the lost changes may have built on it. */
err_t group_check_history(struct group_history history, const struct group_record *found)
{
    const struct group_record *known = history.record;
    int32_t epoch = known && known->epoch > history.log_epoch ? known->epoch : history.log_epoch;
    if (found->epoch < epoch) {
        return err_new(ERR_REFUSED, "it has epoch %d, and this replica has seen epoch %d",
                       found->epoch, epoch);
    }
    if (found->unclean_epoch > epoch || (!known && !history.was_stale)) return NULL;
    if (!known) return err_new(ERR_REFUSED, "it follows from a record that is older than this log");
    bool is_forked =
        history.was_stale || (found->epoch == known->epoch && found->leader_id != known->leader_id);
    if (!is_forked && found->version > known->version) return NULL;
    if (is_same_record(known, found)) return NULL;
    if (found->version >= known->version) {
        return err_new(ERR_REFUSED, "it does not follow from the record that this replica knows");
    }
    return err_new(ERR_REFUSED, "it has version %" PRId64 ", and this replica has seen %" PRId64,
                   found->version, known->version);
}

struct group_member *group_member_by_id(struct group_record *record, int64_t id)
{
    for (size_t i = 0; i < record->count; i++) {
        if (record->members[i].id == id) return &record->members[i];
    }
    return NULL;
}

struct group_member *group_member_by_token(struct group_record *record, const char *token)
{
    for (size_t i = 0; i < record->count; i++) {
        if (!strcmp(record->members[i].token, token)) return &record->members[i];
    }
    return NULL;
}

struct group_member *group_add_member(struct group_record *record, const char *token)
{
    for (size_t i = 0; record->count == GROUP_MEMBERS_MAX && i < record->count; i++) {
        if (record->members[i].removed) group_delete_member(record, &record->members[i]);
    }
    if (record->count == GROUP_MEMBERS_MAX) return NULL;
    struct group_member *member = &record->members[record->count++];
    *member = (struct group_member){.id = record->next_id++};
    snprintf(member->token, sizeof member->token, "%s", token);
    return member;
}

void group_delete_member(struct group_record *record, struct group_member *member)
{
    record->count--;
    memmove(member, member + 1,
            (size_t)(record->members + record->count - member) * sizeof *member);
}

void group_elect(struct group_record *record, int64_t id, bool former_leaves)
{
    if (former_leaves) group_member_by_id(record, record->leader_id)->in_sync = false;
    const struct group_member *elected = group_member_by_id(record, id);
    assert(elected && elected->in_sync); /* F3 */
    record->leader_id = id;
    record->epoch++;
    for (size_t i = 0; i < record->count; i++)
        record->members[i].offer.is_set = false;
}

void group_restart_from(struct group_record *record, int64_t id)
{
    for (size_t i = 0; i < record->count; i++)
        record->members[i].in_sync = record->members[i].id == id;
    record->leader_id = id;
    record->confirmed = 0;
}

int32_t group_in_sync_count(const struct group_record *record)
{
    int32_t count = 0;
    for (size_t i = 0; i < record->count; i++)
        count += record->members[i].in_sync;
    return count;
}

const char *group_format_set(const struct group_record *record, char text[static GROUP_SET_TEXT])
{
    size_t used = 0;
    text[0] = 0;
    for (size_t i = 0; i < record->count; i++) {
        if (!record->members[i].in_sync) continue;
        used += (size_t)snprintf(text + used, GROUP_SET_TEXT - used, "%s%" PRId64, used ? "," : "",
                                 record->members[i].id);
    }
    return text;
}
