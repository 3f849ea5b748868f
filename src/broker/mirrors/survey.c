/* Reads a source broker's tables in rounds, one request at a time.
 *
 * The order of the steps matters. A group's consumers are asked for before its offsets, so that the
 * offsets of a group without consumers are final. Pending messages are counted before the topics
 * are listed, so that a retry topic which one of them creates is not missed.
 */
#include "broker/mirrors/survey.h"

#include "broker/definitions/definitions.h"
#include "codec/stored/copy_place.h"
#include "meta/names.h"
#include "meta/request_modes.h"
#include "rpc/reply_parts.h"

#include <stdlib.h>

enum {
    ROUND_PAUSE_MS = 1000,
    RETRY_MS = 300,
    BYTES_PER_PAUSE_MS = 200, /* Large tables are read less often. */
    FRESH_MS = 10000,
    PAGE_BYTES_MAX = 1 << 30, /* A Skylark source sends its whole table at once. */
    GROUPS_PER_ROUND = 64,
};

static void on_reply(void *ctx, err_t e, const struct rpc_reply *reply);

bool survey_request(struct survey *survey, int32_t code, const struct header_kind *kind,
                    const void *header)
{
    survey->asked_ms = mirror_now_ms(survey->source->mirror);
    survey->requests++;
    rpc_peer_request(survey->source->peer,
                     &(struct rpc_request){.code = code,
                                           .kind = kind,
                                           .header = header,
                                           .extra_flags = FRAME_FLAG_ACCEPTS_PARTS,
                                           .timeout_ms = SOURCE_TIMEOUT_MS,
                                           .done = on_reply,
                                           .ctx = survey});
    return true;
}

/* --- who the source is --- */

static void identify(struct source *source, struct slice store_id)
{
    *slice_move((uint8_t *)source->store_id, store_id) = 0;
    trouble_clear(&source->trouble);
    timer_start(source->mirror->broker->tasks, &source->pump, 0);
}

static bool ask_id(struct survey *survey)
{
    return !survey->source->store_id[0] && survey_request(survey, REQUEST_GET_STORE_ID, NULL, NULL);
}

static err_t take_id(struct survey *survey, err_t e, const struct frame *reply, struct arena *arena)
{
    (void)arena;
    struct source *source = survey->source;
    const struct mirrors *mirrors = source->mirror->owner;
    if (e && err_code(e) != ERR_NOT_SUPPORTED) return e;
    survey->level_count = 0;
    bool has_id = !e;
    err_free(e);
    struct slice id = has_id ? reply->body : SLICE(STORE_ID_NONE);
    if (has_id && !store_id_is_valid(id)) return err_new(ERR_BODY, "the store id is malformed");
    source->is_ours = home_has_id(mirrors, id);
    if (has_id && !source->is_ours && home_lacks_id(mirrors, slice_text(source->name))) {
        return err_new(ERR_NOT_AVAILABLE, "it may belong to this cluster, whose name server or "
                                          "brokers have not answered yet");
    }
    if (!source->is_ours) identify(source, id);
    return NULL;
}

/* --- groups --- */

static bool ask_consumers(struct survey *survey)
{
    const struct map *groups = &survey->source->groups;
    if (survey->requests >= groups->count) return false;
    const struct map_entry *entry = map_next(groups, &survey->group_at);
    if (!entry) {
        survey->group_at = 0;
        entry = map_next(groups, &survey->group_at);
    }
    survey->asked_group = entry->value;
    survey->repeats = survey->requests + 1 < GROUPS_PER_ROUND;
    return survey_request(survey, REQUEST_GET_CONSUMER_CONNECTION_LIST, &consumer_connections_kind,
                          &(struct consumer_connections_header){.consumer_group = entry->key});
}

static err_t take_consumers(struct survey *survey, err_t e, const struct frame *reply,
                            struct arena *arena)
{
    if (survey->asked_group->consumers) survey->asked_group->online_ms = survey->asked_ms;
    if (reply->code == RESPONSE_CONSUMER_NOT_ONLINE) {
        survey->asked_group->consumers = 0;
        err_free(e);
        return NULL;
    }
    survey->asked_group->consumers = e ? UNKNOWN : 1;
    return e ? e : survey_note_consumers(survey, reply->body, arena);
}

static bool ask_offsets(struct survey *survey)
{
    bool is_skylark = store_id_is_valid(slice_text(survey->source->store_id));
    return survey_request(
        survey, is_skylark ? REQUEST_GET_CONSUMED_OFFSETS : REQUEST_GET_ALL_CONSUMER_OFFSET, NULL,
        NULL);
}

static err_t take_offsets(struct survey *survey, err_t e, const struct frame *reply,
                          struct arena *arena)
{
    (void)arena;
    struct source *source = survey->source;
    struct consumed_table table;
    const struct map_entry *entry;
    if (!e) e = consumed_table_decode(reply->body, &table);
    if (e) return e;
    consumed_table_done(&source->consumed);
    source->consumed = table;
    source->consumed_ms = survey->asked_ms;
    for (size_t at = 0; (entry = map_next(&table.rows, &at));) {
        const struct consumed_topic *row = entry->value;
        if (source_has_topic(source, row->topic)) source_add_group(source, row->group);
    }
    if (source->is_other) consumed_table_done(&source->consumed);
    if (source->mirror->groups.count <= MIRROR_GROUPS_MAX) return NULL;
    return err_new(ERR_INVALID,
                   "a mirror has at most %d groups; choose fewer with 'skylark admin mirror update "
                   "%s --groups GROUPS'",
                   MIRROR_GROUPS_MAX, source->mirror->name);
}

static bool ask_page(struct survey *survey, int32_t code)
{
    struct table_reader *table = &survey->table;
    if (!survey->requests) table_reader_start(table, code, PAGE_BYTES_MAX);
    table_reader_drop_entries(table);
    return survey_request(survey, code, table->kind, &table->header);
}

static err_t take_page(struct survey *survey, const struct frame *reply)
{
    err_t e = table_reader_take(&survey->table, reply);
    survey->repeats = !e && !survey->table.is_complete;
    return e;
}

static bool ask_groups(struct survey *survey)
{
    return ask_page(survey, REQUEST_GET_ALL_SUBSCRIPTIONGROUP_CONFIG);
}

static err_t take_groups(struct survey *survey, err_t e, const struct frame *reply,
                         struct arena *arena)
{
    struct source *source = survey->source;
    struct mirror *mirror = source->mirror;
    (void)arena;
    if (!e) e = take_page(survey, reply);
    if (e) return e;
    struct group_table page = survey->table.groups;
    for (size_t i = 0; i < page.groups.count; i++) {
        const struct group_config *config = &page.groups.items[i];
        if (!config->name.n) continue;
        bool is_wanted = mirror->spec.has_groups || map_get(&mirror->groups, config->name);
        if (!is_wanted || !source_add_group(source, config->name)) continue;
        err_t refusal = local_group_ensure(mirror->broker, config);
        if (e) {
            err_free(refusal);
        } else {
            e = refusal;
        }
    }
    return e;
}

static bool ask_modes(struct survey *survey)
{
    return survey->source->groups.count &&
           survey_request(survey, REQUEST_GET_ALL_MESSAGE_REQUEST_MODE, NULL, NULL);
}

/* A group that pops at the source must pop here too, or it would never read its retries. */
static err_t take_modes(struct survey *survey, err_t e, const struct frame *reply,
                        struct arena *arena)
{
    const struct source *source = survey->source;
    struct request_modes *modes = feature_request_modes(source->mirror->broker);
    struct request_mode_table table;
    if (!e) e = bean_decode(&request_mode_table_bean, reply->body, arena, "the modes", &table);
    if (e) return drop_if(ERR_NOT_SUPPORTED, e);
    for (size_t i = 0; i < table.topics.count; i++) {
        const struct topic_modes *topic = &table.topics.items[i];
        if (!source_has_topic(source, topic->topic)) continue;
        for (size_t k = 0; k < topic->groups.count; k++) {
            struct request_mode mode = topic->groups.items[k];
            mode.topic = topic->topic;
            if (!mode.group.n || mode.mode < 0 || !map_get(&source->groups, mode.group)) continue;
            if (request_modes_find(modes, mode.topic, mode.group)) continue;
            request_modes_set(modes, &mode);
            if (group_name_is_local(mode.group)) continue;
            definitions_publish(source->mirror->broker, &group_definitions, mode.group);
        }
    }
    return NULL;
}

/* --- topics --- */

static bool ask_topics(struct survey *survey)
{
    return ask_page(survey, REQUEST_GET_ALL_TOPIC_CONFIG);
}

static err_t take_topics(struct survey *survey, err_t e, const struct frame *reply,
                         struct arena *arena)
{
    (void)arena;
    if (!e) e = take_page(survey, reply);
    if (e) return e;
    source_take_topics(survey->source, &survey->table.topics, survey->round);
    if (survey->repeats) return NULL;
    source_unlist_topics(survey->source, survey->round);
    return NULL;
}

/* --- rounds --- */

static const struct survey_step first_steps[] = {
    {"identify it", ask_id, take_id},
    {"list a topic's groups", survey_ask_readers, survey_take_readers},
    {"list a group's consumers", ask_consumers, take_consumers},
    {"read the consumer offsets", ask_offsets, take_offsets},
    {"read the groups", ask_groups, take_groups},
    {"read the request modes", ask_modes, take_modes},
};
static const struct survey_step last_step = {"read the topics", ask_topics, take_topics};
enum {
    IDENTIFYING_STEPS = 1,
    FIRST_STEPS = sizeof first_steps / sizeof *first_steps,
    STEPS = FIRST_STEPS + PENDING_STEPS + 1,
};

static const struct survey_step *step_of(const struct survey *survey)
{
    if (survey->step < FIRST_STEPS) return &first_steps[survey->step];
    return survey->step + 1 < STEPS ? &pending_steps[survey->step - FIRST_STEPS] : &last_step;
}

static void schedule(struct survey *survey, int64_t delay_ms)
{
    timer_start(survey->source->mirror->broker->tasks, &survey->timer, delay_ms);
}

static void enter_step(struct survey *survey, size_t step)
{
    survey->step = step;
    survey->requests = survey->entries = 0;
    table_reader_done(&survey->table);
}

static void begin_round(struct survey *survey)
{
    struct tasks *tasks = survey->source->mirror->broker->tasks;
    survey->is_pausing = false;
    survey->round++;
    survey->began_ms = tasks_mono_ms(tasks);
    survey->began_wall_ms = tasks_wall_ms(tasks);
    survey->bytes = 0;
    survey->source->translated_queues = 0;
    survey->pending = (struct source_pending){UNKNOWN, UNKNOWN, UNKNOWN};
    enter_step(survey, 0);
}

/* A retry that has just reached a polled queue does not show as lag yet. It blocks the cut-over
 * for one more round. */
static void publish_pending(struct survey *survey)
{
    struct source_pending *shown = &survey->source->pending;
    *shown = survey->pending;
    if (survey->source->refuses_retry_pulls) {
        if (!shown->delayed) shown->delayed = survey->earlier_pending.delayed;
        if (!shown->popped) shown->popped = survey->earlier_pending.popped;
    }
    survey->earlier_pending = survey->pending;
}

static void end_round(struct survey *survey)
{
    struct source *source = survey->source;
    int64_t pause_ms = ROUND_PAUSE_MS + (int64_t)survey->bytes / BYTES_PER_PAUSE_MS;
    bool is_connected = source->store_id[0];
    if (is_connected) {
        publish_pending(survey);
        source->measured_wall_ms = survey->began_wall_ms;
    }
    source->fresh_until_ms =
        is_connected && !survey->error ? mirror_now_ms(source->mirror) + pause_ms + FRESH_MS : 0;
    if (is_connected || source->is_ours || survey->error) {
        mirror_report(source->mirror, &source->trouble, survey->error);
    }
    survey->error = NULL;
    survey->is_pausing = true;
    schedule(survey, is_connected || source->is_ours ? pause_ms : RETRY_MS);
}

static void on_fetched(struct store_fetch *fetch);

static void translate(struct survey *survey, bool gives_up)
{
    struct source *source = survey->source;
    struct store *store = source->mirror->broker->store;
    switch (translate_some(source, &survey->entries, gives_up)) {
    case TRANSLATE_DONE: end_round(survey); break;
    case TRANSLATE_MORE: schedule(survey, 0); break;
    case TRANSLATE_COLD:
        source->fetch = (struct store_fetch){.done = on_fetched};
        store_fetch(store, &source->fetch);
        break;
    }
}

static void on_fetched(struct store_fetch *fetch)
{
    struct source *source = LIST_OWNER(fetch, struct source, fetch);
    if (!source->mirror->broker->stopping) translate(source->survey, fetch->error != NULL);
}

static void proceed(void *ctx)
{
    struct survey *survey = ctx;
    struct source *source = survey->source;
    if (survey->is_pausing) begin_round(survey);
    for (; survey->step < STEPS; enter_step(survey, survey->step + 1)) {
        if (survey->step >= IDENTIFYING_STEPS && !source->store_id[0]) break;
        bool is_for_copying =
            survey->step >= IDENTIFYING_STEPS && step_of(survey)->ask != ask_offsets;
        if (source->is_other && is_for_copying) continue;
        survey->repeats = false;
        if (step_of(survey)->ask(survey)) return;
    }
    bool has_offsets = survey->step == STEPS && source->consumed_ms >= survey->began_ms;
    if (has_offsets) {
        translate(survey, false);
    } else {
        end_round(survey);
    }
}

static void on_reply(void *ctx, err_t e, const struct rpc_reply *reply)
{
    struct survey *survey = ctx;
    struct source *source = survey->source;
    const struct survey_step *step = step_of(survey);
    if (!source->peer) {
        err_drop(e, "the source is being freed");
        return;
    }
    if (e) {
        source_lose(source, e);
        end_round(survey);
        return;
    }
    struct arena arena = ARENA_EMPTY;
    arena.limit += reply->frame->body.n * REPLY_DECODED_FACTOR;
    survey->bytes += reply->frame->body.n;
    e = step->take(survey, source_reply_error(NULL, reply), reply->frame, &arena);
    arena_done(&arena);
    if (e && !survey->error) {
        survey->error = err_in(e, "source broker %s: cannot %s", source->name, step->what);
    } else {
        err_drop(e, "the round reports its first error");
    }
    if (!survey->repeats) enter_step(survey, survey->step + 1);
    proceed(survey);
}

struct survey *survey_new(struct source *source)
{
    struct survey *survey = must_zero(sizeof *survey);
    survey->source = source;
    survey->is_pausing = true;
    buf_printf(&survey->revive_topic, REVIVE_TOPIC_PREFIX "%s", source->cluster);
    timer_init(&survey->timer, proceed, survey);
    schedule(survey, 0);
    return survey;
}

void survey_free(struct survey *survey)
{
    if (!survey) return;
    timer_stop(survey->source->mirror->broker->tasks, &survey->timer);
    err_free(survey->error);
    table_reader_done(&survey->table);
    buf_done(&survey->revive_topic);
    free(survey);
}

void survey_hurry(struct survey *survey)
{
    if (survey->is_pausing) schedule(survey, RETRY_MS);
}
