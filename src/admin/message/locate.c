/* locate.c: finds one message by any of its ids. Only j->brokers are asked, whatever address an
 * offset id contains. */
#include "admin/message/message.h"

#include "codec/handle/message_id.h"
#include "codec/stored/copy_place.h"

enum { UNIQUE_KEY_COPIES = 32 };

/* The ways to look, in order. */
enum step {
    STEP_NAMED_BROKER, /* The offset id has the address of a broker. */
    STEP_UNIQUE_KEY,
    STEP_ANY_BROKER, /* The offset id has the address of an earlier master. */
    STEP_HELD_COPY,  /* The message is delayed, or a half message. */
    STEP_VIEW_COPY,
    STEP_NONE,
};

struct locating {
    struct slice topic, id;
    struct slice record_id; /* The id without the number of a message in a batch. */
    int32_t inner_number;
    bool is_offset_id;
    struct addr host;
    int64_t log_offset;
    enum step step;
    int64_t held_end; /* A recall marker has its message's key; the message is before it. */
    bool is_recalled; /* A rolled recall does not prove it: a resend may precede that. */
    const struct reply *failure;
    message_located *done;
};

void message_ask_view(struct job *j, const struct admin_broker *b, struct slice topic,
                      int64_t log_offset, const void *tag)
{
    struct view_message_header *h = job_take(j, sizeof *h);
    *h = (struct view_message_header){.offset = log_offset, .topic = topic};
    struct request r = {
        .code = REQUEST_VIEW_MESSAGE_BY_ID, .kind = &view_message_kind, .header = h};
    job_ask(j, b, &r, tag);
}

void message_ask_copies(struct job *j, const struct admin_broker *b, struct slice topic,
                        struct slice unique_key, const void *tag)
{
    struct query_message_header *h = job_take(j, sizeof *h);
    *h = (struct query_message_header){.topic = topic,
                                       .key = unique_key,
                                       .max_num = UNIQUE_KEY_COPIES,
                                       .end_timestamp = INT64_MAX,
                                       .unique_key_query = SLICE("true")};
    struct request r = {.code = REQUEST_QUERY_MESSAGE, .kind = &query_message_kind, .header = h};
    job_ask(j, b, &r, tag);
}

err_t message_not_found(struct slice topic, struct slice id)
{
    return err_new(ERR_NOT_FOUND, "message \"%.*s\" of topic \"%.*s\" was not found on any broker",
                   SLICE_ARG(id), SLICE_ARG(topic));
}

static void ask_why(struct job *j, const struct admin_broker *b, struct locating *l)
{
    struct why_message_header *h = job_take(j, sizeof *h);
    *h = (struct why_message_header){.topic = l->topic, .unique_key = l->id};
    struct request r = {.code = REQUEST_WHY_MESSAGE, .kind = &why_message_kind, .header = h};
    job_ask(j, b, &r, l);
}

static void ask_broker(struct job *j, const struct admin_broker *b, struct locating *l)
{
    bool is_named = l->is_offset_id && slice_eq(b->address, addr_text_of(j, &l->host));
    if (l->step == STEP_UNIQUE_KEY) message_ask_copies(j, b, l->topic, l->id, l);
    if (l->step == STEP_HELD_COPY) ask_why(j, b, l);
    if (l->step == (is_named ? STEP_NAMED_BROKER : STEP_ANY_BROKER) && l->is_offset_id)
        message_ask_view(j, b, l->topic, l->log_offset, l);
}

static void ask_newest_copy(struct job *j, const struct reply *r, struct locating *l)
{
    struct why why;
    int64_t newest = -1;
    if (!job_read(j, r, &why_bean, &why)) return;
    for (size_t i = 0; i < why.copies.count; i++) {
        int64_t at = why.copies.items[i].log_offset;
        if (at > newest && at < l->held_end) newest = at;
    }
    if (newest >= 0) message_ask_view(j, &r->broker, l->topic, newest, l);
}

/* A broker that has nothing says so with an error. A guess may hit a record of another topic, and
 * be refused for that. */
static bool is_failure(const struct locating *l, const struct reply *r)
{
    if (!r->code || r->code == ERR_NOT_SUPPORTED || l->step > STEP_UNIQUE_KEY) return false;
    return r->heard.code != RESPONSE_QUERY_NOT_FOUND && r->heard.code != RESPONSE_SYSTEM_ERROR;
}

static bool is_wanted(const struct locating *l, const struct message *m)
{
    if (l->step != STEP_ANY_BROKER) return true;
    return m->log_offset == l->log_offset && addr_eq(&m->store_host, &l->host) &&
           copy_is_of_topic(m, l->topic);
}

/* Returns the oldest record in the first reply that has one, or NULL. */
static struct found *choose_record(struct job *j, struct locating *l)
{
    struct found *chosen = NULL;
    for (size_t i = 0; i < j->replies.list.count; i++) {
        const struct reply *r = j->replies.list.items[i];
        struct founds all = {0};
        if (is_failure(l, r) && !l->failure) l->failure = r;
        if (r->code || chosen) continue;
        if (l->step == STEP_HELD_COPY) {
            ask_newest_copy(j, r, l);
            continue;
        }
        messages_append(j, &r->broker, r->body, &all);
        for (struct found *f = all.list.items; all.list.count--; f++)
            if (is_wanted(l, &f->message) &&
                (!chosen || f->message.log_offset < chosen->message.log_offset))
                chosen = f;
    }
    return chosen;
}

static const struct found *choose_inner(struct job *j, const struct found *batch, int32_t number)
{
    struct founds inner = {0};
    struct opening opening;
    if (!(batch->message.sys_flag & SYS_FLAG_INNER_BATCH)) return NULL;
    opening_begin(&opening);
    message_unpack(j, &opening, batch, &inner);
    if ((size_t)number > inner.list.count || inner.list.items[number - 1].wrong.p) return NULL;
    return &inner.list.items[number - 1];
}

static void take_replies(struct job *j);

/* The message may be on a broker that has failed, so "not found" would be a guess then. */
static void ask_next(struct job *j, struct locating *l)
{
    for (; l->step < STEP_NONE && !(l->failure && l->failure->silent); l->step++) {
        for (size_t i = 0; i < j->brokers.list.count; i++)
            ask_broker(j, &j->brokers.list.items[i].broker, l);
        if (!j->asked.list.count) continue;
        job_wait(j, take_replies);
        return;
    }
    struct reply *failure = (struct reply *)l->failure;
    if (failure) {
        job_end_with(j, &(struct replies){{&failure, 1}});
    } else {
        l->done(j, NULL);
    }
}

static void take_replies(struct job *j)
{
    struct locating *l = (struct locating *)j->replies.list.items[0]->tag;
    job_keep(j); /* Records that fill the arena must leave room for the result. */
    struct found *f = choose_record(j, l);
    if (!f) {
        l->step++;
        ask_next(j, l);
        return;
    }
    if (l->step == STEP_VIEW_COPY && copy_is_recall(&f->message) &&
        f->message.log_offset < l->held_end) {
        l->held_end = f->message.log_offset;
        l->is_recalled |= !copy_number(&f->message, "TIMER_ROLL_TIMES");
        l->step = STEP_HELD_COPY;
        ask_next(j, l);
        return;
    }
    f->is_recalled = l->is_recalled;
    if (l->failure) job_good(j, l->failure);
    l->done(j, l->inner_number ? choose_inner(j, f, l->inner_number) : f);
}

void message_locate(struct job *j, struct slice topic, struct slice id, message_located *done)
{
    struct locating *l = job_take(j, sizeof *l);
    struct slice number = id;
    *l = (struct locating){
        .topic = topic, .id = id, .record_id = id, .held_end = INT64_MAX, .done = done};
    slice_split(&number, '-', &l->record_id);
    err_t e = offset_id_parse(l->record_id, &l->host, &l->log_offset);
    bool is_inner = slice_to_i32(number, &l->inner_number) && l->inner_number > 0;
    l->is_offset_id = !e && l->log_offset >= 0 && (is_inner || l->record_id.n == id.n);
    if (!l->is_offset_id) l->inner_number = 0;
    err_drop(e, "the id may be a unique key");
    ask_next(j, l);
}
