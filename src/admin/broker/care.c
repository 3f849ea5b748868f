/* What brokers are told to do: cleaning, permissions, cold reads, replicas. */
#include "admin/broker/broker.h"
#include "admin/loss/loss.h"
#include "base/units.h"
#include "codec/body/body_replicas.h"

static void on_done(struct job *j) { broker_end_changes(j, "done"); }

static void ask_code(struct job *j, int32_t code)
{
    j->changes_all_groups = true;
    struct request r = {.code = code};
    job_ask_all(j, &r, on_done);
}

static void ask_clean_queues(struct job *j) { ask_code(j, REQUEST_CLEAN_EXPIRED_CONSUMEQUEUE); }
static void ask_clean_topics(struct job *j) { ask_code(j, REQUEST_CLEAN_UNUSED_TOPIC); }
static void ask_delete_log(struct job *j) { ask_code(j, REQUEST_DELETE_EXPIRED_COMMITLOG); }
static void clean_queues(struct job *j) { job_brokers(j, ask_clean_queues); }
static void delete_log(struct job *j) { job_brokers(j, ask_delete_log); }

static void check_unused_topics(struct job *j)
{
    loss_add_change(j, (struct loss_change){.cleans_unused_topics = true});
    loss_check(j, ask_clean_topics);
}

static void clean_topics(struct job *j) { job_brokers(j, check_unused_topics); }

static const struct param clean_params[] = {
    {"brokerAddr", "b", PARAM_VALUE, "ADDR", "Only this broker."},
    {"cluster", "c", PARAM_VALUE, "CLUSTER", "All masters of this cluster (default: all masters)."},
    {.name = NULL},
};

/* --- permission to write, at the name servers --- */

static const struct column perm_columns[] = {{"namesrvAddr", CELL_TEXT}, {"topics", CELL_NUMBER}};

static void on_perm(struct job *j)
{
    struct replies all = j->replies;
    struct table *t = OUTCOME_TABLE(&j->outcome, "nameServers", perm_columns);
    for (size_t i = 0; i < all.list.count; i++) {
        const struct wipe_perm_reply_header *h = all.list.items[i]->heard.header;   /* that of 327 is alike */
        if (!job_good(j, all.list.items[i]) || !h) continue;
        row_text(t, all.list.items[i]->broker.address);
        row_number(t, h->wipe_topic_count);
    }
    job_end_with(j, &all);
}

static void change_perm(struct job *j, int32_t code, const struct header_kind *kind, const struct header_kind *heard)
{
    struct wipe_perm_header *h = job_take(j, sizeof *h);   /* that of 327 is alike */
    h->broker_name = slice_trim(job_param(j, "brokerName"));
    struct request r = {.code = code, .kind = kind, .header = h, .heard_kind = heard};
    job_ask_names(j, &r);
    job_wait(j, on_perm);
}

_Static_assert(sizeof(struct wipe_perm_header) == sizeof(struct add_perm_header) &&
               offsetof(struct wipe_perm_header, broker_name) == offsetof(struct add_perm_header, broker_name) &&
               offsetof(struct wipe_perm_reply_header, wipe_topic_count) == offsetof(struct add_perm_reply_header,
                                                                                     add_topic_count), "they are alike");

static void wipe_perm(struct job *j) { change_perm(j, REQUEST_WIPE_WRITE_PERM_OF_BROKER, &wipe_perm_kind, &wipe_perm_reply_kind); }
static void add_perm(struct job *j) { change_perm(j, REQUEST_ADD_WRITE_PERM_OF_BROKER, &add_perm_kind, &add_perm_reply_kind); }

static const struct param perm_params[] = {{"brokerName", "b", PARAM_NEEDED, "NAME",
    "Broker name."}, {.name = NULL}};

/* --- replicas --- */

static void ask_flush_offset(struct job *j)
{
    struct request r = {.code = REQUEST_RESET_MASTER_FLUSH_OFFSET, .kind = &reset_flush_offset_kind, .header = j->state};
    job_ask_all(j, &r, on_done);
}

static void reset_flush_offset(struct job *j)
{
    struct reset_flush_offset_header *h = job_take(j, sizeof *h);
    err_t e = param_i64(j->params, "offset", 0, &h->master_flush_offset);
    if (!e && (!param_has(j->params, "brokerAddr") || !param_has(j->params, "offset")))
        e = err_new(ERR_USAGE, "-b ADDR and -o OFFSET are required");
    j->state = h;
    if (e) job_fail(j, e);
    else job_brokers(j, ask_flush_offset);
}

static const struct param flush_params[] = {
    {"brokerAddr", "b", PARAM_VALUE, "ADDR", "Address of the slave."},
    {"offset", "o", PARAM_VALUE, "N", "Commit log offset up to which the master has flushed."},
    {.name = NULL},
};

static const struct column epoch_columns[] = {{"brokerName", CELL_TEXT}, {"brokerAddr", CELL_TEXT}, {"brokerId", CELL_NUMBER},
                                              {"epoch", CELL_NUMBER}, {"startOffset", CELL_NUMBER}, {"endOffset", CELL_NUMBER}};

static void on_epochs(struct job *j)
{
    struct replies all = j->replies;
    struct table *t = OUTCOME_TABLE(&j->outcome, "epochs", epoch_columns);
    for (size_t i = 0; i < all.list.count; i++) {
        struct log_epochs of;
        if (!job_read(j, all.list.items[i], &log_epochs_bean, &of)) continue;
        for (size_t k = 0; k < of.list.count; k++) {
            row_text(t, all.list.items[i]->broker.name);
            row_text(t, all.list.items[i]->broker.address);
            row_number(t, of.broker_id);
            row_number(t, of.list.items[k].epoch);
            row_number(t, of.list.items[k].start_offset);
            row_number(t, k + 1 < of.list.count ? of.list.items[k].end_offset : of.max_offset);   /* the last one is open */
        }
    }
    if (!table_rows(t)) j->failures = (struct admin_failures){.list = {NULL, 0}};   /* the error of one is told for all */
    job_end_with(j, &all);
}

/* A broker that was named by its name. */
static void ask_epochs(struct job *j)
{
    struct slice name = slice_trim(job_param(j, "brokerName"));
    struct request r = {.code = REQUEST_GET_BROKER_EPOCH_CACHE};
    size_t asked = 0;
    for (size_t i = 0; i < j->brokers.list.count; i++) {
        if (name.n && !slice_eq(name, j->brokers.list.items[i].broker.name)) continue;
        job_ask(j, &j->brokers.list.items[i].broker, &r, NULL);
        asked++;
    }
    if (asked) job_wait(j, on_epochs);
    else job_fail(j, err_new(ERR_NOT_FOUND,
        "there is no broker \"%.*s\"; 'skylark admin cluster status' lists the brokers",
                             SLICE_ARG(name)));
}

static void broker_epochs(struct job *j) { job_replicas(j, ask_epochs); }

static const struct param epoch_params[] = {
    {"clusterName", "c", PARAM_VALUE, "CLUSTER", "All brokers of this cluster."},
    {"brokerName", "b", PARAM_VALUE, "NAME", "Only brokers with this name."},
    PARAM_INTERVAL("i", "Repeat at this interval, in seconds, until interrupted."),
    PARAM_ROUNDS,
    {.name = NULL},
};

/* --- cold reads --- */

static const struct column cold_columns[] = {{"brokerName", CELL_TEXT}, {"brokerAddr", CELL_TEXT}, {"coldData", CELL_TEXT}};

static void on_cold(struct job *j)
{
    struct replies all = j->replies;
    struct table *t = OUTCOME_TABLE(&j->outcome, "brokers", cold_columns);
    for (size_t i = 0; i < all.list.count; i++) {
        if (!job_good(j, all.list.items[i])) continue;
        row_text(t, all.list.items[i]->broker.name);
        row_text(t, all.list.items[i]->broker.address);
        row_text(t, all.list.items[i]->body);
    }
    job_end_with(j, &all);
}

static void ask_cold(struct job *j)
{
    struct request r = {.code = REQUEST_GET_COLD_DATA_FLOW_CTR_INFO};
    job_ask_all(j, &r, on_cold);
}

static void cold_info(struct job *j) { job_brokers(j, ask_cold); }

static void ask_body(struct job *j, int32_t code, struct slice body)
{
    j->changes_all_groups = true;
    struct request r = {.code = code, .body = body};
    job_ask_all(j, &r, on_done);
}

static void ask_set_cold(struct job *j)
{
    struct slice threshold = slice_trim(job_param(j, "threshold"));
    int64_t bytes;
    if (size_parse(threshold, &bytes)) threshold = job_text(j, "%lld", (long long)bytes);
    ask_body(j, REQUEST_UPDATE_COLD_DATA_FLOW_CTR_CONFIG,
             job_text(j, "%.*s=%.*s\n", SLICE_ARG(slice_trim(job_param(j, "consumerGroup"))),
                      SLICE_ARG(threshold)));
}

static void ask_remove_cold(struct job *j) { ask_body(j, REQUEST_REMOVE_COLD_DATA_FLOW_CTR_CONFIG,
                                                      slice_trim(job_param(j, "consumerGroup"))); }
static void set_cold(struct job *j) { job_brokers(j, ask_set_cold); }
static void remove_cold(struct job *j) { job_brokers(j, ask_remove_cold); }

static void ask_read_mode(struct job *j)
{
    j->changes_all_groups = true;
    struct request r = {.code = REQUEST_SET_COMMITLOG_READ_MODE, .kind = &read_mode_kind, .header = j->state};
    job_ask_all(j, &r, on_done);
}

static void set_read_mode(struct job *j)
{
    struct read_mode_header *h = job_take(j, sizeof *h);
    err_t e = param_i32(j->params, "commitLogReadAheadMode", 0, &h->mode);
    j->state = h;
    if (e) job_fail(j, e);
    else job_brokers(j, ask_read_mode);
}

static const struct param cold_params[] = {BROKER_OR_CLUSTER, {.name = NULL}};
static const struct param set_cold_params[] = {
    BROKER_OR_CLUSTER,
    {"consumerGroup", "g", PARAM_NEEDED, "GROUP", "Consumer group name."},
    {"threshold", "v", PARAM_NEEDED, "BYTES", "Cold-read threshold of the group, in bytes."},
    {.name = NULL},
};
static const struct param remove_cold_params[] = {BROKER_OR_CLUSTER, {"consumerGroup", "g", PARAM_NEEDED, "GROUP",
    "Consumer group name."},
                                                  {.name = NULL}};
static const struct param mode_params[] = {
    BROKER_OR_CLUSTER,
    {"commitLogReadAheadMode", "m", PARAM_NEEDED, "0|1",
     "0: read-ahead on, 1: off. No effect on Skylark brokers."},
    {.name = NULL},
};

const struct command broker_care_commands[] = {
    {.name = "cleanExpiredCQ", .params = clean_params, .start = clean_queues,
     .summary = "Delete consume queue entries whose messages have expired.",
     .result = SHAPE_CHANGED},
    {.name = "cleanUnusedTopic", .params = clean_params, .start = clean_topics,
     .summary = "Delete the consume queues of topics that no longer exist.",
     .result = SHAPE_CHANGED SHAPE_LOSSES},
    {.name = "deleteExpiredCommitLog", .params = clean_params, .start = delete_log,
     .summary = "Delete expired commit log files now.", .result = SHAPE_CHANGED},
    {.name = "wipeWritePerm", .params = perm_params, .start = wipe_perm,
     .summary = "Remove a broker's write permission on the name servers.",
     .result = "nameServers:[namesrvAddr topics:int]"},
    {.name = "addWritePerm", .params = perm_params, .start = add_perm,
     .summary = "Restore a broker's write permission on the name servers.",
     .result = "nameServers:[namesrvAddr topics:int]"},
    {.name = "resetMasterFlushOffset", .params = flush_params, .start = reset_flush_offset,
     .summary = "Set the master flush offset on a slave.", .result = SHAPE_CHANGED},
    {.name = "getBrokerEpoch", .params = epoch_params, .start = broker_epochs,
     .summary = "Show the epochs of brokers in a failover group or in controller mode.",
     .result =
         "epochs:[brokerName brokerAddr brokerId:int epoch:int startOffset:int endOffset:int]"},
    {.name = "getColdDataFlowCtrInfo", .params = cold_params, .one_of = "brokerAddr|clusterName", .start = cold_info,
     .summary = "Show cold-read usage and thresholds of consumer groups.",
     .result = "brokers:[brokerName brokerAddr coldData]"},
    {.name = "updateColdDataFlowCtrGroupConfig", .params = set_cold_params, .one_of = "brokerAddr|clusterName", .start = set_cold,
     .summary = "Set a consumer group's cold-read threshold.", .result = SHAPE_CHANGED},
    {.name = "removeColdDataFlowCtrGroupConfig", .params = remove_cold_params, .one_of = "brokerAddr|clusterName", .start = remove_cold,
     .summary = "Remove a consumer group's own cold-read threshold.", .result = SHAPE_CHANGED},
    {.name = "setCommitLogReadAheadMode", .params = mode_params, .one_of = "brokerAddr|clusterName", .start = set_read_mode,
     .summary = "Set the commit log read-ahead mode of Java brokers.", .result = SHAPE_CHANGED},
    {.name = NULL},
};
