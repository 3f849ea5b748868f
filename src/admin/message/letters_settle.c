/* letters_settle.c: has the broker replay, mark or dismiss a batch of dead letters. The broker may
 * settle only the first ones of a request, so the rest is asked for again. */
#include "admin/message/letters.h"

enum { BUSY_PAUSE_MS = 20 };

static void skip_batch(struct letters *l)
{
    l->batch.next = l->batch.count;
}

/* The letters are in their topics, marked or not. A user who may only read and publish can resend.
 */
static void fail_marking(struct job *j, struct letters *l, const struct reply *r)
{
    if (reply_is_refusal(r)) {
        letters_marks_of(l, l->span)->are_kept = false;
    } else {
        job_note_failure(
            j, r,
            job_text(j, "the dead letters from offset %lld on were sent, but not marked: %.*s",
                     (long long)l->batch.items[l->batch.next]->message.queue_offset,
                     SLICE_ARG(r->text)));
    }
    skip_batch(l);
}

static void fail_letter(struct job *j, struct letters *l, const struct reply *r)
{
    const struct found *f = l->batch.items[l->batch.next++];
    letters_note_failure(j, r, f);
    if (r->heard.code == RESPONSE_MESSAGE_ILLEGAL) return;
    letters_stop_at(l->span, f);
    skip_batch(l);
}

static void take_reply(struct job *j)
{
    struct letters *l = j->state;
    const struct reply *r = j->replies.list.items[0];
    const struct offset_reply_header *h = r->code ? NULL : r->heard.header;
    if (r->heard.code == RESPONSE_SYSTEM_BUSY) {
        job_pause(j, BUSY_PAUSE_MS, letters_settle_batch);
        return;
    }
    if (reply_is_refusal(r) && l->action != LETTERS_RESEND && !l->marked) {
        job_end_with(j, &j->replies);
        return;
    }
    size_t first = l->batch.next;
    for (; h && l->batch.next < l->batch.count; l->batch.next++) {
        const struct found *f = l->batch.items[l->batch.next];
        if (f->message.queue_offset > h->offset) break;
        l->marked++;
        if (l->action == LETTERS_REPLAY) letters_note_sent(j, l, f, NULL);
    }
    if (l->batch.next == first && l->action == LETTERS_RESEND) {
        fail_marking(j, l, r);
    } else if (l->batch.next == first) {
        fail_letter(j, l, r);
    }
    letters_settle_batch(j);
}

static struct slice list_offsets(struct job *j, const struct letters *l)
{
    struct buf text = BUF_EMPTY;
    for (size_t i = l->batch.next; i < l->batch.count; i++) {
        if (text.n) buf_put_u8(&text, ',');
        buf_put_i64_text(&text, l->batch.items[i]->message.queue_offset);
    }
    struct slice list = job_copy(j, buf_slice(&text));
    buf_done(&text);
    return list;
}

void letters_settle_batch(struct job *j)
{
    static const char *const actions[] = {[LETTERS_RESEND] = "markResent",
                                          [LETTERS_REPLAY] = "replay",
                                          [LETTERS_DISMISS] = "dismiss"};
    struct letters *l = j->state;
    if (l->batch.next == l->batch.count || !letters_marks_of(l, l->span)->are_kept) {
        l->batch.next = l->batch.count = 0;
        letters_pace_batch(j);
        return;
    }
    struct settle_letters_header *h = job_take(j, sizeof *h);
    *h = (struct settle_letters_header){.action = slice_text(actions[l->action]),
                                        .consumer_group = l->group,
                                        .offsets = list_offsets(j, l),
                                        .queue_id = l->span->queue_id};
    struct request r = {.code = REQUEST_SETTLE_DEAD_LETTERS,
                        .kind = &settle_letters_kind,
                        .header = h,
                        .heard_kind = &offset_reply_kind};
    struct buf edit = BUF_EMPTY;
    if (l->edit && l->action == LETTERS_REPLAY) {
        /* An older broker refuses this action; with "replay" it would ignore the edit. */
        h->action = SLICE("replayEdited");
        batch_put(&edit, 0, l->edit->body, l->edit->changes);
        r.body = job_copy(j, buf_slice(&edit));
    }
    buf_done(&edit);
    job_ask(j, &l->span->broker, &r, NULL);
    job_wait(j, take_reply);
}
