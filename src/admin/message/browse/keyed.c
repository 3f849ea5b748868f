/* keyed.c: `message browse` by key or id, which asks the brokers' index. */
#include "admin/message/browse/browse.h"

#include <assert.h>

enum { KEY_MESSAGES_MAX = 64 };

static void add_message(struct job *j, struct browse *b, const struct found *f)
{
    const struct message *m = &f->message;
    b->scanned++;
    if (!page_matches(b, m) || (b->queue_id >= 0 && m->queue_id != b->queue_id)) return;
    if (page_has_room(b, rank_of(b, m))) {
        page_add(j, b, f, rank_of(b, m), NULL);
    } else {
        b->is_cut = true;
    }
}

static void add_record(struct job *j, struct browse *b, const struct found *f)
{
    struct founds inner = {0};
    bool is_whole = (int64_t)f->message.body.n == f->body_bytes;
    if (!slice_eq(f->message.topic, b->scan.topic)) return;
    if (!is_whole || !(f->message.sys_flag & SYS_FLAG_INNER_BATCH)) {
        add_message(j, b, f);
        return;
    }
    message_unpack(j, &b->opening, f, &inner);
    for (size_t i = inner.list.count; i--;)
        add_message(j, b, &inner.list.items[i]);
}

static void report(struct job *j, const struct founds *found)
{
    struct browse *b = j->state;
    err_t e = page_open(b);
    assert(!e); /* The command has compiled the same text. */
    for (size_t i = 0; i < found->list.count; i++)
        add_record(j, b, &found->list.items[i]);
    page_close(b);
    job_keep(j); /* The result gets an arena of its own. */
    page_report(j, b, (struct slice){0}, (struct slice){0}, b->is_cut);
    job_end(j);
}

/* --- by id --- */

static void take_located(struct job *j, const struct found *f)
{
    report(j, &(struct founds){{(struct found *)f, f != NULL}});
}

void browse_by_id(struct job *j)
{
    const struct browse *b = j->state;
    message_locate(j, b->scan.topic, slice_trim(job_param(j, "id")), take_located);
}

/* --- by key --- */

/* The Java broker's index compares only hashes. */
static bool has_key(const struct message *m, struct slice key)
{
    struct slice rest = message_property(m, "KEYS");
    for (struct slice word; slice_split(&rest, ' ', &word);)
        if (slice_eq(word, key)) return true;
    return slice_eq(message_property(m, "UNIQ_KEY"), key);
}

static void ask_query(struct job *j, const struct admin_broker *broker)
{
    const struct browse *b = j->state;
    struct query_message_header *h = job_take(j, sizeof *h);
    *h = (struct query_message_header){.topic = b->scan.topic,
                                       .key = slice_trim(job_param(j, "key")),
                                       .max_num = KEY_MESSAGES_MAX,
                                       .begin_timestamp = b->from_ms,
                                       .end_timestamp = b->to_ms};
    struct request r = {.code = REQUEST_QUERY_MESSAGE, .kind = &query_message_kind, .header = h};
    job_ask(j, broker, &r, NULL);
}

/* A reply with a tag is that to BROWSE_MESSAGES. */
static void take_reply(struct job *j, struct browse *b, const struct reply *r)
{
    struct founds some = {0};
    if (r->tag && r->code == ERR_NOT_SUPPORTED) {
        ask_query(j, &r->broker);
        return;
    }
    if (r->heard.code == RESPONSE_QUERY_NOT_FOUND || !job_good(j, r)) return;
    if (r->tag) {
        scan_append_excerpts(j, &r->broker, r->body, &some);
    } else {
        messages_append(j, &r->broker, r->body, &some);
    }
    b->is_cut |= some.list.count >= KEY_MESSAGES_MAX;
    for (size_t i = 0; i < some.list.count; i++)
        if (has_key(&some.list.items[i].message, slice_trim(job_param(j, "key"))))
            founds_add(j, &b->keyed, &some.list.items[i]);
}

static void take_replies(struct job *j)
{
    struct browse *b = j->state;
    for (size_t i = 0; i < j->replies.list.count; i++)
        take_reply(j, b, j->replies.list.items[i]);
    if (j->asked.list.count) {
        job_wait(j, take_replies);
    } else if (j->failures.list.count == j->brokers.list.count) {
        message_fail_as_first_failure(j);
    } else {
        report(j, &b->keyed);
    }
}

void browse_by_key(struct job *j)
{
    const struct browse *b = j->state;
    struct browse_header *h = job_take(j, sizeof *h);
    *h = (struct browse_header){.topic = b->scan.topic,
                                .key = slice_trim(job_param(j, "key")),
                                .begin = b->from_ms,
                                .end = b->to_ms,
                                .max_num = KEY_MESSAGES_MAX,
                                .body_bytes = b->scan.body_bytes};
    struct request r = {.code = REQUEST_BROWSE_MESSAGES, .kind = &browse_kind, .header = h};
    job_ask_all(j, &r, take_replies);
}
