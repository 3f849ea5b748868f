/* commands.c: the rows of `mqtt` and `why mqtt`. */
#include "admin/mqtt/mqtt.h"

enum { TIMEOUT_MS = 6000, KICK_TIMEOUT_MS = 10000 };

#define CLUSTER                                                                                    \
    {                                                                                              \
        "cluster", NULL, PARAM_VALUE, "CLUSTER", "The cluster, if several use MQTT."               \
    }
#define CLIENT_ID                                                                                  \
    {                                                                                              \
        "client-id", NULL, PARAM_WORD, "CLIENT_ID", NULL                                           \
    }
#define PAGING                                                                                     \
    {"limit", NULL, PARAM_VALUE, "N", "Rows to show, at most 1000 (default 100)."},                \
    {                                                                                              \
        "cursor", NULL, PARAM_VALUE, "CURSOR", "Continue at the nextCursor of the previous page."  \
    }

static const struct param status_params[] = {
    CLUSTER,
    PARAM_INTERVAL(NULL, "Repeat every S seconds."),
    PARAM_ROUNDS,
    {.name = NULL},
};
static const struct param sessions_params[] = {
    {"prefix", NULL, PARAM_VALUE, "TEXT", "Only client ids that start with this text."},
    PAGING,
    CLUSTER,
    {.name = NULL},
};
static const struct param retained_params[] = {
    {"filter", NULL, PARAM_MORE, "FILTER", NULL},
    PAGING,
    CLUSTER,
    {.name = NULL},
};
static const struct param session_params[] = {CLIENT_ID, CLUSTER, {.name = NULL}};
static const struct param kick_params[] = {
    CLIENT_ID,
    {"discard", NULL, PARAM_SWITCH, NULL,
     "Also delete the session, with its subscriptions and queued messages."},
    CLUSTER,
    {.name = NULL},
};
static const struct param why_params[] = {
    CLIENT_ID,
    {"topic", NULL, PARAM_MORE, "TOPIC", NULL},
    CLUSTER,
    {.name = NULL},
};

static bool keeps_session(const struct params *params)
{
    return !param_has(params, "discard");
}

const struct command mqtt_commands[] = {
    {.name = "mqtt status",
     .params = status_params,
     .start = mqtt_show_status,
     .timeout_ms = TIMEOUT_MS,
     .summary = "Show which broker holds the MQTT sessions, with its totals and limits.",
     .help = "Show which broker holds the MQTT sessions, its totals, dropped messages and\n"
             "limits, and what each master has yet to pass on. Counters start at 0 when\n"
             "that broker recovers the sessions. The exit status is 1 if it has failed or\n"
             "cannot be reached.\n"},
    {.name = "mqtt clients",
     .params = sessions_params,
     .start = mqtt_list_clients,
     .timeout_ms = TIMEOUT_MS,
     .summary = "List the connected MQTT clients of all gateways."},
    {.name = "mqtt sessions",
     .params = sessions_params,
     .start = mqtt_list_sessions,
     .timeout_ms = TIMEOUT_MS,
     .summary = "List the MQTT sessions, with or without a connection."},
    {.name = "mqtt session",
     .params = session_params,
     .start = mqtt_show_session,
     .timeout_ms = TIMEOUT_MS,
     .summary = "Show one MQTT session: its subscriptions, queue, drops and will."},
    {.name = "mqtt retained",
     .params = retained_params,
     .start = mqtt_list_retained,
     .timeout_ms = TIMEOUT_MS,
     .summary = "List the retained MQTT messages, with the start of each payload.",
     .help = "List the retained MQTT messages that match a topic filter, or all, with the\n"
             "first 256 bytes of each payload. Messages of a RocketMQ topic on which the\n"
             "caller has neither Sub nor Get are left out.\n"
             "\n"
             "Example:\n"
             "  skylark admin mqtt retained 'meters/+/power'\n"},
    {.name = "mqtt kick",
     .params = kick_params,
     .start = mqtt_kick_client,
     .timeout_ms = KICK_TIMEOUT_MS,
     .asks = "deletes the MQTT session",
     .is_harmless = keeps_session,
     .summary = "Disconnect an MQTT client, and optionally discard its session.",
     .help = "Disconnect an MQTT client. Its will is published, as after a lost connection.\n"
             "It may connect again; to keep it out, disable its user.\n"
             "\n"
             "Example:\n"
             "  skylark admin mqtt kick meter-7 --discard\n"},
    {.name = NULL},
};

const struct command why_mqtt_commands[] = {
    {.name = "why mqtt",
     .params = why_params,
     .start = mqtt_explain_session,
     .timeout_ms = TIMEOUT_MS,
     .summary = "Explain why an MQTT client gets no messages, or none of a topic.",
     .help = "Explain why an MQTT client gets no messages. With a topic, it also checks the\n"
             "user's permission, and lists the filters that match the topic or nearly do.\n"
             "\n"
             "Example:\n"
             "  skylark admin why mqtt display-3 meters/7/power\n"},
    {.name = NULL},
};
