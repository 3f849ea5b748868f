#include "base/units.h"
#include "broker/advertised.h"
#include "broker/classes/classes.h"
#include "broker/feature_table.h"
#include "broker/handlers.h"
#include "broker/group_settings.h"
#include "broker/manage/configuration.h"
#include "broker/manage/kinds/kinds.h"
#include "broker/manage/list_request.h"
#include "broker/mqtt/producers.h"
#include "broker/registration.h"
#include "broker/replica.h"
#include "broker/replicated/state_log.h"
#include "codec/body/body_definitions.h"
#include "meta/delay_offsets.h"
#include "rpc/reply.h"

#include "base/log.h"
#include "base/config/properties_file.h"

#include <stdlib.h>

/* A change can itself open the write gate, as a lower minInSyncReplicas does a moment later. */
enum { REPLICATION_TRIES = 10 };

/* An applied change whose reply waits for the two files, and then for the replicas. */
struct config_change {
    struct saver_waiter waiter;
    struct broker *broker;
    struct call *call;
    bool is_shared;
    int tries;
    struct buf warning;
};

static void reconfigure_store(struct broker *b)
{
    struct store_options options = broker_store_options(&b->options);
    store_reconfigure(b->store, &options);
}

/* Parts that keep a copy of a key they need all the time. */
static void take_over(struct broker *b)
{
    const struct config_broker *cfg = &b->cfg->broker;
    topics_set_auto_create(b->topics, cfg->auto_create_topic);
    groups_set_auto_create(b->groups, cfg->auto_create_group);
    offsets_set_flush_interval(b->offsets, cfg->flush_offsets_ms);
    topics_set_checks(b->topics, cfg->validate_system_topic, cfg->allow_mixed_message_type);
    groups_set_create_system(b->groups, cfg->create_system_group);
    offsets_set_version_step(b->offsets, cfg->offset_version_step);
    if (feature_delay_offsets(b)) delay_offsets_set_version_step(feature_delay_offsets(b), cfg->delay_version_step);
    reconfigure_store(b);
}

/* The next start would refuse a limit that is too small for the broker's own records. */
static err_t check_message_size(const struct broker *b, struct slice value)
{
    int64_t bytes, least = b->options.role ? STATE_RECORD_MIN_BYTES : 0;
    if (mqtt_producers_are_served(b)) least = MQTT_JOURNAL_RECORD_MIN_BYTES;
    if (!least || !size_parse(value, &bytes) || bytes >= least) return NULL;
    return err_new(ERR_CONFIG, "%s needs a maxMessageSize of at least %d",
                   mqtt_producers_are_served(b) ? "MQTT" : "a failover group", (int)least);
}

static err_t check_value(const struct broker *b, struct slice key, struct slice value)
{
    if (slice_eq(key, SLICE("maxMessageSize"))) return check_message_size(b, value);
    /* The other replicas, and this one in its next role, keep the addresses from its start. */
    if (b->options.role && advertiser_would_change(b, key, value))
        return err_new(ERR_CONFIG, "%.*s of a replica in a failover group cannot be changed at run "
                       "time: edit the configuration file and restart", SLICE_ARG(key));
    return advertiser_check_value(key, value);
}

bool configuration_accepts(const struct broker *b, struct slice key, struct slice value)
{
    err_t e = check_value(b, key, value);
    if (!e) return true;
    group_settings_report_refusal(key, e);
    return false;
}

err_t configuration_check(const struct broker *b, struct slice text)
{
    struct arena arena = ARENA_EMPTY;
    struct properties p;
    struct slice key, value;
    err_t e = NULL;
    properties_file_begin(&p, text);
    while (!e && properties_file_next(&p, &arena, &key, &value))
        e = check_value(b, key, value);
    arena_done(&arena);
    return e ? e : config_check_update(b->cfg, text, CONFIG_BROKER);
}

/* Whether the text sets a key that the name servers must hear of at once. */
static bool changes_registration(struct slice text)
{
    static const char *const keys[] = {"brokerPermission", "namesrvAddr", "brokerIP1",
                                       "brokerIP2",        "listenPort",  "haListenPort",
                                       "fetchNameSrvAddrByDnsLookup"};
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
        if (properties_file_has(text, slice_text(keys[i]))) return true;
    return false;
}

static void apply_effects(struct broker *b, struct slice text)
{
    take_over(b);
    /* The level is the process's, and another shard may have set it. */
    if (properties_file_has(text, SLICE("logLevel"))) log_set_level_named(b->cfg->skylark.log_level);
    if (properties_file_has(text, SLICE("subscriptionConsistency"))) classes_apply_modes(b);
    bool permission = properties_file_has(text, SLICE("brokerPermission"));
    if (permission) topics_touch(b->topics);   /* name servers look at topics of a new version only */
    if (properties_file_has(text, SLICE("brokerIP1"))) advertiser_follow_host(feature_advertiser(b));
    advertiser_follow_port(feature_advertiser(b));
    if (changes_registration(text)) registration_configured(feature_registration(b));
}

static void replicate_settings(struct broker *b)
{
    struct buf text = BUF_EMPTY;
    if (!replicated_is_on(b)) return;
    group_settings_encode(b->settings, &text);
    replicated_set(b, TABLE_SETTINGS, &text);
}

void configuration_adopt(struct broker *b, struct slice text)
{
    struct buf keys = BUF_EMPTY;
    if (group_settings_adopt(b->settings, text, &keys)) {
        broker_configured(b, buf_slice(&keys));
        replicate_settings(b);
    }
    buf_done(&keys);
}

static void end_change(struct config_change *change, err_t e)
{
    if (e || !change->warning.n) reply_outcome(change->call, e);
    else call_reply(change->call, RESPONSE_SUCCESS, NULL, NULL, NULL, buf_slice(&change->warning));
    buf_done(&change->warning);
    free(change);
}

static void on_replicated(struct saver_waiter *waiter, err_t e)
{
    struct config_change *change = LIST_OWNER(waiter, struct config_change, waiter);
    if (!e || ++change->tries == REPLICATION_TRIES) {
        end_change(change, err_in(e, "only the leader has the setting so far"));
        return;
    }
    err_free(e);
    replicated_wait(change->broker, waiter);
}

static void on_shared_saved(struct saver_waiter *waiter, err_t e)
{
    struct config_change *change = LIST_OWNER(waiter, struct config_change, waiter);
    waiter->done = on_replicated;
    if (e) end_change(change, e);
    else replicated_wait(change->broker, waiter);
}

static void on_file_saved(struct saver_waiter *waiter, err_t e)
{
    struct config_change *change = LIST_OWNER(waiter, struct config_change, waiter);
    waiter->done = on_shared_saved;
    if (e || !change->is_shared) end_change(change, e);
    else group_settings_when_saved(change->broker->settings, waiter);
}

static void save_file(struct saver *file, struct saver_waiter *waiter)
{
    if (!file->path) {
        waiter->done(waiter, NULL);
        return;
    }
    saver_mark(file);
    saver_wait(file, waiter);
}

/* At a start, only the shared settings of a failover group win over the command line. */
static void warn_of_arguments(const struct broker *b, struct slice text, struct buf *out)
{
    struct arena arena = ARENA_EMPTY;
    struct properties p;
    struct slice key, value;
    properties_file_begin(&p, text);
    while (!out->n && properties_file_next(&p, &arena, &key, &value)) {
        const char *argument = key.n ? map_get(&b->cfg->arguments, key) : NULL;
        if (!argument || slice_eq(slice_text(argument), value)) continue;
        if (b->options.role && group_settings_shares(&b->options, key)) continue;
        buf_printf(out, "the command line of broker %s also sets %.*s, and wins at the next start; "
                   "change it there too", b->cfg->broker.name, SLICE_ARG(key));
    }
    arena_done(&arena);
}

static void update_locally(struct broker *b, struct call *call, struct slice text)
{
    err_t e = config_update(b->options.config, text, CONFIG_BROKER);
    if (e) {
        call_fail(call, e);
        return;
    }
    broker_configured(b, text);
    struct config_change *change = must_alloc(sizeof *change);
    *change = (struct config_change){.waiter.done = on_file_saved, .broker = b, .call = call};
    change->is_shared = group_settings_note(b->settings, text);
    warn_of_arguments(b, text, &change->warning);
    if (change->is_shared) replicate_settings(b);
    save_file(feature_configuration(b), &change->waiter);
}

static bool has_key(const struct broker_options *o, struct slice text, bool is_shared)
{
    struct arena arena = ARENA_EMPTY;
    struct properties p;
    struct slice key, value;
    bool found = false;
    properties_file_begin(&p, text);
    while (!found && properties_file_next(&p, &arena, &key, &value))
        found = group_settings_shares(o, key) == is_shared;
    arena_done(&arena);
    return found;
}

bool broker_config_has_own_key(const struct broker_options *o, struct slice text)
{
    return has_key(o, text, false);
}

/* --- a request whose keys the cluster shares --- */

static err_t decode_settings(struct list_request *r)
{
    r->count = 1;
    return NULL;
}

static struct slice name_settings(const struct list_request *r, size_t index)
{
    (void)r;
    (void)index;
    return SETTINGS_NAME;
}

static err_t edit_settings(const struct list_request *r, struct spec_edit *edit, struct arena *arena)
{
    return settings_edit_update(r->broker, r->frame, edit, arena);
}

static void update_own_keys(struct list_request *r)
{
    struct buf own = BUF_EMPTY;
    struct properties p;
    struct slice key, value;
    properties_file_begin(&p, r->frame->body);
    while (properties_file_next(&p, &r->arena, &key, &value)) {
        bool is_own = !group_settings_shares(&r->broker->options, key);
        if (is_own && config_is_changeable(key, CONFIG_BROKER)) properties_file_put(&own, key, value);
    }
    if (own.n) update_locally(r->broker, r->call, buf_slice(&own));
    else call_reply_ok(r->call);
    buf_done(&own);
}

void handle_update_config(struct broker *b, struct call *call)
{
    static const struct list_request_kind kind = {
        &settings_definitions, decode_settings, name_settings, edit_settings, .reply = update_own_keys};
    bool unsets = frame_get(call->frame, UNSET_FIELD).n;
    bool is_shared = unsets || frame_get(call->frame, PROMOTE_FIELD).n || has_key(&b->options, call->body, true);
    err_t e = configuration_check(b, call->body);
    if (!e && unsets && !definitions_are_managed(b))
        e = err_new(ERR_CONFIG, "this broker does not take its settings from a cluster, so none can "
                    "be unset; set the former value instead");
    if (e) call_fail(call, e);
    else if (is_shared && definitions_are_managed(b)) list_request_run(b, call, &kind);
    else update_locally(b, call, call->body);
}

/* --- a follower --- */

static err_t check_for_follower(const struct broker_options *o, struct slice text)
{
    static const char *const addresses[] = {"brokerIP1", "brokerIP2", "listenPort", "haListenPort"};
    for (size_t i = 0; i < sizeof addresses / sizeof *addresses; i++) {
        if (!properties_file_has(text, slice_text(addresses[i]))) continue;
        return err_new(ERR_CONFIG, "%s of a follower cannot be changed at run time: edit the "
                       "configuration file and restart", addresses[i]);
    }
    if (!has_key(o, text, true)) return NULL;
    return err_new(ERR_CONFIG, "some of these keys belong to this follower and some to its whole "
                   "group: set them in separate requests");
}

void configuration_update_follower(const struct broker_options *o, struct saver *file,
                                   struct call *call)
{
    err_t e = check_for_follower(o, call->body);
    if (!e) e = config_update(o->config, call->body, CONFIG_BROKER);
    if (e) {
        call_fail(call, e);
        return;
    }
    if (properties_file_has(call->body, SLICE("logLevel"))) log_set_level_named(o->config->skylark.log_level);
    save_file(file, reply_when_saved(call));
}

void broker_reply_config(const struct config *cfg, struct call *call)
{
    struct buf body = BUF_EMPTY, version = BUF_EMPTY;
    struct data_version v = {.state_version = 0};
    config_write(cfg, CONFIG_BROKER, &body);
    data_version_encode(&v, &version);
    struct broker_config_reply_header reply = {.version = buf_slice(&version)};
    call_reply(call, RESPONSE_SUCCESS, NULL, &broker_config_reply_kind, &reply, buf_slice(&body));
    buf_done(&version);
    buf_done(&body);
}

void handle_get_config(struct broker *b, struct call *call) { broker_reply_config(b->cfg, call); }

static err_t open_settings(struct broker *b)
{
    b->settings = group_settings_open(&b->options);
    if (replicated_is_on(b)) group_settings_adopt(b->settings, replicated_get(b, TABLE_SETTINGS), NULL);
    replicate_settings(b);
    return NULL;
}

/* Without a path in the saver, changes by request last until the end of the process. */
static err_t start_saver(struct broker *b)
{
    take_over(b);   /* The store and the tables were opened before the group's settings. */
    saver_init_config(feature_configuration(b), b->options.fs, b->tasks, b->options.config,
                      CONFIG_BROKER);
    return NULL;
}

static err_t close_saver(struct broker *b, bool offsets_saved)
{
    (void)offsets_saved;
    err_t e = saver_done(feature_configuration(b));
    return keep_first_error(e, group_settings_close(b->settings));
}

const struct feature configuration_feature = {
    .state_bytes = sizeof(struct saver),
    .open = open_settings,
    .start = start_saver,
    .close = close_saver,
    .configured = apply_effects,
};
