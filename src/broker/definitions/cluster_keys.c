#include "broker/definitions/cluster_keys.h"

#include "auth/guard.h"
#include "base/backoff.h"
#include "broker/cluster_client.h"
#include "broker/definitions/state.h"
#include "broker/feature.h"
#include "broker/handlers.h"
#include "broker/replicated/table.h"
#include "codec/bytes/base64.h"
#include "codec/remoting/requests.h"
#include "os/random.h"

#include <stdio.h>
#include <stdlib.h>

enum { FETCH_TIMEOUT_MS = 3000, FIRST_PAUSE_MS = 100, LAST_PAUSE_MS = 5000, FAILURE_TEXT = 300 };

struct cluster_keys {
    struct map by_id; /* To struct cipher_key. The first one encrypts. */
    struct saver saver;
    bool is_own_saved, is_stopped;

    struct map missing;    /* The ids that definitions name; the values mean nothing. */
    struct rpc_peer *peer; /* The member that was asked last. */
    bool is_fetching;
    bool has_asked_all; /* Every member was asked once. */
    size_t next_member;
    struct timer fetch;
    int64_t pause_ms;
    char failure[FAILURE_TEXT]; /* Why the last member gave no key. */
};

/* --- the file --- */

struct key_list {
    BEAN_LIST(struct slice) keys;
};
static const struct bean_field list_rows[] = {
    {"keys", offsetof(struct key_list, keys), &bean_texts, NULL, false},
};
static const struct bean list_bean = BEAN(struct key_list, list_rows, NULL);

static void add_key(struct map *keys, const uint8_t bytes[static CIPHER_KEY_BYTES])
{
    struct cipher_key *key = must_alloc(sizeof *key);
    memcpy(key->bytes, bytes, CIPHER_KEY_BYTES);
    cipher_key_set_id(key);
    if (keys->count < CLUSTER_KEYS_MAX && !map_get(keys, slice_text(key->id)))
        map_put(keys, slice_text(key->id), key);
    else
        free(key);
}

err_t cluster_keys_decode(struct slice text, struct map *keys)
{
    struct arena arena = ARENA_EMPTY;
    struct key_list list;
    err_t e = bean_decode(&list_bean, text, &arena, "cluster keys", &list);
    for (size_t i = 0; !e && i < list.keys.count; i++) {
        struct buf key = BUF_EMPTY;
        if (base64_decode(BASE64_STANDARD, list.keys.items[i], &key) && key.n == CIPHER_KEY_BYTES)
            add_key(keys, key.p);
        else
            e = err_new(ERR_BODY, "a cluster key is not %d bytes in base64", CIPHER_KEY_BYTES);
        buf_wipe(&key);
    }
    arena_done(&arena);
    return e;
}

static err_t decode_file(void *keys, struct slice text)
{
    return cluster_keys_decode(text, keys);
}

static void encode_file(void *keys, struct buf *out)
{
    const struct map_entry *entry;
    const char *lead = "\"";
    buf_put_text(out, "{\"keys\":[");
    for (size_t at = 0; (entry = map_next(keys, &at)); lead = ",\"") {
        const struct cipher_key *key = entry->value;
        buf_put_text(out, lead);
        base64_encode(BASE64_STANDARD, slice_of(key->bytes, CIPHER_KEY_BYTES), out);
        buf_put_text(out, "\"");
    }
    buf_put_text(out, "]}\n");
}

/* Neither a whitelist nor securityReportOnly opens this request. */
void handle_get_cluster_keys(struct broker *b, struct call *call)
{
    struct buf text = BUF_EMPTY;
    if (b->guard && !guard_is_super(b->guard, &call->principal)) {
        call_fail(call, err_new(ERR_NO_PERMISSION, "only a super user may copy the cluster keys"));
        return;
    }
    encode_file(&feature_cluster_keys(b)->by_id, &text);
    call_reply(call, RESPONSE_SUCCESS, NULL, NULL, NULL, buf_slice(&text));
    buf_wipe(&text);
}

/* --- fetching from the other groups --- */

static err_t take_keys(struct cluster_keys *keys, const struct frame *reply)
{
    const struct map_entry *entry;
    size_t count = keys->by_id.count;
    if (reply->code != RESPONSE_SUCCESS)
        return err_new(ERR_REFUSED, "code %d: %.*s", reply->code, SLICE_ARG(reply->remark));
    err_t e = cluster_keys_decode(reply->body, &keys->by_id);
    if (keys->by_id.count != count) saver_mark(&keys->saver);
    for (size_t at = 0; (entry = map_next(&keys->by_id, &at));) {
        map_remove(&keys->missing, entry->key);
    }
    return e;
}

static void on_fetched(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct broker *b = ctx;
    struct cluster_keys *keys = feature_cluster_keys(b);
    size_t count = keys->by_id.count;
    if (!e) e = take_keys(keys, reply->frame);
    if (keys->by_id.count > count) pending_retry_now(feature_definitions(b));
    if (e) snprintf(keys->failure, sizeof keys->failure, "; the last attempt: %s", err_text(e));
    err_free(e);
    if (!keys->is_stopped) timer_start(b->tasks, &keys->fetch, 0);
}

struct member_choice {
    struct broker *broker;
    size_t skipped; /* How many of the other members to pass over. */
    char *address;
};

static void choose_member(void *ctx, struct slice name)
{
    struct member_choice *choice = ctx;
    if (choice->address || slice_eq(name, slice_text(choice->broker->cfg->broker.name))) return;
    struct slice address = definitions_member_address(choice->broker, name);
    if (address.n && !choice->skipped--) choice->address = must_dup(address);
}

static void ask_next_member(void *ctx)
{
    struct broker *b = ctx;
    struct cluster_keys *keys = feature_cluster_keys(b);
    rpc_peer_free(keys->peer);
    keys->peer = NULL;
    keys->is_fetching = keys->missing.count;
    if (!keys->is_fetching) return;
    struct member_choice choice = {b, keys->next_member++};
    definitions_each_member(b, choose_member, &choice);
    if (!choice.address) {
        keys->has_asked_all = true;
        keys->next_member = 0;
        timer_start(b->tasks, &keys->fetch, keys->pause_ms);
        keys->pause_ms = backoff_next_ms(keys->pause_ms, FIRST_PAUSE_MS, LAST_PAUSE_MS);
        return;
    }
    struct rpc_request request = {
        .code = REQUEST_GET_CLUSTER_KEYS,
        .body = SLICE("keys"), /* The signature of an empty request would fit others too. */
        .timeout_ms = FETCH_TIMEOUT_MS,
        .done = on_fetched,
        .ctx = b,
    };
    keys->peer = connector_open(broker_connector(b), slice_text(choice.address));
    free(choice.address);
    rpc_peer_request(keys->peer, &request);
}

static void fetch_if_missing(void *ctx, struct slice id)
{
    struct broker *b = ctx;
    struct cluster_keys *keys = feature_cluster_keys(b);
    if (map_get(&keys->by_id, id) || keys->missing.count == CLUSTER_KEYS_MAX) return;
    map_put(&keys->missing, id, keys);
    if (keys->is_fetching || keys->is_stopped) return;
    keys->is_fetching = true;
    keys->next_member = 0;
    keys->pause_ms = FIRST_PAUSE_MS;
    timer_start(b->tasks, &keys->fetch, 0);
}

err_t cluster_keys_find(struct broker *b, struct slice id, const struct cipher_key **out)
{
    const struct cluster_keys *keys = feature_cluster_keys(b);
    const struct cipher_key *key = map_get(&keys->by_id, id);
    if (key) {
        *out = key;
        return NULL;
    }
    fetch_if_missing(b, id);
    return err_new(ERR_NOT_AVAILABLE,
                   "this group lacks the cluster key %.*s: another group must run, and accept the "
                   "inner credentials as a super user's%s",
                   SLICE_ARG(id), keys->failure);
}

/* --- this group's key --- */

const struct cipher_key *cluster_keys_own(const struct broker *b)
{
    const struct cluster_keys *keys = feature_cluster_keys(b);
    size_t at = 0;
    return keys->is_own_saved ? map_next(&keys->by_id, &at)->value : NULL;
}

static bool draw_key(struct broker *b, uint8_t out[static CIPHER_KEY_BYTES])
{
    if (!b->options.definitions->is_simulated) return random_secret(out, CIPHER_KEY_BYTES);
    for (size_t i = 0; i < CIPHER_KEY_BYTES; i++) {
        out[i] = (uint8_t)random_u64(&b->random);
    }
    return true;
}

/* Another group has saved a published key. A new group that cannot replicate yet thus gets its
 * users, without whom nobody could repair it, even if it has drawn a key meanwhile. */
static bool prefer_published_key(struct broker *b)
{
    struct cluster_keys *keys = feature_cluster_keys(b);
    for (size_t moved = 0; moved < keys->by_id.count; moved++) {
        struct cipher_key *first = map_next(&keys->by_id, &(size_t){0})->value;
        struct slice id = slice_text(first->id);
        if (definitions_get(b, &key_definitions, id).n) {
            if (moved) saver_mark(&keys->saver);
            return true;
        }
        map_remove(&keys->by_id, id);
        map_put(&keys->by_id, id, first);
    }
    return false;
}

const char *cluster_keys_prepare(struct broker *b)
{
    struct cluster_keys *keys = feature_cluster_keys(b);
    uint8_t bytes[CIPHER_KEY_BYTES];
    if (!replicated_is_on(b) || keys->is_own_saved) return NULL;
    definitions_each(b, &key_definitions, fetch_if_missing, b);
    if (!keys->by_id.count) {
        if (keys->missing.count && !keys->has_asked_all) return "fetching the cluster key";
        if (!draw_key(b, bytes)) return "the kernel gives no random numbers";
        add_key(&keys->by_id, bytes);
        saver_mark(&keys->saver);
    }
    keys->is_own_saved = saver_is_clean(&keys->saver) || prefer_published_key(b);
    if (!keys->is_own_saved) return "saving the cluster key";
    definitions_publish(b, &key_definitions, slice_text(cluster_keys_own(b)->id));
    return NULL;
}

/* --- the kind: it makes the groups fetch a key before they need it, while its maker runs --- */

static void list_own_key(struct broker *b, definition_name_fn *visit, void *ctx)
{
    const struct cipher_key *key = cluster_keys_own(b);
    if (key) visit(ctx, slice_text(key->id));
}

static bool describe_key(struct broker *b, struct slice id, struct buf *out)
{
    bool exists = map_get(&feature_cluster_keys(b)->by_id, id);
    if (exists) buf_put_text(out, "{}");
    return exists;
}

static void stop_fetching_key(struct broker *b, struct slice id, struct slice before)
{
    (void)before;
    map_remove(&feature_cluster_keys(b)->missing, id);
}

static void wait_until_saved(struct broker *b, struct saver_waiter *waiter)
{
    saver_wait(&feature_cluster_keys(b)->saver, waiter);
}

static err_t apply_key(struct broker *b, struct slice id, struct slice before, struct slice spec)
{
    (void)before;
    (void)spec;
    fetch_if_missing(b, id);
    return NULL;
}

const struct definition_kind key_definitions = {
    .name = "key",
    .is_automatic = true,
    .apply = apply_key,
    .remove = stop_fetching_key,
    .wait_saved = wait_until_saved,
    .list = list_own_key,
    .describe = describe_key,
};

/* --- the feature --- */

static err_t open_keys(struct broker *b)
{
    static const struct table_format format = {TABLE_CLUSTER_KEYS, encode_file, decode_file};
    struct cluster_keys *keys = feature_cluster_keys(b);
    timer_init(&keys->fetch, ask_next_member, b);
    err_t e = replicated_open_table(b, &keys->saver, &format, &keys->by_id);
    keys->is_own_saved = replicated_is_on(b) && keys->by_id.count;
    return e;
}

static void stop_keys(struct broker *b)
{
    struct cluster_keys *keys = feature_cluster_keys(b);
    keys->is_stopped = true;
    rpc_peer_free(keys->peer);
    timer_stop(b->tasks, &keys->fetch);
}

static err_t close_keys(struct broker *b, bool offsets_saved)
{
    (void)offsets_saved;
    struct cluster_keys *keys = feature_cluster_keys(b);
    err_t e = saver_done(&keys->saver);
    map_done_with(&keys->by_id, free);
    map_done(&keys->missing);
    return e;
}

const struct feature cluster_keys_feature = {
    .state_bytes = sizeof(struct cluster_keys),
    .open = open_keys,
    .stop = stop_keys,
    .close = close_keys,
};
