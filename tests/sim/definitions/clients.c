/* clients.c: what administrators, producers and consumers do, and what they learn from replies. */
#include "admin/cluster/repair_choice.h"
#include "codec/remoting/requests.h"
#include "codec/stored/record.h"
#include "failover/failover.h"
#include "failover/node.h"
#include "sim/definitions/editor.h"

enum { ELECTION_PAUSE_MS = 1500 };

/* Returns what follows the text; p is NULL if it does not occur. */
static struct slice find_after(struct slice all, const char *text)
{
    const uint8_t *at = all.n ? memmem(all.p, all.n, text, strlen(text)) : NULL;
    return at ? slice_skip(all, (size_t)(at - all.p) + strlen(text)) : (struct slice){0};
}

static bool is_success(const struct frame *reply)
{
    return reply && reply->code == RESPONSE_SUCCESS;
}

static bool denies_any_effect(const struct frame *reply)
{
    static const char *const reasons[] = {"cannot be changed", "cluster repair", "catching up"};
    if (find_after(reply->remark, " may ").p) return false;
    for (size_t i = 0; i < sizeof reasons / sizeof *reasons; i++)
        if (find_after(reply->remark, reasons[i]).p) return true;
    return reply->code != RESPONSE_SERVICE_NOT_AVAILABLE;
}

static void on_changed(struct editor *ed, const struct request *r, const struct frame *reply)
{
    struct change *c = r->subject;
    if (!is_success(reply)) {
        c->is_refused = reply && denies_any_effect(reply);
        return;
    }
    history_acknowledge_change(&ed->history, c);
    model_use(ed->model, "definitions", NULL);
}

void editor_change(struct editor *ed, int thing, int group, enum action action)
{
    struct request_text text = things[thing].kind->changes[action];
    if (!text.code || ed->history.change_count == CHANGES_MAX || !editor_find_leader(ed, group))
        return;
    struct change *c = history_add_change(&ed->history, thing, group, action);
    for (int i = 0; i < GROUPS; i++) {
        c->epochs[i] = editor_find_leader(ed, i) ? ed->epochs[i] : 0;
        c->known[i] = ed->history.known[thing][i];
    }
    log_info("sim.change request=%d group=%d name=%s number=%d", text.code, group,
             things[thing].name, c->number);
    editor_request(ed, text, (struct request){group, thing, c->number, on_changed, c});
}

static void on_read(struct editor *ed, const struct request *r, const struct frame *reply)
{
    if (!reply || reply->code == RESPONSE_SERVICE_NOT_AVAILABLE ||
        reply->code == RESPONSE_NO_PERMISSION)
        return;
    struct slice digits = find_after(reply->body, things[r->thing].kind->label);
    int number = 0;
    for (size_t i = 0; i < digits.n && digits.p[i] >= '0' && digits.p[i] <= '9'; i++)
        number = 10 * number + digits.p[i] - '0';
    ed->seen[r->thing][r->group] = number;
    history_observe(&ed->history, r->thing, r->group, r->number, number);
}

void editor_read(struct editor *ed, int thing, int group)
{
    ed->seen[thing][group] = -1;
    const struct host *leader = editor_find_leader(ed, group);
    /* A restored etcd can elect a replica that is behind. It takes no writes (F11). */
    if (!leader || (ed->is_restored && leader->failover->view.record.provisional.is_set)) return;
    editor_request(ed, things[thing].kind->read,
                   (struct request){group, thing, ++ed->history.now, on_read});
}

/* --- messages --- */

static void on_sent(struct editor *ed, const struct request *r, const struct frame *reply)
{
    struct probe_send *s = r->subject;
    if (reply) s->answered = ++ed->history.now;
    if (is_success(reply)) s->acknowledged = s->answered;
}

void editor_send(struct editor *ed, int thing, int group)
{
    if (ed->history.send_count == PROBES_MAX || !editor_find_leader(ed, group)) return;
    /* Field c names the template of an automatic topic. A key from the broker would contain the
     * process id. */
    const char *fields = things[thing].kind->changes[CREATE].code
                             ? "a=producers&b=@&c=none&d=1&e=0&f=0&g=1&h=0&i=UNIQ_KEY\1#"
                             : "a=producers&b=@&c=TBW102&d=1&e=0&f=0&g=1&h=0&i=UNIQ_KEY\1#";
    int id = ed->history.send_count;
    struct request r = {group, thing, id, on_sent, history_add_send(&ed->history, thing, group)};
    ed->history.sends[id].epoch = ed->epochs[group];
    editor_request(ed, (struct request_text){REQUEST_SEND_MESSAGE_V2, fields, "#"}, r);
}

static const struct request_text pull = {
    REQUEST_PULL_MESSAGE,
    "consumerGroup=TOOLS_CONSUMER&topic=@&queueId=0&queueOffset=#&maxMsgNums=32&sysFlag=4&"
    "commitOffset=0&suspendTimeoutMillis=0&subscription=*&subVersion=0&expressionType=TAG"};

static void on_pulled(struct editor *ed, const struct request *r, const struct frame *reply)
{
    if (!reply) return;
    struct message message;
    for (struct slice rest = reply->body; rest.n;
         rest = slice_skip(rest, record_read_size(&message))) {
        int32_t id;
        if (record_read(rest, &message) != RECORD_WHOLE || !slice_to_i32(message.body, &id) ||
            id < 0 || id >= ed->history.send_count) {
            ledger_fail(ed->ledger, "wrong: a consumer received a corrupt record");
            return;
        }
        ed->history.sends[id].is_found = true;
    }
    struct request next = *r;
    if (slice_to_i32(frame_get(reply, SLICE("nextBeginOffset")), &next.number) &&
        next.number > r->number && editor_find_leader(ed, r->group))
        editor_request(ed, pull, next);
}

void editor_pull_all(struct editor *ed, int thing, int group)
{
    if (editor_find_leader(ed, group))
        editor_request(ed, pull, (struct request){group, thing, 0, on_pulled});
}

/* --- repair --- */

static void on_repaired(struct editor *ed, const struct request *r, const struct frame *reply)
{
    (void)r;
    model_count(ed->model, "repairs", is_success(reply));
}

static void on_status(struct editor *ed, const struct request *r, const struct frame *reply)
{
    if (!reply || !find_after(reply->body, "\"needsRepair\":true").p ||
        !editor_find_leader(ed, r->group))
        return;
    if (!ed->restores && find_after(reply->body, "restored").p)
        ledger_fail(ed->ledger, "stuck: group %d takes an intact etcd for a restored one",
                    r->group);
    editor_request(ed, (struct request_text){REQUEST_REPAIR_DEFINITIONS},
                   (struct request){r->group, .done = on_repaired});
}

static void renew_group_record(struct editor *ed, int group)
{
    struct replication_status statuses[GROUP_HOSTS_MAX];
    struct repair_choice choice = {0};
    struct arena arena = ARENA_EMPTY;
    struct host *h = NULL;
    EACH_HOST(ed->model->groups[group], replica)
    {
        struct replication_status *status = &statuses[replica->index];
        *status = replication_status_blank;
        if (replica->failover) failover_status(replica->failover, &arena, status);
        if (repair_choice_add(&choice, replica->failover && !replica->frozen ? status : NULL))
            h = replica;
    }
    bool elects = h && repair_choice_is_needed(&choice) && repair_choice_is_safe(&choice, true);
    arena_done(&arena);
    if (!elects || sim_now_ms(ed->sim) < ed->next_election_ms[group]) return;
    ed->next_election_ms[group] = sim_now_ms(ed->sim) + ELECTION_PAUSE_MS;
    editor_request(ed, (struct request_text){REQUEST_REPLICA_COMMAND, "action=renew&replicaId=#"},
                   (struct request){group, .number = (int)host_status(h).id, .host = h});
}

void editor_repair(struct editor *ed, int group)
{
    renew_group_record(ed, group);
    if (!editor_find_leader(ed, group)) return;
    editor_request(ed, (struct request_text){REQUEST_GET_DEFINITIONS_STATUS},
                   (struct request){group, .done = on_status});
}
