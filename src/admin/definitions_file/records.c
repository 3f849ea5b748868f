/* records.c: reads and writes the brokers' records of applied files, for --changes-of. */
#include "admin/definitions_file/plan.h"

#include "base/text.h"

/* The replicas of a cluster may all start at once, and each round has a winner. */
enum { SAVE_ATTEMPTS_MAX = 20, SAVE_PAUSE_MAX_MS = 200 };

static void ask_records(struct job *j, job_phase *next)
{
    const struct file_plan *plan = j->state;
    admin_restart_deadline(j->admin);
    INVENTORY_EACH(&plan->inventory, h) {
        h->record = NULL;
        if (h->is_skylark && h->writer && !h->failure && !h->member.id)
            job_ask(j, &h->member.broker, &(struct request){REQUEST_GET_APPLIED_FILES}, h);
    }
    job_wait(j, next);
}

/* A record that cannot be read must not count as an empty one. */
static err_t read_records(struct job *j)
{
    for (size_t i = 0; i < j->replies.list.count; i++) {
        const struct reply *r = j->replies.list.items[i];
        struct holder *h = (struct holder *)r->tag;
        if (r->code == ERR_NOT_SUPPORTED || reply_is_refusal(r)) continue;
        h->record = job_take(j, sizeof *h->record);
        err_t e = r->code ? err_new(r->code, "%.*s", SLICE_ARG(r->text))
                          : applied_files_decode(r->body, h->record);
        if (e) return err_in(e, "read the applied files of %.*s", SLICE_ARG(r->broker.name));
    }
    return NULL;
}

/* Returns the newest record of the brokers that share this writer, or of all for NULL. */
static const struct applied_files *find_newest(const struct file_plan *plan,
                                               const struct holder *writer)
{
    const struct applied_files *newest = NULL;
    INVENTORY_EACH(&plan->inventory, h) {
        if (!h->record || (writer && h->writer != writer)) continue;
        if (!newest || h->record->revision > newest->revision) newest = h->record;
    }
    return newest;
}

/* --- a source that the record does not know --- */

/* Official clients create groups with the defaults, and topics with 4 or 8 queues. */
static bool may_be_auto_created(const struct decl *copy)
{
    const struct decl_schema *schema = &decl_schemas[copy->kind];
    if (copy->kind != DECL_TOPIC && copy->kind != DECL_GROUP) return false;
    for (size_t i = 0; i < schema->field_count; i++) {
        bool is_queue_count = copy->kind == DECL_TOPIC && schema->fields[i].type == VALUE_NUMBER;
        if (is_queue_count && slice_eq(copy->values[i], SLICE("4"))) continue;
        if (!slice_eq(copy->values[i], slice_text(schema->fields[i].fallback))) return false;
    }
    return true;
}

/* Every new broker has its settings and its first user, so these prove no earlier apply. */
static bool shows_earlier_use(const struct file_plan *plan, const struct decl *copy)
{
    return copy->kind != DECL_SETTING && (plan->assumes_applied || !may_be_auto_created(copy)) &&
           !(copy->kind == DECL_USER && file_protects_user(plan, copy));
}

static bool has_topics(const struct holder *h)
{
    const struct decl_list *topics = &h->set.lists[DECL_TOPIC];
    for (size_t i = 0; i < topics->count; i++) {
        if (!topics->items[i].is_unlisted) return true;
    }
    return false;
}

static bool was_configured(const struct file_plan *plan, const struct holder *h,
                           const struct decl *copy)
{
    const struct decl *usual = decl_find(&plan->inventory.known_settings, copy->kind, copy->name);
    return usual && !slice_eq(usual->values[0], copy->values[0]) && has_topics(h);
}

/* A release without records may have applied the file, so what exists counts as applied. If the
 * caller knows that it has, an operator has deleted the items that are missing. */
static struct decl_list list_adopted(const struct file_plan *plan, const struct holder *writer,
                                     const struct history *history)
{
    struct decl_list applied = {0}, configured = {0};
    bool was_used = false;
    for (enum decl_kind kind = 0; kind < DECL_KINDS; kind++) {
        const struct decl_list *wanted = &plan->file.set.lists[kind];
        for (size_t i = 0; i < wanted->count; i++) {
            const struct decl *item = &wanted->items[i],
                              *copy = file_find_shared(plan, writer, item);
            if (item->is_partial || history_has_item(history, item)) continue;
            if (copy || plan->assumes_applied) *DECL_APPEND(plan->arena, applied) = *item;
            if (!copy) continue;
            was_used |= shows_earlier_use(plan, copy);
            if (was_configured(plan, writer, copy)) *DECL_APPEND(plan->arena, configured) = *item;
        }
    }
    return was_used ? applied : configured;
}

/* Brokers that keep no record use that of the others. */
static struct history make_history(const struct file_plan *plan, const struct holder *writer)
{
    const struct applied_files *record = find_newest(plan, writer) ?: find_newest(plan, NULL);
    struct history history = plan->history;
    history_set_record(&history, record ? *record : (struct applied_files){0});
    if (history.is_new) history_adopt(&history, list_adopted(plan, writer, &history), plan->arena);
    return history;
}

static void end_reading(struct job *j)
{
    struct file_plan *plan = j->state;
    err_t e = read_records(j);
    if (e) {
        job_fail(j, e);
        return;
    }
    INVENTORY_EACH(&plan->inventory, h) {
        if (h->writer == h) h->history = make_history(plan, h);
    }
    if (!find_newest(plan, NULL))
        *DECL_APPEND(plan->arena, plan->file.warnings) =
            SLICE("existing definitions stay as they are, because a record of the last file needs "
                  "a Super user and a Skylark broker newer than 0.3.0");
    plan->next(j);
}

void file_read_history(struct job *j, job_phase *next)
{
    struct file_plan *plan = j->state;
    plan->next = next;
    if (!plan->source.p) {
        next(j);
        return;
    }
    plan->history = history_of_file(&plan->file.set, plan->source, plan->arena);
    if (plan->history.file.part_count > APPLIED_PARTS_MAX)
        job_fail(j, err_new(ERR_CONFIG, "the file has more than %d items and values to record",
                            APPLIED_PARTS_MAX));
    else
        ask_records(j, end_reading);
}

/* --- saving --- */

static void begin_saving(struct job *j);

static void end_saving(struct job *j)
{
    struct file_plan *plan = j->state;
    for (size_t i = 0; i < j->replies.list.count; i++) {
        const struct reply *r = j->replies.list.items[i];
        const struct holder *h = r->tag;
        if (text_contains(r->text, APPLIED_CONFLICT) && ++plan->save_attempts < SAVE_ATTEMPTS_MAX) {
            job_pause(j, (int64_t)(random_u64(&j->random) % SAVE_PAUSE_MAX_MS), begin_saving);
            return;
        }
        if (h->writer == h) job_good(j, r);
    }
    plan->next(j);
}

/* Each change of a record adds a source. A group that was down or is new gets a copy. */
static void put_record(struct job *j, const struct holder *writer)
{
    const struct file_plan *plan = j->state;
    const struct applied_files *newest = find_newest(plan, writer);
    struct buf body = BUF_EMPTY;
    if (!newest) return;
    struct history history = make_history(plan, writer);
    if (plan->is_sent) history_complete(&history, plan->arena);
    history.record.revision += history.record.sources != newest->sources;
    applied_files_encode(&history.record, &body);
    struct request r = {REQUEST_PUT_APPLIED_FILES, .body = buf_slice(&body)};
    INVENTORY_EACH(&plan->inventory, h) {
        if (h->writer == writer && h->record && h->record->revision < history.record.revision)
            job_ask(j, &h->member.broker, &r, h);
    }
    buf_done(&body);
}

static void put_records(struct job *j)
{
    const struct file_plan *plan = j->state;
    err_t e = read_records(j);
    if (e)
        job_note_failure(j, &(struct reply){plan->inventory.first->member.broker},
                         job_copy(j, slice_text(err_text(e))));
    INVENTORY_EACH(&plan->inventory, h) {
        if (!e && h->writer == h) put_record(j, h);
    }
    err_free(e);
    job_wait(j, end_saving);
}

static void begin_saving(struct job *j)
{
    ask_records(j, put_records);
}

void file_save_history(struct job *j, job_phase *next)
{
    struct file_plan *plan = j->state;
    plan->next = next;
    plan->save_attempts = 0;
    if (plan->source.p)
        begin_saving(j);
    else
        next(j);
}
