/* letters.c: the `dlq` commands read the dead-letter queues of a group one after the
 * other, a round at a time, as far as each reached when the command began: later letters may be the
 * very ones that it has sent. */
#include "admin/message/letters.h"

#include "admin/loss/loss.h"
#include "base/utf8.h"
#include "codec/stored/letter_marks.h"

#include <stdlib.h>

enum {
    ROUND_LETTERS = 32,
    SHOWN_MAX = 10000,
    EXPORTED_MAX = 50000,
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

static bool changes_letters(const struct letters *l)
{
    return l->action >= LETTERS_RESEND;
}

static int64_t count_left(const struct letters *l, const struct span *span)
{
    struct slice marks = l->wants_pending ? letters_marks_of(l, span)->ranges : SLICE("");
    return letter_marks_count_pending(marks, span->begin, span->end);
}

/* --- showing --- */

struct slice letters_state_name(const struct letters *l, const struct found *f)
{
    static const char *const names[] = {
        [LETTER_PENDING] = "pending", [LETTER_RESENT] = "resent", [LETTER_DISMISSED] = "dismissed"};
    for (size_t i = 0; i < l->scan.spans.count; i++) {
        const struct span *span = &l->scan.spans.items[i];
        if (l->marks[i].are_kept && span->queue_id == f->message.queue_id &&
            slice_eq(span->broker.address, f->broker.address))
            return slice_text(names[letter_marks_get(l->marks[i].ranges, f->message.queue_offset)]);
    }
    return (struct slice){0};
}

static const struct column letter_columns[] = {
    {"msgId", CELL_TEXT},
    {"originTopic", CELL_TEXT},
    {"originMessageId", CELL_TEXT},
    {"brokerName", CELL_TEXT},
    {"queueOffset", CELL_NUMBER},
    {"tags", CELL_TEXT},
    {"keys", CELL_TEXT},
    {"reconsumeTimes", CELL_NUMBER},
    {"storeTimestamp", CELL_TIME},
    {"body", CELL_TEXT},
    {"reason", CELL_TEXT},
    {"offsetId", CELL_TEXT},
    {"bodySize", CELL_NUMBER},
    {"state", CELL_TEXT},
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
    row_text(t, letters_state_name(j->state, f));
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
    bool is_marked =
        letter_marks_get(letters_marks_of(l, l->span)->ranges, m->queue_offset) != LETTER_PENDING;
    if (!l->id_count) return !(is_marked && l->wants_pending);
    if (l->edit && l->found.list.count) return false;
    bool by_offset = match_id(l, message_offset_id(j, m));
    bool by_key = match_id(l, message_property(m, "UNIQ_KEY"));
    bool by_origin = match_id(l, message_property(m, "DLQ_ORIGIN_MESSAGE_ID"));
    l->offset_ids_found += by_offset;
    if (!by_offset && !by_key && !by_origin) return false;
    /* A replay keeps its key, so the key also names the letters of earlier replays. */
    bool is_earlier =
        (l->action == LETTERS_REPLAY || l->edit) && !by_offset && !param_has(j->params, "again");
    if (!is_marked || !(is_earlier || l->wants_pending)) return true;
    l->has_left_out = true;
    return false;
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
    if (changes_letters(l)) {
        letters_resend_found(j);
        return;
    }
    /* A small export is written at the end, so that a failure leaves nothing behind. */
    bool is_large =
        l->exported || l->found_bytes >= SHOWN_BYTES_MAX || l->found.list.count > EXPORTED_MAX;
    if (l->action == LETTERS_EXPORT && is_large && letters_can_stream(j) &&
        !letters_export_found(j, l))
        return;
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
        left += count_left(l, &l->scan.spans.items[i]);
    if (changes_letters(l) && l->id_count) {
        job_progress(j, (int64_t)l->ids_found, (int64_t)l->id_count);
    } else if (changes_letters(l) || l->total > ROUND_LETTERS) {
        job_progress(j, l->total - left, l->total);
    }
}

/* Returns the span to read next, or NULL. */
static struct span *choose_span(const struct job *j, struct letters *l)
{
    /* Unlike a key, an offset id names one letter. */
    bool has_all = (l->id_count && l->offset_ids_found == l->id_count) || (l->edit && l->wanted);
    bool is_full = !changes_letters(l) && (l->exported + (int64_t)l->found.list.count >= l->limit ||
                                           l->found_bytes >= SHOWN_BYTES_MAX);
    for (size_t i = 0; i < l->scan.spans.count; i++) {
        struct span *span = &l->scan.spans.items[i];
        if (l->wants_pending)
            span->begin = letter_marks_next_pending(l->marks[i].ranges, span->begin);
        if (has_all || span->begin > span->end) span->begin = span->end;
        if (is_full || j->failures.list.count >= FAILURES_MAX) continue;
        if (!span->is_failed && span->begin < span->end) return span;
    }
    return NULL;
}

static int32_t round_size(const struct letters *l)
{
    if (changes_letters(l)) return l->id_count ? SCAN_RECORDS_MAX : letters_batch_size(l);
    int32_t room = l->limit - (int32_t)l->exported - (int32_t)l->found.list.count;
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
    } else if (l->action == LETTERS_EXPORT) {
        letters_report_export(j, l);
    } else if (changes_letters(l)) {
        j->changes_all_groups = true;
        if (l->id_count && l->ids_found == l->id_count) missing_clear(j->admin, MISSING_ANY);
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
    }
}

#define NEEDS_SKYLARK                                                                              \
    "only Skylark brokers since 0.3.0 can resend dead letters to one group, or dismiss them"

/* An older broker may refuse the request that it does not know. A real lack of rights shows when
 * the letters are read. */
static void read_marks(struct job *j, struct letters *l, struct span *span, const struct reply *r)
{
    bool is_unknown = r->code == ERR_NOT_SUPPORTED || reply_is_refusal(r);
    if (!r->code && letter_marks_are_valid(r->body)) {
        *letters_marks_of(l, span) = (struct queue_marks){r->body, true};
        return;
    }
    if (is_unknown && l->action != LETTERS_REPLAY && l->action != LETTERS_DISMISS) return;
    span->is_failed = true;
    if (r->code == ERR_NOT_SUPPORTED) {
        job_note_failure(j, r, SLICE(NEEDS_SKYLARK));
    } else {
        job_note_failure(j, r,
                         r->code ? r->text : SLICE("the marks of the dead letters are malformed"));
    }
}

static void take_marks(struct job *j)
{
    struct letters *l = j->state;
    bool is_unsupported = j->replies.list.count > 0;
    for (size_t i = 0; i < j->replies.list.count; i++) {
        struct span *span = &l->scan.spans.items[i];
        read_marks(j, l, span, j->replies.list.items[i]);
        l->total += count_left(l, span);
        l->has_left_out |= count_left(l, span) < span->end - span->begin;
        is_unsupported &= span->is_failed && j->replies.list.items[i]->code == ERR_NOT_SUPPORTED;
    }
    if (is_unsupported) {
        job_fail(j, err_new(ERR_NOT_SUPPORTED, NEEDS_SKYLARK));
        return;
    }
    job_keep(j);
    letters_begin_round(j);
}

static void ask_marks(struct job *j, struct letters *l)
{
    l->marks = job_take(j, (l->scan.spans.count + 1) * sizeof *l->marks);
    for (size_t i = 0; i < l->scan.spans.count; i++) {
        const struct span *span = &l->scan.spans.items[i];
        struct letter_marks_header *h = job_take(j, sizeof *h);
        *h = (struct letter_marks_header){.topic = l->scan.topic, .queue_id = span->queue_id};
        struct request r = {
            .code = REQUEST_GET_DEAD_LETTER_MARKS, .kind = &letter_marks_kind, .header = h};
        job_ask(j, &span->broker, &r, NULL);
    }
    job_wait(j, take_marks);
}

static void take_queues(struct job *j)
{
    for (size_t i = 0; i < j->replies.list.count; i++)
        add_queues(j, j->state, j->replies.list.items[i]);
    if (j->failures.list.count == j->replies.list.count) {
        job_end_with(j, &j->replies);
        return;
    }
    ask_marks(j, j->state);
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
        loss_note(j, "no broker has a dead-letter topic for this name; if you expected one, "
                     "compare the spelling with 'skylark admin dlq list'");
        letters_begin_round(j);
    }
}

static void read_ids(struct job *j, struct letters *l)
{
    size_t count = l->edit ? 1 : j->params->repeated_count;
    l->ids = job_take(j, (count + 1) * sizeof *l->ids);
    for (size_t i = 0; i < count; i++)
        l->ids[i].text = l->edit ? job_param(j, "id") : j->params->repeated[i];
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
    if (l->action == LETTERS_RESEND || l->action == LETTERS_EXPORT) l->scan.body_bytes = INT32_MAX;
    if (l->action == LETTERS_SHOW && !param_has(p, "no-body"))
        l->scan.body_bytes = SHOWN_BODY_BYTES;
    read_ids(j, l);
    l->wants_pending =
        changes_letters(l) ? !l->id_count && !param_has(p, "again") : param_has(p, "pending");
    struct slice format = param_get(p, "format");
    l->is_csv = slice_eq(format, SLICE("csv"));
    if (format.p && !l->is_csv && !slice_eq(format, SLICE("jsonl")))
        return err_new(ERR_USAGE, "--format must be jsonl or csv");
    int32_t most = l->action == LETTERS_EXPORT ? EXPORTED_MAX : SHOWN_MAX;
    if (l->action == LETTERS_EXPORT && letters_can_stream(j)) most = INT32_MAX;
    if (param_has(p, "only-group") && param_has(p, "to-topic"))
        return err_new(ERR_USAGE, "give either --only-group or --to-topic");
    err_t e = param_i64(p, "offset", 0, &l->from);
    if (l->from < 0) l->from = 0;
    if (!e) e = param_count(p, "limit", most, most, &l->limit);
    if (!e) e = param_count(p, "rate", 0, RATE_MAX, &l->rate);
    if (!e && changes_letters(l) && !l->id_count && (p->repeated_count || !param_has(p, "all")))
        e = err_new(ERR_USAGE, "give a message ID or --all");
    return e;
}

static void start(struct job *j, enum letters_action action, struct message_edit *edit)
{
    struct letters *l = job_take(j, sizeof *l);
    l->action = action;
    l->edit = edit;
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
    start(j, LETTERS_SHOW, NULL);
}

void letters_export(struct job *j)
{
    start(j, LETTERS_EXPORT, NULL);
}

void letters_dismiss(struct job *j)
{
    start(j, LETTERS_DISMISS, NULL);
}

void letters_resend(struct job *j)
{
    start(j, param_has(j->params, "only-group") ? LETTERS_REPLAY : LETTERS_RESEND, NULL);
}

void letters_edit(struct job *j)
{
    struct message_edit *edit = job_take(j, sizeof *edit);
    err_t e = edit_read(j, edit);
    if (e) {
        job_fail(j, e);
    } else {
        start(j, param_has(j->params, "to-topic") ? LETTERS_RESEND : LETTERS_REPLAY, edit);
    }
}
