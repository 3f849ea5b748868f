/* placement.c: decides whether a publish to a topic of this broker is stored here.
 *
 * All publishes to an ordered topic go to one group, which changes only with the layout, so that
 * consumers wait at its cut (SB14). That is the session broker if the layout lists it, and else the
 * first group. A move changes no layout, so after one it is always the first group.
 *
 * A publish also goes through the outbox while this broker is fenced, has no write queue of the
 * topic in a managed cluster, or waits for the cuts of a new layout.
 */
#include "broker/definitions/definitions.h"
#include "broker/resize/drain_state/drain_state.h"
#include "broker/resize/layout/layout.h"
#include "broker/mqtt/cluster/state.h"

/* A publish waits for a topic's messages in the outbox if these are so new; else it joins them. */
enum { OUTBOX_WAIT_MAX_MS = 200 };

static const struct layout_group *find_home(const struct mqtt_cluster *cluster,
                                            const struct topic_layout *layout)
{
    struct slice own = slice_text(cluster->broker->cfg->broker.name);
    const struct layout_group *first = NULL;
    for (size_t i = 0; i < layout->groups.count; i++) {
        const struct layout_group *group = &layout->groups.items[i];
        if (group->queues <= 0) continue;
        if (cluster->designation.is_moved || slice_eq(group->name, own)) return group;
        if (!first) first = group;
    }
    return first;
}

bool placement_find_home(const struct mqtt_cluster *cluster, struct slice topic,
                         struct layout_group *out, int64_t *out_version)
{
    const struct topic_layout *layout = layout_find(cluster->broker, topic);
    const struct layout_group *home = layout ? find_home(cluster, layout) : NULL;
    if (!home) return false;
    *out = *home;
    *out_version = layout->version;
    return true;
}

/* A publish that is stored here must not overtake earlier ones in the outbox. */
static enum mqtt_remote follow_outbox(const struct mqtt_cluster *cluster, struct slice topic)
{
    const struct outbox *outbox = &cluster->outbox;
    if (outbox->position < outbox->untracked_end) return MQTT_REMOTE_YES;
    const struct destination *destination = map_get(&outbox->destinations, topic);
    if (usually(!destination)) return MQTT_REMOTE_NO;
    bool is_sorted = outbox->position >= destination->appended_end;
    if (is_sorted && outbox_first_waiting(destination) < 0) return MQTT_REMOTE_NO;
    if (destination->scan_from >= 0 || outbox->task.error) return MQTT_REMOTE_YES;
    int64_t oldest_ms = destination_count(destination) ? destination_entry(destination, 0)->store_ms
                                                       : destination->appended_ms;
    int64_t age_ms = tasks_wall_ms(cluster->broker->tasks) - oldest_ms;
    return age_ms >= 0 && age_ms < OUTBOX_WAIT_MAX_MS ? MQTT_REMOTE_LATER : MQTT_REMOTE_YES;
}

static bool is_fenced(const struct broker *b, struct slice topic)
{
    err_t e = drain_check_send(b, topic);
    if (usually(!e)) return false;
    err_drop(e, "the outbox takes the publish to another group");
    return true;
}

enum mqtt_remote placement_of_publish(struct broker *b, const struct topic *topic)
{
    const struct mqtt_cluster *cluster = feature_mqtt_cluster(b);
    struct slice name = topic->config.name;
    struct layout_group home;
    int64_t version;
    if (rarely(is_fenced(b, name))) return MQTT_REMOTE_YES;
    if (usually(!placement_find_home(cluster, name, &home, &version))) {
        /* A resize has taken the topic's queues to other groups. */
        bool has_left = topic->config.write_queues <= 0 && definitions_are_managed(b);
        return has_left ? MQTT_REMOTE_YES : MQTT_REMOTE_NO;
    }
    if (!slice_eq(home.name, slice_text(b->cfg->broker.name)) || !layout_is_accepting(b, name))
        return MQTT_REMOTE_YES;
    return follow_outbox(cluster, name);
}

void placement_note_outbox(struct broker *b, struct slice topic, int64_t queue_offset)
{
    struct mqtt_cluster *cluster = feature_mqtt_cluster(b);
    struct destination *destination = outbox_add_destination(cluster, topic);
    if (!destination) {
        cluster->outbox.untracked_end = queue_offset + 1;
        return;
    }
    destination->appended_end = queue_offset + 1;
    destination->appended_ms = tasks_wall_ms(b->tasks);
}
