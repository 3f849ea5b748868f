#include "flow/consuming/class_ledger.h"

#include "kit/test.h"

const struct class_subscription class_subscriptions[CLASSES] = {
    {.expression = {"x", NULL}, .tags = {1, 0}},
    {.expression = {"x || y", NULL}, .tags = {3, 0}, .respelled = "y||x"},
    {.expression = {"*", NULL}, .tags = {7, 0}},
    {.expression = {"x", "y"}, .tags = {1, 2}},
    {.expression = {"y", NULL}, .tags = {2, 0}},
    {.expression = {NULL, "*"}, .tags = {0, 7}},
    {.expression = {"n > 0", NULL}, .tags = {6, 0}, .is_sql = true},
};

static unsigned bit(int number)
{
    return 1U << number;
}

static bool matches(int class_id, const struct ledger_message *m)
{
    return class_subscriptions[class_id].tags[m->topic] & bit(m->tag);
}

static unsigned live_classes(const struct ledger *l)
{
    unsigned live = 0;
    for (int c = 0; c < CLASSES; c++) {
        live |= l->members[c] ? bit(c) : 0;
    }
    return live;
}

void ledger_add_message(struct ledger *l, int topic, int queue, int tag, int64_t queue_offset)
{
    EXPECT(l->message_count < LEDGER_MAX);
    struct ledger_message *m = &l->messages[l->message_count++];
    *m = (struct ledger_message){
        .topic = topic, .queue = queue, .tag = tag, .queue_offset = queue_offset};
    for (int c = 0; c < CLASSES; c++) {
        bool is_served = l->members[c] || (l->has_heirs && (l->known & bit(c)));
        m->owed_to |= is_served && matches(c, m) ? bit(c) : 0;
    }
}

static int64_t slowest_position(const struct ledger *l, int topic, int queue)
{
    int64_t slowest = INT64_MAX;
    for (int c = 0; c < CLASSES; c++) {
        bool reads_topic = (l->known & bit(c)) && class_subscriptions[c].expression[topic];
        if (reads_topic && l->position[c][topic][queue] < slowest) {
            slowest = l->position[c][topic][queue];
        }
    }
    return slowest == INT64_MAX ? 0 : slowest;
}

static void create_class(struct ledger *l, int class_id)
{
    unsigned running = live_classes(l) ? live_classes(l) : l->last_to_leave;
    for (int i = 0; i < l->message_count; i++) {
        struct ledger_message *m = &l->messages[i];
        if (matches(class_id, m) && (m->owed_to & ~m->reached & running)) {
            m->owed_to |= bit(class_id);
        }
    }
    for (int topic = 0; topic < TOPICS; topic++) {
        for (int queue = 0; queue < QUEUES; queue++) {
            int64_t start = slowest_position(l, topic, queue);
            l->lowest_start[class_id][topic][queue] = start;
            l->position[class_id][topic][queue] = start;
        }
    }
    l->known |= bit(class_id);
}

void ledger_join(struct ledger *l, int class_id)
{
    if (l->members[class_id] == 0) {
        l->last_start[class_id] = ++l->starts;
    }
    if (!(l->known & bit(class_id))) {
        l->first_start[class_id] = l->starts;
        create_class(l, class_id);
    }
    l->members[class_id]++;
}

void ledger_rewind_to_unacknowledged(struct ledger *l, int class_id)
{
    if (l->has_heirs) return;
    for (int i = 0; i < l->attempt_count; i++) {
        struct ledger_attempt *a = &l->attempts[i];
        if (a->class_id != class_id || a->reconsume_times || !a->must_return) continue;
        a->is_rewound = true;
        const struct ledger_message *first = &l->messages[a->message];
        for (struct ledger_message *m = l->messages + a->message;
             m < l->messages + l->message_count; m++) {
            if (m->topic == first->topic && m->queue == first->queue)
                m->delivered_to &= ~bit(class_id);
        }
    }
}

void ledger_leave(struct ledger *l, int class_id)
{
    if (--l->members[class_id] > 0) {
        return;
    }
    l->last_to_leave = bit(class_id);
    l->has_left |= bit(class_id);
    for (int i = 0; i < l->attempt_count; i++) {
        l->attempts[i].orphaned |= l->attempts[i].class_id == class_id;
    }
}

void ledger_retire(struct ledger *l, int class_id, int successor)
{
    EXPECT_EQ(l->members[class_id], 0);
    for (int i = 0; i < l->message_count; i++) {
        struct ledger_message *m = &l->messages[i];
        if ((m->owed_to & ~m->reached & bit(class_id)) && matches(successor, m)) {
            m->owed_to |= bit(successor);
        }
        m->owed_to &= ~bit(class_id);
    }
    for (int i = 0; i < l->attempt_count; i++) {
        struct ledger_attempt *a = &l->attempts[i];
        struct ledger_message *m = &l->messages[a->message];
        if (!a->orphaned || !a->must_return) {
            continue;
        }
        if (!matches(successor, m)) {
            a->must_return = false;
        } else if (a->stand_ins || l->first_start[successor] < l->last_start[a->class_id]) {
            a->stand_ins |= bit(successor);
        }
    }
}

void ledger_move(struct ledger *l, int from, int to)
{
    ledger_join(l, to);
    ledger_leave(l, from);
    bool is_wider = true;
    for (int topic = 0; topic < TOPICS; topic++) {
        is_wider &= !(class_subscriptions[from].tags[topic] & ~class_subscriptions[to].tags[topic]);
    }
    if (!is_wider || l->members[from] > 0) {
        return;
    }
    ledger_retire(l, from, to);
    /* A retry that falls due after its class was dropped goes to every class that matches it. */
    for (int i = 0; i < l->attempt_count; i++) {
        l->attempts[i].anonymous |= l->attempts[i].class_id == from;
    }
}

/* --- deliveries --- */

static void deliver_original(struct ledger *l, int class_id, int message)
{
    struct ledger_message *m = &l->messages[message];
    if (l->forbids_duplicates && (m->delivered_to & bit(class_id))) {
        fail_msg("class %d received message %d twice", class_id, message);
    }
    if (l->forbids_duplicates && matches(class_id, m) &&
        m->queue_offset < l->lowest_start[class_id][m->topic][m->queue]) {
        fail_msg("class %d received message %d, which the group had passed", class_id, message);
    }
    m->delivered_to |= bit(class_id);
    for (int i = 0; i < l->attempt_count; i++) {
        struct ledger_attempt *a = &l->attempts[i];
        if (a->is_rewound && a->class_id == class_id && a->message == message)
            a->must_return = false;
    }
    int64_t *position = &l->position[class_id][m->topic][m->queue];
    if (matches(class_id, m) && *position <= m->queue_offset) {
        *position = m->queue_offset + 1;
    }
}

/* A copy for another class, which leaves the retry owed. */
enum { RANK_COPY = 1 };

static bool is_owed(const struct ledger *l, const struct ledger_attempt *a)
{
    return a->must_return && !(a->stand_ins & l->messages[a->message].reached);
}

/* Retries of one message by several classes look alike, so the best explanation counts.
 * Returns 0 if the attempt cannot explain a retry for the class. */
static int rank_attempt(const struct ledger *l, const struct ledger_attempt *a, int class_id)
{
    bool is_own = a->class_id == class_id;
    bool is_inherited = a->orphaned && !(l->bystanders & bit(class_id));
    /* A retry that was passed on can come by several ways. */
    bool is_repeated = l->forbids_duplicates && !a->orphaned && a->has_returned;
    if (!a->may_return || is_repeated || !(is_own || is_inherited || a->anonymous)) {
        return 0;
    }
    if (!is_own && !is_inherited) {
        return RANK_COPY;
    }
    return RANK_COPY + 1 + is_own + 2 * is_owed(l, a);
}

static void deliver_retry(struct ledger *l, int class_id, int message, int32_t reconsume_times)
{
    struct ledger_attempt *best = NULL, *twin = NULL;
    int best_rank = 0;
    for (int i = 0; i < l->attempt_count; i++) {
        struct ledger_attempt *a = &l->attempts[i];
        bool precedes = a->message == message && a->reconsume_times == reconsume_times - 1;
        int rank = precedes ? rank_attempt(l, a, class_id) : 0;
        if (rank > best_rank) {
            best = a;
            best_rank = rank;
            twin = NULL;
        } else if (rank && rank == best_rank) {
            twin = a;
        }
        /* One delivery stands for the same retry of all classes that this one replaces. */
        if (rank > RANK_COPY && a->class_id != class_id) {
            a->must_return = false;
        }
    }
    if (!best) {
        fail_msg("class %d received retry %d of message %d, which is not due to that class",
                 class_id, reconsume_times, message);
        return;
    }
    if (best_rank == RANK_COPY) {
        return;
    }
    /* If another class has got this retry, then the earlier delivery was that of its twin. */
    if (best->class_id == class_id) {
        best->twin = twin;
    } else if (best->twin) {
        best->twin->must_return = false;
        best->twin = NULL;
    }
    l->inherited_retries += best->class_id != class_id;
    best->must_return = false;
    best->has_returned = true;
}

static bool may_inherit(const struct ledger *l, int class_id, const struct ledger_message *m)
{
    if (!l->has_heirs || !class_subscriptions[class_id].expression[m->topic]) return false;
    for (int c = 0; c < CLASSES; c++) {
        if ((l->has_left & bit(c)) && matches(c, m)) return true;
    }
    return false;
}

void ledger_deliver(struct ledger *l, int class_id, int message, int32_t reconsume_times)
{
    EXPECT(message >= 0 && message < l->message_count);
    bool is_asked_for = matches(class_id, &l->messages[message]);
    l->inherited_messages += !is_asked_for;
    if (!is_asked_for && !may_inherit(l, class_id, &l->messages[message])) {
        fail_msg("class %d did not ask for message %d (reconsume times %d)", class_id, message,
                 reconsume_times);
    }
    l->messages[message].reached |= bit(class_id);
    if (reconsume_times == 0) {
        deliver_original(l, class_id, message);
    } else {
        deliver_retry(l, class_id, message, reconsume_times);
    }
}

struct ledger_attempt *ledger_expect_retry(struct ledger *l, int class_id, int message,
                                           int32_t reconsume_times)
{
    EXPECT(l->attempt_count < LEDGER_MAX);
    struct ledger_attempt *a = &l->attempts[l->attempt_count++];
    *a = (struct ledger_attempt){.message = message,
                                 .class_id = class_id,
                                 .reconsume_times = reconsume_times,
                                 .must_return = true,
                                 .may_return = true};
    return a;
}

int ledger_count_owed(const struct ledger *l, bool print)
{
    int count = 0;
    for (int i = 0; i < l->message_count; i++) {
        const struct ledger_message *m = &l->messages[i];
        unsigned missing = m->owed_to & ~m->reached;
        if (l->has_heirs && m->reached) missing &= ~l->has_left;
        count += missing != 0;
        if (missing && print) {
            print_message(
                "lost: message %d (topic %d, queue %d, offset %lld) for the classes 0x%x\n", i,
                m->topic, m->queue, (long long)m->queue_offset, missing);
        }
    }
    for (int i = 0; i < l->attempt_count; i++) {
        const struct ledger_attempt *a = &l->attempts[i];
        count += is_owed(l, a);
        if (is_owed(l, a) && print) {
            print_message("lost: retry %d of message %d, failed by class %d\n",
                          a->reconsume_times + 1, a->message, a->class_id);
        }
    }
    return count;
}
