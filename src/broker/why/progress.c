#include "broker/why/progress.h"

#include "base/clamped.h"
#include "codec/stored/record.h"

enum { SECOND_MS = 1000 };

bool progress_read_message(struct broker *broker, const struct group_queue *queue, int64_t offset,
                           struct pinned *out_record, struct message *out)
{
    struct store_entry entry;
    if (offset < 0 || store_is_cold(broker->store)) return false;
    /* An explanation must come at once, above all while the tier fails. */
    int64_t first = store_local_min_offset(broker->store, queue->topic, queue->queue_id);
    if (offset < first || store_is_cold(broker->store)) return false;
    if (!store_entries(broker->store, queue->topic, queue->queue_id, offset, 1, &entry)) {
        return false;
    }
    err_t error = store_record_at(broker->store, entry.log_offset, out_record);
    bool found = !error && record_read(out_record->bytes, out) == RECORD_WHOLE;
    err_drop(error, "the explanation does without the message");
    return found;
}

const char *progress_lock_holder(const struct broker *broker, const struct group_queue *queue,
                                 int64_t *out_silent_ms)
{
    struct message_queue name = {
        .topic = queue->topic,
        .broker = slice_text(broker->cfg->broker.name),
        .queue_id = queue->queue_id,
    };
    return locks_holder(&broker->locks, queue->group, &name, out_silent_ms);
}

size_t progress_count_proxied(const struct broker *broker, struct slice group)
{
    size_t count = 0;
    for (size_t at = 0; guests_next(&broker->guests, group, &at);) {
        count++;
    }
    return count;
}

const char *progress_name_consumer(struct broker *broker, struct slice group, uint64_t conn_id,
                                   struct answer_text *answer)
{
    const struct client *client = members_client_of(&broker->members, conn_id);
    if (client && client->id) return answer_format(answer, "%s", client->id);
    size_t at = 0;
    const struct guest *guest = conn_id ? guests_next(&broker->guests, group, &at) : NULL;
    if (!guest) return "a consumer that has disconnected or sends no heartbeats (as over HTTP)";
    size_t count = progress_count_proxied(broker, group);
    if (count > 1) return answer_format(answer, "one of the %zu gRPC consumers", count);
    return answer_format(answer, "a gRPC consumer (now connected: %.*s)",
                         SLICE_ARG(guest->row.client_id));
}

static const char *name_holder(struct broker *broker, struct slice group,
                               const struct popped_state *message, struct answer_text *answer)
{
    if (!message->conn_id) return "a consumer";
    return progress_name_consumer(broker, group, message->conn_id, answer);
}

void progress_add_popped_facts(struct broker *broker, struct slice group,
                               const struct popped_state *message, struct answer_text *answer)
{
    answer_fact(answer, "poppedBy", "%s", name_holder(broker, group, message, answer));
    answer_fact(answer, "visibleTimestamp", "%lld", (long long)message->visible_ms);
}

bool progress_is_renewed(struct broker *broker, struct slice group,
                         const struct popped_state *message)
{
    const struct client *client = members_client_of(&broker->members, message->conn_id);
    if (message->postponed || !message->conn_id || (client && client->id)) return false;
    if (message->visible_ms <= tasks_wall_ms(broker->tasks)) return false;
    const struct guest *guest;
    bool has_guests = false;
    for (size_t at = 0; (guest = guests_next(&broker->guests, group, &at)); has_guests = true) {
        if (guest->row.simple) return false;
    }
    return has_guests;
}

const char *progress_describe_popped(struct broker *broker, struct slice group,
                                     const struct popped_state *message, struct answer_text *answer)
{
    int64_t left_ms = clamped_minus(message->visible_ms, tasks_wall_ms(broker->tasks));
    const char *when = "is ready to be delivered again";
    if (left_ms > 0) {
        when = answer_format(answer, "is delivered again in %lld s",
                             (long long)(left_ms - 1) / SECOND_MS + 1);
    }
    const char *order = "";
    if (message->ordered) {
        order =
            answer_format(answer, "; this is delivery %lld, and later FIFO messages wait for it",
                          (long long)message->redeliveries + 1);
    }
    const char *holder = name_holder(broker, group, message, answer);
    if (progress_is_renewed(broker, group, message))
        return answer_format(answer, "was popped by %s and is not finished yet%s", holder, order);
    const char *reason = ". The consumer has failed or postponed it";
    if (!message->postponed) {
        reason = answer_format(answer, ". Its invisible time is %.1f s",
                               (double)clamped_minus(message->visible_ms, message->popped_ms) /
                                   SECOND_MS);
    }
    return answer_format(answer, "was popped by %s and %s unless it is acknowledged%s%s", holder,
                         when, order, reason);
}
