/* The routes for MQTT. A client id may be any text, even "..", so it is never part of a path. */
#include "console/api/route.h"

#define WHERE API_CLUSTER, API_BROKER
#define CLIENT_ID                                                                                  \
    {                                                                                              \
        "clientId", API_TEXT, .is_required = true, .help = "MQTT client id."                       \
    }
#define PAGING                                                                                     \
    {"limit", API_RANGE(1, API_PAGE_SIZE_MAX)},                                                    \
    {                                                                                              \
        "cursor", .pattern = API_TOKEN_PATTERN, .max = 8192                                        \
    }
#define LEVEL "([^/+#]*|[+])"

#define SESSION                                                                                    \
    "address user keepAliveSeconds:int protocol sinceMs:time expirySeconds:int expiresMs:time "
#define COUNTS(mark)                                                                               \
    "clientId" mark " connected:bool" mark " subscriptions:int" mark " queued:int" mark            \
    " inFlight:int" mark " dropped:int" mark " hasWill:bool" mark " "
#define DROPS "drops:[reason! count:int!]"
#define DETAIL(mark)                                                                               \
    "message! cause! " SESSION COUNTS(                                                             \
        mark) "inFlightMax:int waitsFor" mark                                                      \
              " willTopic lastDisconnect rocketmqTopic filters:[filter! qos:int! noLocal:bool! "   \
              "sharedMembers:int sharedQueued:int note]" mark " " DROPS mark
#define SESSIONS(name) name ":[" SESSION COUNTS("!") "]! nextCursor"

const struct api_route api_mqtt_routes[] = {
    {"GET", "/mqtt", "getMqttStatus", "mqtt status", API_PARAMS(WHERE),
     "message! state! sessionBroker gateways:int clients:int sessions:int subscriptions:int "
     "queued:int inFlight:int retained:int retainedBytes:int received:int sent:int unmatched:int "
     "refusedPublishes:int connects:int refusedConnects:int protocolErrors:int wills:int "
     "stateBytes:int recoveries:int checkpoints:int replayBytes:int " DROPS
     " limits:[limit! usedPercent:int refused:int! settings!] brokers:[cluster brokerName "
     "brokerAddr! state! sessionBroker feedBacklogBytes:int! outboxBacklog:int! problem]!"},
    {"GET", "/mqtt/clients", "listMqttClients", "mqtt clients",
     API_PARAMS({"prefix", API_TEXT}, PAGING, WHERE), SESSIONS("clients")},
    {"GET", "/mqtt/sessions", "listMqttSessions", "mqtt sessions",
     API_PARAMS({"prefix", API_TEXT}, PAGING, WHERE), SESSIONS("sessions")},
    {"GET", "/mqtt/session", "getMqttSession", "mqtt session", API_PARAMS(CLIENT_ID, WHERE),
     DETAIL("!")},
    {"GET", "/mqtt/retained", "listMqttRetained", "mqtt retained",
     API_PARAMS({"filter", API_TEXT, .pattern = "^(" LEVEL "/)*([^/+#]*|[+#])$",
                 .help = "MQTT topic filter, such as meters/+/power."},
                PAGING, WHERE),
     "retained:[topic! qos:int! payloadBytes:int! clientId payload payloadBase64 rocketmqTopic "
     "expiresMs:time]! nextCursor"},
    {"POST", "/mqtt/kick", "kickMqttClient", "mqtt kick",
     API_PARAMS(CLIENT_ID, {"discard", API_BOOLEAN}, WHERE),
     "message! clientId! wasConnected:bool! discarded:bool!"},
    {"GET", "/why/mqtt", "explainMqttClient", "why mqtt",
     API_PARAMS(CLIENT_ID, {"topic", API_TEXT, .pattern = "^[^+#]+$", .help = "MQTT topic name."},
                WHERE),
     DETAIL("")},
    {NULL},
};
