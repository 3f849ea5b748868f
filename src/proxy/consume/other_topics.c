/* Ends a SimpleConsumer's waiting receive when another of its topics has a message.
 *
 * The SDKs receive from one topic at a time, in turn or at random. While such a receive waits, each
 * topic without an open receive has a *lookout*: a poll that waits at the brokers like any other,
 * but never pops. When a broker answers it, the client's receives end empty until it asks for that
 * topic. Thread: proxy loop.
 */
#include "auth/auth.h"
#include "base/backoff.h"
#include "base/memory_budget.h"
#include "proxy/consume/poll_state.h"

#include <stdlib.h>

enum {
    TOPICS_MAX = 256, /* A client with more has no lookouts. */
    /* A client has so long to ask for an announced message. Then another client is told. */
    FETCH_MS = 200,
    /* A client that picks its topics at random misses one so often once in 3,000 times. */
    MISSES_PER_TOPIC = 8,
    FIRST_PAUSE_MS = 50,
    LAST_PAUSE_MS = 20000,
    CALM_MS = 1000, /* An announcement after so long a wait is no busy loop. */
};

struct other_topic {
    struct other_topics *all;
    struct request *request; /* The lookout's; NULL if there is none. */
    struct poll *lookout;    /* NULL also while the request waits for the route. */
    int64_t fetch_by_ms;     /* Not 0: a broker has announced a message. */
    size_t misses;           /* Receives that were ended for it since the client last asked. */
    bool was_announced;      /* The client's last receive from it followed an announcement. */
    int failures;            /* Such receives in a row that found nothing. */
    int64_t paused_until_ms;
    bool is_open, is_subscribed; /* Valid within update(). */
};

struct other_topics {
    struct proxy *proxy;
    struct client *client;
    struct map by_name;
    struct timer update;
};

static int64_t mono_ms(const struct other_topics *all)
{
    return tasks_mono_ms(all->proxy->tasks);
}

static void update_soon(struct other_topics *all)
{
    timer_start(all->proxy->tasks, &all->update, 0);
}

/* --- lookouts --- */

static void stop_lookout(struct other_topic *topic)
{
    if (topic->lookout) poll_end_lookout(topic->lookout);
    if (topic->request) request_free(topic->request);
    topic->lookout = NULL;
    topic->request = NULL;
    topic->fetch_by_ms = 0;
}

struct lookout_plan {
    struct other_topic *topic;
    struct poll_question question;
};

static void cancel_lookout(struct request *request)
{
    stop_lookout(((struct lookout_plan *)request->state)->topic);
}

static void begin_lookout(struct request *request)
{
    struct lookout_plan *plan = request->state;
    update_soon(plan->topic->all);
    if (!request->wanted.route || request->proxy->ending) {
        plan->topic->paused_until_ms = mono_ms(plan->topic->all) + LAST_PAUSE_MS;
        stop_lookout(plan->topic);
        return;
    }
    plan->topic->lookout = poll_begin_lookout(request, &plan->question);
    memory_recount(MEMORY_REQUESTS, &request->counted_bytes,
                   sizeof *request + request->arena.total);
}

static void start_lookout(struct other_topic *topic, const struct class_filter *filter,
                          const struct poll *receive)
{
    struct request *request =
        request_new(topic->all->proxy, NULL, NULL, receive->request->client_id);
    struct arena *arena = &request->arena;
    struct lookout_plan *plan = request_take(request, sizeof *plan);
    plan->topic = topic;
    plan->question = (struct poll_question){
        .topic = arena_copy(arena, filter->topic),
        .group = arena_copy(arena, receive->q.group),
        .filter = {arena_copy(arena, filter->type), arena_copy(arena, filter->expression)},
        .wait_ms = poll_left_ms(receive),
        .fifo = receive->q.fifo,
    };
    request->principal = receive->request->principal;
    request->state = plan;
    request->gone = cancel_lookout;
    topic->request = request;
    request_want(request, WANT_ROUTE, plan->question.topic, (struct slice){0}, begin_lookout);
}

/* --- deciding --- */

static struct other_topic *find_topic(const struct poll *poll)
{
    const struct other_topics *all = poll->client ? poll->client->other_topics : NULL;
    return all ? map_get(&all->by_name, poll->q.topic) : NULL;
}

static bool has_other_topics(const struct client *client)
{
    if (client->type != V2_CLIENT_TYPE_SIMPLE_CONSUMER || !client->subscription) return false;
    return client->subscription->count > 1 && client->subscription->count <= TOPICS_MAX;
}

static void follow_subscription(struct other_topics *all)
{
    const struct subscription_set *set = all->client->subscription;
    for (size_t i = 0; has_other_topics(all->client) && i < set->count; i++) {
        struct other_topic *topic = map_get(&all->by_name, set->filters[i].topic);
        if (!topic) {
            topic = memory_table_add(must_zero(sizeof *topic));
            topic->all = all;
            map_put(&all->by_name, set->filters[i].topic, topic);
        }
        topic->is_subscribed = true;
    }
    struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&all->by_name, &at));) {
        struct other_topic *topic = entry->value;
        if (!topic->is_subscribed) {
            stop_lookout(topic);
            memory_table_free(map_remove(&all->by_name, entry->key));
            continue;
        }
        topic->is_subscribed = topic->is_open = false;
    }
}

/* Marks the topics that have a receive, and returns the waiting receive that ends last, or NULL. */
static struct poll *survey_receives(const struct other_topics *all)
{
    struct poll *last = NULL;
    LIST_EACH(&all->client->polls, node) {
        struct poll *receive = LIST_OWNER(node, struct poll, in_client);
        struct other_topic *topic = find_topic(receive);
        if (topic) topic->is_open = true;
        if (!receive->has_waited || receive->late) continue;
        if (!slice_eq(receive->q.group, slice_text(all->client->group))) continue;
        if (!last || receive->ends_ms > last->ends_ms) last = receive;
    }
    return last;
}

/* SDKs report a removed subscription only after minutes, so a client may never ask for a topic. */
static bool is_wanted(const struct other_topic *topic)
{
    return !topic->is_open && topic->misses < MISSES_PER_TOPIC * topic->all->by_name.count;
}

static bool may_start(const struct other_topics *all, struct slice topic,
                      const struct poll *receive)
{
    if (all->proxy->leaving || memory_level(MEMORY_REQUESTS, 0) >= MEMORY_TIGHT) return false;
    return access_may_see(all->proxy, &receive->request->principal, topic, ACTION_SUB,
                          receive->q.group);
}

/* Starts or stops the topic's lookout. Returns when that must be checked again. */
static int64_t update_lookout(struct other_topic *topic, struct slice name,
                              const struct poll *receive)
{
    const struct other_topics *all = topic->all;
    int64_t now_ms = mono_ms(all);
    if (topic->fetch_by_ms > now_ms && is_wanted(topic)) return topic->fetch_by_ms;
    bool is_needed = receive && is_wanted(topic);
    bool is_over = topic->fetch_by_ms || (topic->lookout && !poll_left_ms(topic->lookout));
    if (!is_needed || is_over) stop_lookout(topic);
    if (!is_needed || !poll_left_ms(receive)) return INT64_MAX;
    if (topic->request) return topic->lookout ? topic->lookout->ends_ms : receive->ends_ms;
    if (topic->paused_until_ms > now_ms) return topic->paused_until_ms;
    if (may_start(all, name, receive))
        start_lookout(topic, subscription_set_find(all->client->subscription, name), receive);
    return receive->ends_ms;
}

static void update(void *ctx)
{
    struct other_topics *all = ctx;
    follow_subscription(all);
    struct poll *receive = survey_receives(all);
    struct other_topic *announced = NULL;
    struct map_entry *entry;
    for (size_t at = 0; (entry = map_next(&all->by_name, &at));) {
        struct other_topic *topic = entry->value;
        if (topic->fetch_by_ms > mono_ms(all) && is_wanted(topic)) announced = topic;
    }
    if (announced && receive) {
        announced->misses++;
        poll_end_early(receive); /* Its end causes the next update. */
        return;
    }
    int64_t next_ms = INT64_MAX;
    for (size_t at = 0; (entry = map_next(&all->by_name, &at));) {
        int64_t due_ms = update_lookout(entry->value, entry->key, receive);
        if (due_ms < next_ms) next_ms = due_ms;
    }
    if (next_ms != INT64_MAX && !all->update.armed)
        timer_start(all->proxy->tasks, &all->update, next_ms - mono_ms(all));
}

/* --- events --- */

void other_topics_note_message(const struct poll *lookout)
{
    struct other_topic *topic = ((struct lookout_plan *)lookout->request->state)->topic;
    if (lookout->q.wait_ms - poll_left_ms(lookout) > CALM_MS) topic->failures = 0;
    if (!topic->fetch_by_ms) topic->fetch_by_ms = mono_ms(topic->all) + FETCH_MS;
    update_soon(topic->all);
}

void other_topics_note_begin(const struct poll *receive)
{
    struct other_topic *topic = find_topic(receive);
    if (!topic) return;
    topic->was_announced = topic->misses > 0;
    topic->misses = 0;
    update_soon(topic->all);
}

/* Another consumer was faster, or the broker announces what no pop gets, as under a quota. Two
 * such topics would end each other's receives without a pause. */
static void note_failure(struct other_topic *topic)
{
    int64_t now_ms = mono_ms(topic->all);
    topic->paused_until_ms =
        now_ms + backoff_after_ms(topic->failures++, FIRST_PAUSE_MS, LAST_PAUSE_MS);
    topic->was_announced = false;
}

void other_topics_note_wait(const struct poll *receive)
{
    struct client *client = receive->client;
    if (!client || !has_other_topics(client)) return;
    if (!client->other_topics) {
        struct other_topics *all = memory_table_add(must_zero(sizeof *all));
        *all = (struct other_topics){receive->request->proxy, client, MAP_EMPTY};
        timer_init(&all->update, update, all);
        client->other_topics = all;
    }
    struct other_topic *topic = find_topic(receive);
    if (topic && topic->was_announced) note_failure(topic);
    update_soon(client->other_topics);
}

void other_topics_note_end(const struct poll *receive)
{
    struct other_topic *topic = find_topic(receive);
    if (!topic) return;
    if (receive->delivery.count) {
        topic->failures = 0;
        topic->paused_until_ms = 0;
    }
    update_soon(topic->all);
}

static void topic_free(void *topic)
{
    stop_lookout(topic);
    memory_table_free(topic);
}

void other_topics_free(struct client *client)
{
    struct other_topics *all = client->other_topics;
    if (!all) return;
    client->other_topics = NULL;
    map_done_with(&all->by_name, topic_free);
    timer_stop(all->proxy->tasks, &all->update);
    memory_table_free(all);
}
