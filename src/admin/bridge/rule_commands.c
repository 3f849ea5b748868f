/* rule_commands.c: the options and the help of `rule`. */
#include "admin/bridge/bridge.h"
#include "admin/loss/loss.h"

static void create_rule(struct job *j)
{
    bridge_create(j, BRIDGE_RULE);
}

static void update_rule(struct job *j)
{
    bridge_update(j, BRIDGE_RULE);
}

static const struct param delete_params[] = {
    BRIDGE_NAME, BRIDGE_CLUSTER, PARAM_DRY_RUN, {.name = NULL}};

static void delete_rule(struct job *j)
{
    bridge_switch(j, BRIDGE_RULE, "delete");
}

static void pause_rule(struct job *j)
{
    bridge_switch(j, BRIDGE_RULE, "pause");
}

static void resume_rule(struct job *j)
{
    bridge_switch(j, BRIDGE_RULE, "resume");
}

static void list_rules(struct job *j)
{
    bridge_list(j, BRIDGE_RULE);
}

static void show_rule(struct job *j)
{
    bridge_status(j, BRIDGE_RULE);
}

#define RULE_OPTIONS                                                                               \
    {"topic", NULL, PARAM_VALUE, "TOPIC", "Topic to read; cannot be changed later."},              \
        {"tags", NULL, PARAM_VALUE, "EXPRESSION",                                                  \
         "Only messages with these tags, as in \"paid || sent\"."},                                \
        {"sql", NULL, PARAM_VALUE, "EXPRESSION",                                                   \
         "Only messages whose properties match this SQL92 filter."},                               \
        {"pattern", NULL, PARAM_VALUE, "JSON",                                                     \
         "Only messages that match this EventBridge pattern."},                                    \
        {"pattern-file", NULL, PARAM_VALUE, "FILE", "Read the pattern from a file."},              \
        {"path", NULL, PARAM_VALUE, "PATH",                                                        \
         "Deliver this part of the event, as in $.data.order."},                                   \
        {"template", NULL, PARAM_VALUE, "TEXT",                                                    \
         "Deliver this text, with each ${$.path} and ${name} filled in."},                         \
        {"template-file", NULL, PARAM_VALUE, "FILE", "Read the template from a file."},            \
        {"template-type", NULL, PARAM_VALUE, "json|text",                                          \
         "What the template makes, which decides how values are escaped."},                        \
        {"values", NULL, PARAM_VALUE, "JSON", "An object with the path of each ${name}."},         \
        {"target-topic", NULL, PARAM_VALUE, "TOPIC", "Deliver to this topic."},                    \
        {"url", NULL, PARAM_VALUE, "URL",                                                          \
         "Deliver to this endpoint, whose host must be in ruleAllowedHosts."},                     \
        {"method", NULL, PARAM_VALUE, "METHOD", "HTTP method (default POST)."},                    \
        {"headers", NULL, PARAM_VALUE, "JSON", "An object of HTTP headers."},                      \
        {"secret-headers", NULL, PARAM_VALUE, "JSON",                                              \
         "An object of HTTP headers whose values are never shown; visible to other users of this " \
         "machine."},                                                                              \
        {"secret-headers-file", NULL, PARAM_VALUE, "FILE", "Read that object from a file."},       \
        {"secret-headers-env", NULL, PARAM_VALUE, "VARIABLE",                                      \
         "Read that object from an environment variable."},                                        \
        {"format", NULL, PARAM_VALUE, "FORMAT",                                                    \
         "Form of a call: raw (default), cloudevents or cloudevents-structured."},                 \
        {"secret", NULL, PARAM_VALUE, "TEXT",                                                      \
         "Signing secret, whsec_...; visible to other users of this machine (default: a new "      \
         "one)."},                                                                                 \
        {"secret-file", NULL, PARAM_VALUE, "FILE", "Read the signing secret from a file."},        \
        {"secret-env", NULL, PARAM_VALUE, "VARIABLE",                                              \
         "Read the signing secret from an environment variable."},                                 \
        {"timeout-ms", NULL, PARAM_VALUE, "MS", "Timeout of one call (default 10000)."},           \
        {"concurrency", NULL, PARAM_VALUE, "N", "Calls at once on each broker (default 8)."},      \
        {"ordered", NULL, PARAM_VALUE, "true|false",                                               \
         "Keep the order of each message group (default: true for a FIFO topic)."},                \
        {"max-attempts", NULL, PARAM_VALUE, "N",                                                   \
         "Attempts before a message becomes a dead letter (default 16)."},                         \
    {                                                                                              \
        "from", NULL, PARAM_VALUE, "latest|earliest", "Where a new rule starts (default latest)."  \
    }

static const struct param create_params[] = {
    BRIDGE_NAME, RULE_OPTIONS, BRIDGE_PAUSED, BRIDGE_CLUSTER, {.name = NULL},
};
static const struct param update_params[] = {
    BRIDGE_NAME,
    RULE_OPTIONS,
    {"new-secret", NULL, PARAM_SWITCH, NULL, "Replace the signing secret, and print the new one."},
    BRIDGE_UNSET,
    BRIDGE_CLUSTER,
    {.name = NULL},
};
static const struct param test_params[] = {
    {"name", NULL, PARAM_MORE, "NAME", NULL},
    {"body", NULL, PARAM_VALUE, "TEXT", "Body of the sample message."},
    {"body-file", NULL, PARAM_VALUE, "FILE", "Read the body from a file."},
    {"tag", NULL, PARAM_VALUE, "TAG", "Tag of the sample."},
    {"keys", NULL, PARAM_VALUE, "TEXT", "Keys of the sample, separated by spaces."},
    {"message-group", NULL, PARAM_VALUE, "TEXT", "Message group of the sample."},
    {"properties", NULL, PARAM_VALUE, "JSON", "An object with the sample's properties."},
    RULE_OPTIONS,
    BRIDGE_CLUSTER,
    {.name = NULL},
};

#define API_RULE_OPTIONS                                                                           \
    {"tags"}, {"sql", API_LONG_TEXT}, {"pattern", API_LONG_TEXT}, {"path"},                        \
        {"template", API_LONG_TEXT}, {"templateType", .choices = "json|text"},                     \
        {"values", API_LONG_TEXT}, {"targetTopic", API_NAME_RULE}, {"url", .max = 8192},           \
        {"method", .max = 16}, {"headers", API_LONG_TEXT},                                         \
        {"secretHeaders", API_LONG_TEXT, .shown_as = "--secret-headers-file FILE",                 \
         .help = "A JSON object of HTTP headers whose values are never shown."},                   \
        {"format", .choices = "raw|cloudevents|cloudevents-structured"},                           \
        {"secret", .shown_as = "--secret-file FILE",                                               \
         .help = "Signing secret, whsec_... (default: a new one)."},                               \
        {"timeoutMs", API_RANGE(1, INT32_MAX)}, {"concurrency", API_RANGE(1, INT32_MAX)},          \
        {"ordered", API_BOOLEAN}, {"maxAttempts", API_RANGE(1, INT32_MAX)},                        \
        {"from", .choices = "latest|earliest"}, API_CLUSTER
#define API_SAMPLE                                                                                 \
    {"body", API_LONG_TEXT, .is_required = true, .may_be_empty = true}, {"tag"}, {"keys"},         \
        {"messageGroup"}, API_PARAM("properties", API_LONG_TEXT)

const struct command rule_commands[] = {
    {.name = "rule list",
     .params = bridge_list_params,
     .start = list_rules,
     .hints = bridge_hints,
     .summary = "List rules with their state and lag.",
     .result = "rules:[name! state! topic target lag:int delivered:int deadLetters:int owner "
               "outOfSync reason]!",
     .routes =
         API_ROUTES({"GET", "/rules", "listRules", API_PARAMS(API_CLUSTER), .list = "rules"})},
    {.name = "rule status",
     .params = bridge_status_params,
     .start = show_rule,
     .hints = bridge_hints,
     .redraws = true,
     .summary = "Show a rule's definition, lag and last error.",
     .help = "Show a rule's definition, lag and last error. Numbers are totals of all brokers;\n"
             "they are unknown while one of them does not report. Counts of messages begin at\n"
             "each broker's start.\n"
             "\n"
             "Example:\n"
             "  skylark admin rule status paid\n",
     .result = SHAPE_BRIDGE_DEFINITION
     " topic? tags? sql? pattern? path? template? templateType? values? targetTopic? url? method? "
     "headers? secretHeaders? format? secret? timeoutMs:int? concurrency:int? ordered:bool? "
     "maxAttempts:int? from? " SHAPE_RULE_TOTALS " " SHAPE_BRIDGE_BROKERS,
     .routes = API_ROUTES({"GET", "/rules/{name}", "getRule", API_BRIDGE_PARAMS},
                          {"GET", "/rules/{name}/status", "getRuleStatus", API_BRIDGE_PARAMS})},
    {.name = "rule create",
     .params = create_params,
     .start = create_rule,
     .hints = bridge_hints,
     .timeout_ms = BRIDGE_CHANGE_TIMEOUT_MS,
     .summary = "Route a topic's messages to a topic or an HTTP endpoint.",
     .help = "Route the messages of --topic to --target-topic or --url. At most one of --tags,\n"
             "--sql and --pattern filters them, and one of --path and --template transforms them.\n"
             "A URL needs a Super user. Calls are signed; without --secret, a secret is generated\n"
             "and printed once.\n"
             "\n"
             "Examples:\n"
             "  skylark admin rule create paid --topic Orders --tags paid --target-topic Invoices\n"
             "  skylark admin rule create notify --topic Orders --url https://example.com/hook\n",
     .result = "secret? warning? " SHAPE_BRIDGE_CHANGED,
     .routes =
         API_ROUTES({"POST", "/rules", "createRule",
                     API_PARAMS(API_BRIDGE_NAME, API_TOPIC, API_BRIDGE_PAUSED, API_RULE_OPTIONS),
                     .one_of = "targetTopic|url", .creates = true})},
    {.name = "rule update",
     .params = update_params,
     .start = update_rule,
     .hints = bridge_hints,
     .timeout_ms = BRIDGE_CHANGE_TIMEOUT_MS,
     .summary = "Change a rule, or repair its copies on the brokers.",
     .help = "Change a rule.\n"
             "Options that are not given stay. Without options, it copies the newest definition\n"
             "to the masters on which it is missing or differs. The caller becomes the owner.\n"
             "A new filter, transform or target replaces the old one. Stored secrets are not kept\n"
             "for another host: give them again, or add --new-secret.\n"
             "\n"
             "Example:\n"
             "  skylark admin rule update paid --sql 'amount > 100' --unset max-attempts\n",
     .result = "secret? warning? " SHAPE_BRIDGE_CHANGED,
     .routes =
         API_ROUTES({"PATCH", "/rules/{name}", "updateRule",
                     API_PARAMS(API_BRIDGE_NAME, {"newSecret", API_BOOLEAN}, API_BRIDGE_UNSET,
                                API_RULE_OPTIONS)},
                    {"POST", "/rules/{name}/repair", "repairRule", API_BRIDGE_PARAMS,
                     .summary = "Copy a rule to the masters on which it is missing or differs."})},
    {.name = "rule test",
     .params = test_params,
     .start = bridge_try_rule,
     .hints = bridge_hints,
     .summary = "Show what a rule makes of a sample message.",
     .help = "Show whether a sample message passes a rule's filter, and what would be delivered.\n"
             "Give the name of a rule, or the options of 'rule create'. Nothing is stored, and no\n"
             "endpoint is called.\n"
             "\n"
             "Examples:\n"
             "  skylark admin rule test paid --body '{\"amount\":120}' --tag paid\n"
             "  skylark admin rule test --topic A --target-topic B --path '$.data.id' --body "
             "'{\"id\":7}'\n",
     .result = "outcome! reason? targetTopic? method? url? headers? properties? body? bodyBase64?",
     .routes = API_ROUTES(
         {"POST", "/rules/{name}/test", "testRule",
          API_PARAMS(API_BRIDGE_NAME, API_SAMPLE, API_CLUSTER)},
         {"POST", "/rule-tests", "testRuleDraft",
          API_PARAMS(API_TOPIC, API_SAMPLE, API_RULE_OPTIONS), .one_of = "targetTopic|url",
          .summary = "Show what a rule that is not stored would make of a sample message."})},
    {.name = "rule pause",
     .params = bridge_name_params,
     .start = pause_rule,
     .hints = bridge_hints,
     .timeout_ms = BRIDGE_CHANGE_TIMEOUT_MS,
     .summary = "Stop delivering; messages wait in the topic.",
     .result = SHAPE_BRIDGE_CHANGED,
     .routes = API_ROUTES({"POST", "/rules/{name}/pause", "pauseRule", API_BRIDGE_PARAMS})},
    {.name = "rule resume",
     .params = bridge_name_params,
     .start = resume_rule,
     .hints = bridge_hints,
     .timeout_ms = BRIDGE_CHANGE_TIMEOUT_MS,
     .summary = "Continue a paused rule.",
     .result = SHAPE_BRIDGE_CHANGED,
     .routes = API_ROUTES({"POST", "/rules/{name}/resume", "resumeRule", API_BRIDGE_PARAMS})},
    {.name = "rule delete",
     .params = delete_params,
     .start = delete_rule,
     .hints = bridge_hints,
     .timeout_ms = BRIDGE_CHANGE_TIMEOUT_MS,
     .asks = "deletes the rule, with its position and pending retries:",
     .summary = "Delete a rule and its group. Its dead letters stay.",
     .result = SHAPE_BRIDGE_CHANGED SHAPE_LOSSES,
     .routes = API_ROUTES({"DELETE", "/rules/{name}", "deleteRule",
                           API_PARAMS(API_BRIDGE_NAME, API_CLUSTER, API_DRY_RUN)})},
    {.name = NULL},
};
