/* letters.c: `dlq show` and `dlq resend`. They read the dead-letter queues of a group one after the
 * other, a round at a time, as far as each reached when the command began: later letters may be the
 * very ones that it has sent. */
#include "admin/message/letters.h"

#include "base/utf8.h"

#include <stdlib.h>

enum {
    ROUND_LETTERS = 32,
    SHOWN_MAX = 10000,
    SHOWN_BYTES_MAX = 32 << 20,
    SHOWN_BODY_BYTES = (64 << 10) + UTF8_MAX_BYTES,
    FAILURES_MAX = 100,
    RATE_MAX = 100000,
};

static const struct column rest_columns[] = {
    {"brokerAddr", CELL_TEXT}, {"offset", CELL_NUMBER}, {"letters", CELL_NUMBER}};

bool letters_report_rest(struct job *j, const struct letters *l)
{
    struct table *t = NULL;
    for (size_t i = 0; i < l->scan.spans.count; i++) {
        const struct span *span = &l->scan.spans.items[i];
        if (span->begin >= span->end) continue;
        if (!t) {
            outcome_line(&j->outcome,
                         "there are more dead letters; continue with -b ADDR --offset N");
            t = OUTCOME_TABLE(&j->outcome, "rest", rest_columns);
        }
        row_text(t, span->broker.address);
        row_number(t, span->begin);
        row_number(t, span->end - span->begin);
    }
    return t != NULL;
}

/* --- showing --- */

static const struct column letter_columns[] = {
    {"msgId", CELL_TEXT},      {"originTopic", CELL_TEXT},      {"originMessageId", CELL_TEXT},
    {"brokerName", CELL_TEXT}, {"queueOffset", CELL_NUMBER},    {"tags", CELL_TEXT},
    {"keys", CELL_TEXT},       {"reconsumeTimes", CELL_NUMBER}, {"storeTimestamp", CELL_TIME},
    {"body", CELL_TEXT},       {"reason", CELL_TEXT},           {"offsetId", CELL_TEXT},
    {"bodySize", CELL_NUMBER},
};

static void put_letter(struct job *j, struct table *t, const struct found *f)
{
    const struct message *m = &f->message;
    row_text(t, message_key_of(j, m));
    row_text(t, message_origin_topic(m));
    row_text(t, message_property(m, "DLQ_ORIGIN_MESSAGE_ID"));
    row_text(t, f->broker.name);
    row_number(t, m->queue_offset);
    row_text(t, message_property(m, "TAGS"));
    row_text(t, message_property(m, "KEYS"));
    row_number(t, m->reconsume_times);
    row_time(t, m->store_ms);
    row_text(t, param_has(j->params, "no-body") ? (struct slice){0} : message_body_text(j, f));
    row_text(t, message_property(m, "DLQ_REASON"));
    row_text(t, found_offset_id(j, f));
    row_number(t, f->body_bytes);
}

/* One offset cannot continue several queues. */
static void put_next_offset(struct job *j, const struct letters *l)
{
    const struct span *span = l->scan.spans.count == 1 ? l->scan.spans.items : NULL;
    if (span && span->begin < span->end) {
        outcome_number(&j->outcome, "nextOffset", span->begin);
    } else {
        outcome_text(&j->outcome, SLICE("nextOffset"), (struct slice){0});
    }
}

static void report_letters(struct job *j, const struct letters *l)
{
    struct table *t = OUTCOME_TABLE(&j->outcome, "deadLetters", letter_columns);
    struct founds opened = {0};
    struct opening opening;
    opening_begin(&opening);
    for (size_t i = 0; i < l->found.list.count; i++)
        message_unpack(j, &opening, &l->found.list.items[i], &opened);
    for (size_t i = 0; i < opened.list.count; i++)
        put_letter(j, t, &opened.list.items[i]);
    letters_report_rest(j, l);
    put_next_offset(j, l);
    job_end(j);
}

/* --- rounds --- */

static int by_text(const void *a, const void *b)
{
    return slice_compare(((const struct letter_id *)a)->text, ((const struct letter_id *)b)->text);
}

static bool match_id(struct letters *l, struct slice text)
{
    struct letter_id key = {.text = text};
    struct letter_id *id = bsearch(&key, l->ids, l->id_count, sizeof key, by_text);
    if (id && !id->is_found) l->ids_found++;
    if (id) id->is_found = true;
    return id != NULL;
}

static bool is_wanted(struct job *j, struct letters *l, const struct message *m)
{
    if (!l->id_count) return true;
    bool by_offset = match_id(l, message_offset_id(j, m));
    bool by_key = match_id(l, message_property(m, "UNIQ_KEY"));
    bool by_origin = match_id(l, message_property(m, "DLQ_ORIGIN_MESSAGE_ID"));
    l->offset_ids_found += by_offset;
    return by_offset || by_key || by_origin;
}

static void take_round(struct job *j)
{
    struct letters *l = j->state;
    struct span *span = l->span;
    size_t before = l->found.list.count;
    for (size_t i = 0; !span->is_failed && i < span->stored.list.count; i++) {
        const struct found *f = &span->stored.list.items[i];
        if (f->message.queue_offset >= span->end || !is_wanted(j, l, &f->message)) continue;
        founds_add(j, &l->found, f);
        l->found_bytes += f->message.body.n + f->message.properties.n;
    }
    if (!span->is_failed) span->begin = span->reached;
    if (l->resends) {
        letters_resend_found(j);
        return;
    }
    if (l->found.list.count > before) {
        job_keep(j);
    } else {
        job_forget(j);
    }
    letters_begin_round(j);
}

static void show_progress(struct job *j, const struct letters *l)
{
    int64_t left = 0;
    for (size_t i = 0; i < l->scan.spans.count; i++)
        left += l->scan.spans.items[i].end - l->scan.spans.items[i].begin;
    if (l->resends && l->id_count) {
        job_progress(j, (int64_t)l->ids_found, (int64_t)l->id_count);
    } else if (l->resends || l->total > ROUND_LETTERS) {
        job_progress(j, l->total - left, l->total);
    }
}

/* Returns the span to read next, or NULL. */
static struct span *choose_span(const struct job *j, struct letters *l)
{
    /* Unlike a key, an offset id names one letter. */
    bool has_all = l->id_count && l->offset_ids_found == l->id_count;
    bool is_full = !l->resends &&
                   (l->found.list.count >= (size_t)l->limit || l->found_bytes >= SHOWN_BYTES_MAX);
    for (size_t i = 0; i < l->scan.spans.count; i++) {
        struct span *span = &l->scan.spans.items[i];
        if (has_all) span->begin = span->end;
        if (is_full || j->failures.list.count >= FAILURES_MAX) continue;
        if (!span->is_failed && span->begin < span->end) return span;
    }
    return NULL;
}

static int32_t round_size(const struct letters *l)
{
    if (l->resends) return l->id_count ? SCAN_RECORDS_MAX : letters_batch_size(l);
    int32_t room = l->limit - (int32_t)l->found.list.count;
    return room < SCAN_RECORDS_MAX ? room : SCAN_RECORDS_MAX;
}

void letters_begin_round(struct job *j)
{
    struct letters *l = j->state;
    l->span = choose_span(j, l);
    show_progress(j, l);
    if (l->span) {
        l->scan.records = round_size(l);
        scan_round(j, &l->scan, &l->span, 1, take_round);
    } else if (j->failures.list.count && !l->scan.received_bytes && l->scan.spans.count) {
        message_fail_as_first_failure(j);
    } else if (l->resends) {
        letters_report_resent(j, l);
    } else {
        report_letters(j, l);
    }
}

/* --- the start --- */

static void add_queues(struct job *j, struct letters *l, const struct reply *r)
{
    struct topic_stats stats;
    if (!job_read(j, r, &topic_stats_bean, &stats)) return;
    for (size_t i = 0; i < stats.queues.count; i++) {
        const struct topic_offsets *q = &stats.queues.items[i];
        int64_t first = l->from > q->min_offset ? l->from : q->min_offset;
        struct span *span =
            first < q->max_offset ? scan_add(j, &l->scan, &r->broker, q->queue.queue_id) : NULL;
        if (!span) continue;
        span->begin = first;
        span->end = q->max_offset;
        l->total += span->end - span->begin;
    }
}

static void take_queues(struct job *j)
{
    for (size_t i = 0; i < j->replies.list.count; i++)
        add_queues(j, j->state, j->replies.list.items[i]);
    if (j->failures.list.count == j->replies.list.count) {
        job_end_with(j, &j->replies);
        return;
    }
    job_keep(j);
    letters_begin_round(j);
}

static void ask_queues(struct job *j)
{
    const struct letters *l = j->state;
    job_ask_all_offsets(j, l->scan.topic, take_queues);
}

static void take_route(struct job *j)
{
    if (j->route.brokers.count) {
        job_masters(j, ask_queues);
    } else {
        letters_begin_round(j);
    }
}

static void read_ids(struct job *j, struct letters *l)
{
    size_t count = j->params->repeated_count;
    l->ids = job_take(j, (count + 1) * sizeof *l->ids);
    for (size_t i = 0; i < count; i++)
        l->ids[i].text = j->params->repeated[i];
    qsort(l->ids, count, sizeof *l->ids, by_text);
    for (size_t i = 0; i < count; i++)
        if (l->ids[i].text.n && (!l->id_count || by_text(&l->ids[l->id_count - 1], &l->ids[i])))
            l->ids[l->id_count++] = l->ids[i];
}

static err_t read_options(struct job *j, struct letters *l)
{
    const struct params *p = j->params;
    l->group = param_get(p, "group");
    l->scan.topic = job_text(j, "%%DLQ%%%.*s", SLICE_ARG(l->group));
    l->scan.body_bytes = l->resends ? INT32_MAX : param_has(p, "no-body") ? 0 : SHOWN_BODY_BYTES;
    read_ids(j, l);
    err_t e = param_i64(p, "offset", 0, &l->from);
    if (l->from < 0) l->from = 0;
    if (!e) e = param_count(p, "limit", SHOWN_MAX, SHOWN_MAX, &l->limit);
    if (!e) e = param_count(p, "rate", 0, RATE_MAX, &l->rate);
    if (!e && l->resends && !l->id_count && (p->repeated_count || !param_has(p, "all")))
        e = err_new(ERR_USAGE, "give a message ID or --all");
    return e;
}

static void start(struct job *j, bool resends)
{
    struct letters *l = job_take(j, sizeof *l);
    l->resends = resends;
    j->state = l;
    err_t e = read_options(j, l);
    if (e) {
        job_fail(j, e);
    } else if (admin_options(j->admin)->broker.p) {
        job_brokers(j, ask_queues);
    } else {
        job_route(j, l->scan.topic, false, take_route);
    }
}

void letters_show(struct job *j)
{
    start(j, false);
}

void letters_resend(struct job *j)
{
    start(j, true);
}
