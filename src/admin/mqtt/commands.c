/* commands.c: the rows of `mqtt` and `why mqtt`. */
#include "admin/mqtt/mqtt.h"

#include "admin/loss/loss.h"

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
    PARAM_DRY_RUN,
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

#define SHAPE_CONNECTION                                                                           \
    "address user keepAliveSeconds:int protocol sinceMs:time expirySeconds:int expiresMs:time"
#define SHAPE_SESSION                                                                              \
    SHAPE_CONNECTION " clientId! connected:bool! subscriptions:int! queued:int! inFlight:int! "    \
                     "dropped:int! hasWill:bool!"
#define SHAPE_FILTERS                                                                              \
    "filters:[filter! qos:int! noLocal:bool! sharedMembers:int sharedQueued:int note]"
#define SHAPE_DROPS "drops:[reason! count:int!]"
#define API_WHERE API_CLUSTER, API_BROKER
/* A client id may be any text, even "..", so it is never part of a path. */
#define API_CLIENT_ID                                                                              \
    API_PARAM("clientId", API_TEXT, .is_required = true, .help = "MQTT client id.")
#define API_PAGING                                                                                 \
    {"limit", API_RANGE(1, API_PAGE_SIZE_MAX)},                                                    \
        API_PARAM("cursor", .pattern = API_TOKEN_PATTERN, .max = 8192)
#define API_LEVEL "([^/+#]*|[+])"

const struct command mqtt_commands[] = {
    {.name = "mqtt status",
     .params = status_params,
     .start = mqtt_show_status,
     .timeout_ms = TIMEOUT_MS,
     .summary = "Show which broker holds the MQTT sessions, with its totals and limits.",
     .help = "Show which broker holds the MQTT sessions, its totals, dropped messages and\n"
             "limits, and what each master has yet to pass on. Counters start at 0 when\n"
             "that broker recovers the sessions. The exit status is 1 if it has failed or\n"
             "cannot be reached.\n",
     .result =
         "message! state! sessionBroker gateways:int clients:int sessions:int subscriptions:int "
         "queued:int inFlight:int retained:int retainedBytes:int received:int sent:int "
         "unmatched:int refusedPublishes:int connects:int refusedConnects:int protocolErrors:int "
         "wills:int stateBytes:int recoveries:int checkpoints:int replayBytes:int " SHAPE_DROPS
         " limits:[limit! usedPercent:int refused:int! settings!] brokers:[cluster brokerName "
         "brokerAddr! state! sessionBroker feedBacklogBytes:int! outboxBacklog:int! problem]!",
     .routes = API_ROUTES({"GET", "/mqtt", "getMqttStatus", API_PARAMS(API_WHERE)})},
    {.name = "mqtt clients",
     .params = sessions_params,
     .start = mqtt_list_clients,
     .timeout_ms = TIMEOUT_MS,
     .summary = "List the connected MQTT clients of all gateways.",
     .result = "clients:[" SHAPE_SESSION "]! nextCursor",
     .routes = API_ROUTES({"GET", "/mqtt/clients", "listMqttClients",
                           API_PARAMS({"prefix", API_TEXT}, API_PAGING, API_WHERE)})},
    {.name = "mqtt sessions",
     .params = sessions_params,
     .start = mqtt_list_sessions,
     .timeout_ms = TIMEOUT_MS,
     .summary = "List the MQTT sessions, with or without a connection.",
     .result = "sessions:[" SHAPE_SESSION "]! nextCursor",
     .routes = API_ROUTES({"GET", "/mqtt/sessions", "listMqttSessions",
                           API_PARAMS({"prefix", API_TEXT}, API_PAGING, API_WHERE)})},
    {.name = "mqtt session",
     .params = session_params,
     .start = mqtt_show_session,
     .timeout_ms = TIMEOUT_MS,
     .summary = "Show one MQTT session: its subscriptions, queue, drops and will.",
     .result = "message! cause! " SHAPE_SESSION
               " inFlightMax:int waitsFor! willTopic lastDisconnect rocketmqTopic " SHAPE_FILTERS
               "! " SHAPE_DROPS "!",
     .routes = API_ROUTES(
         {"GET", "/mqtt/session", "getMqttSession", API_PARAMS(API_CLIENT_ID, API_WHERE)})},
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
             "  skylark admin mqtt retained 'meters/+/power'\n",
     .result = "retained:[topic! qos:int! payloadBytes:int! clientId payload payloadBase64 "
               "rocketmqTopic expiresMs:time]! nextCursor",
     .routes =
         API_ROUTES({"GET", "/mqtt/retained", "listMqttRetained",
                     API_PARAMS({"filter", API_TEXT, .pattern = "^(" API_LEVEL "/)*([^/+#]*|[+#])$",
                                 .help = "MQTT topic filter, such as meters/+/power."},
                                API_PAGING, API_WHERE)})},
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
             "  skylark admin mqtt kick meter-7 --discard\n",
     .result = "message! clientId! wasConnected:bool! discarded:bool!" SHAPE_LOSSES,
     .routes =
         API_ROUTES({"POST", "/mqtt/kick", "kickMqttClient",
                     API_PARAMS(API_CLIENT_ID, {"discard", API_BOOLEAN}, API_WHERE, API_DRY_RUN)})},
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
             "  skylark admin why mqtt display-3 meters/7/power\n",
     .result = "message! cause! " SHAPE_CONNECTION
               " clientId connected:bool subscriptions:int queued:int inFlight:int dropped:int "
               "hasWill:bool inFlightMax:int waitsFor willTopic lastDisconnect "
               "rocketmqTopic " SHAPE_FILTERS " " SHAPE_DROPS,
     .routes = API_ROUTES(
         {"GET", "/why/mqtt", "explainMqttClient",
          API_PARAMS(API_CLIENT_ID,
                     {"topic", API_TEXT, .pattern = "^[^+#]+$", .help = "MQTT topic name."},
                     API_WHERE)})},
    {.name = NULL},
};
