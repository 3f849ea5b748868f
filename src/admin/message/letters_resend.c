/* letters_resend.c: resends or dismisses the dead letters of a round, in batches at the chosen
 * rate. */
#include "admin/message/letters.h"

#include "admin/message/writable.h"

enum { BATCH_MAX = 32, BATCHES_PER_SECOND = 10, CATCH_UP_US = 100000 };

static const struct column resent_columns[] = {
    {"msgId", CELL_TEXT}, {"topic", CELL_TEXT}, {"queueOffset", CELL_NUMBER}};

int32_t letters_batch_size(const struct letters *l)
{
    int32_t size = l->rate / BATCHES_PER_SECOND;
    if (!l->rate && l->action != LETTERS_RESEND) return SCAN_RECORDS_MAX;
    if (!l->rate || size > BATCH_MAX) return BATCH_MAX;
    return size ? size : 1;
}

static void note_missing_ids(struct job *j, const struct letters *l)
{
    const struct reply from = {.broker = j->brokers.list.items[0].broker};
    for (size_t i = 0; i < l->id_count; i++)
        if (!l->ids[i].is_found)
            job_note_failure(
                j, &from, job_text(j, "no dead letter has the id %.*s", SLICE_ARG(l->ids[i].text)));
}

static void put_counts(struct job *j, const struct letters *l)
{
    if (l->action == LETTERS_DISMISS) {
        outcome_line(&j->outcome, "%lld of %lld dismissed", (long long)l->marked,
                     (long long)l->wanted);
        outcome_number(&j->outcome, "dismissed", l->marked);
        return;
    }
    outcome_line(&j->outcome, "%lld of %lld sent to their %s again%s", (long long)l->sent,
                 (long long)l->wanted, l->action == LETTERS_REPLAY ? "group" : "topics",
                 l->has_left_out ? "; --again includes those that were resent or dismissed" : "");
    outcome_number(&j->outcome, "sent", l->sent);
    outcome_number(&j->outcome, "marked", l->marked);
    if (l->sent && l->action == LETTERS_RESEND && !param_has(j->params, "to-topic"))
        outcome_text(&j->outcome, SLICE("warning"),
                     SLICE("every group of these topics receives the messages; --only-group "
                           "resends to this group alone, and --to-topic omits this warning"));
}

static void fail_edit(struct job *j)
{
    if (j->failures.list.count) {
        message_fail_as_first_failure(j);
    } else {
        job_fail(j, err_new(ERR_REFUSED, "the dead letter was resent or dismissed already; name it "
                                         "by its offsetId, or add --again"));
    }
}

void letters_report_resent(struct job *j, struct letters *l)
{
    if (!l->wanted && !l->has_left_out && !j->failures.list.count) {
        job_fail(j, err_new(ERR_NOT_FOUND,
                            l->id_count ? "group \"%.*s\" has no such dead letter; 'skylark admin "
                                          "dlq show' lists the ids"
                                        : "group \"%.*s\" has no dead letters",
                            SLICE_ARG(l->group)));
        return;
    }
    if (l->edit && !l->sent) {
        fail_edit(j);
        return;
    }
    put_counts(j, l);
    j->bad |= letters_report_rest(j, l);
    if (!j->bad) note_missing_ids(j, l);
    job_end(j);
}

/* --- where to --- */

static const struct topic_route *find_route(const struct letters *l, struct slice topic)
{
    for (size_t i = 0; i < l->routes.count; i++)
        if (slice_eq(l->routes.items[i].topic, topic)) return &l->routes.items[i].route;
    return NULL;
}

static void take_route(struct job *j)
{
    struct letters *l = j->state;
    struct letters_route *known =
        arena_list_add(job_arena(j), (void **)&l->routes.items, &l->routes.count, sizeof *known);
    *known = (struct letters_route){j->topic, j->route};
    job_keep(j);
    letters_resend_found(j);
}

/* With -b, only a message group takes a letter to another broker. */
static bool needs_route(const struct job *j, const struct message *letter)
{
    return !admin_options(j->admin)->broker.p || message_property(letter, "__SHARDINGKEY").n;
}

/* Returns true if it has asked for a route that is not known yet. */
static bool ask_route(struct job *j, const struct letters *l)
{
    for (size_t i = 0; l->action == LETTERS_RESEND && i < l->found.list.count; i++) {
        const struct message *letter = &l->found.list.items[i].message;
        struct slice topic = message_origin_topic(letter);
        if (!topic.n || !needs_route(j, letter) || find_route(l, topic)) continue;
        job_route(j, topic, false, take_route);
        return true;
    }
    return false;
}

/* --- sending --- */

void letters_stop_at(struct span *span, const struct found *f)
{
    span->is_failed = true;
    if (f->message.queue_offset < span->begin) span->begin = f->message.queue_offset;
}

void letters_note_failure(struct job *j, const struct reply *r, const struct found *f)
{
    job_note_failure(j, r,
                     job_text(j, "the dead letter at offset %lld: %.*s",
                              (long long)f->message.queue_offset, SLICE_ARG(r->text)));
}

void letters_note_sent(struct job *j, struct letters *l, const struct found *f,
                       const struct send_reply_header *stored)
{
    l->sent++;
    if (!l->id_count) return;
    if (!l->resent) l->resent = OUTCOME_TABLE(&j->outcome, "resent", resent_columns);
    row_text(l->resent, message_key_of(j, &f->message));
    row_text(l->resent, message_origin_topic(&f->message));
    if (stored) {
        row_number(l->resent, stored->queue_offset);
    } else {
        row_none(l->resent);
    }
}

static void take_results(struct job *j)
{
    struct letters *l = j->state;
    for (size_t i = 0; i < j->replies.list.count; i++) {
        const struct reply *r = j->replies.list.items[i];
        const struct found *f = r->tag;
        bool is_repeated = l->span->is_failed && reply_is_refusal(r);
        if (r->silent || reply_is_refusal(r)) letters_stop_at(l->span, f);
        if (is_repeated) continue;
        if (r->code) {
            letters_note_failure(j, r, f);
        } else {
            letters_note_sent(j, l, f, r->heard.header);
            l->batch.items[l->batch.count++] = f;
        }
    }
    if (l->id_count) {
        int64_t total = (int64_t)l->id_count;
        job_progress(j, l->wanted < total ? l->wanted : total, total);
    }
    letters_settle_batch(j);
}

/* A letter stays on its broker, unless only others take its topic or its message group. */
static void send_letter(struct job *j, const struct letters *l, const struct found *f)
{
    struct slice topic = message_origin_topic(&f->message);
    const struct topic_route *route = needs_route(j, &f->message) ? find_route(l, topic) : NULL;
    const struct reply from = {.broker = f->broker};
    struct writable_queue queue = {f->broker, -1};
    if (!topic.n || (f->message.sys_flag & SYS_FLAG_INNER_BATCH)) {
        job_note_failure(j, &from,
                         job_text(j,
                                  "%.*s cannot be resent by this command: it is a batch, or its "
                                  "original topic is unknown",
                                  SLICE_ARG(message_key_of(j, &f->message))));
        return;
    }
    struct slice group = message_property(&f->message, "__SHARDINGKEY");
    err_t e = route ? writable_choose(route, topic, group, &queue) : NULL;
    struct found copy = *f;
    if (!e && l->edit) e = edit_apply(j, l->edit, &copy);
    if (e) {
        job_note_failure(j, &from, job_copy(j, slice_text(err_text(e))));
        letters_stop_at(l->span, f);
        err_free(e);
    } else {
        message_ask_resend(j, &queue, &copy, topic, f);
    }
}

static bool has_unsent(const struct letters *l)
{
    return l->next_letter < l->found.list.count && !l->span->is_failed;
}

static void send_batch(struct job *j)
{
    struct letters *l = j->state;
    int32_t count = 0;
    if (l->rate) admin_restart_deadline(j->admin);
    for (; count < letters_batch_size(l) && has_unsent(l); count++) {
        const struct found *f = &l->found.list.items[l->next_letter++];
        if (l->action == LETTERS_RESEND) {
            send_letter(j, l, f);
        } else {
            l->batch.items[l->batch.count++] = f;
        }
    }
    l->wanted += count;
    if (l->rate) l->next_send_us += (int64_t)count * 1000000 / l->rate;
    job_wait(j, take_results);
}

static void end_round(struct job *j, struct letters *l)
{
    if (l->id_count && l->found.list.count) {
        job_keep(j);
    } else {
        job_forget(j);
    }
    l->found = (struct founds){0};
    l->next_letter = 0;
    letters_begin_round(j);
}

void letters_pace_batch(struct job *j)
{
    struct letters *l = j->state;
    int64_t now_us = job_mono_ms(j) * 1000;
    if (!has_unsent(l)) {
        end_round(j, l);
    } else if (l->next_send_us > now_us) {
        job_pause(j, (l->next_send_us - now_us + 999) / 1000, send_batch);
    } else {
        /* Time that was lost is not made up for by a burst. */
        if (l->next_send_us < now_us - CATCH_UP_US) l->next_send_us = now_us;
        send_batch(j);
    }
}

void letters_resend_found(struct job *j)
{
    if (!ask_route(j, j->state)) letters_pace_batch(j);
}
