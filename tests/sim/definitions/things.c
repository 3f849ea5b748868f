#include "sim/definitions/things.h"

#include "codec/remoting/requests.h"

#define TOPIC_FIELDS                                                                               \
    "topic=@&defaultTopic=TBW102&readQueueNums=1&writeQueueNums=1&perm=6&order=false&"             \
    "topicFilterType=SINGLE_TAG&topicSysFlag=#"
#define TOPIC_READ {REQUEST_GET_TOPIC_CONFIG, "topic=@"}, "\"topicSysFlag\":"

static const struct thing_kind topic = {
    {{REQUEST_UPDATE_AND_CREATE_TOPIC, TOPIC_FIELDS "&scope=cluster"},
     {REQUEST_UPDATE_AND_CREATE_TOPIC, TOPIC_FIELDS "&scope=cluster&keep=none"},
     {REQUEST_DELETE_TOPIC_IN_BROKER, "topic=@&scope=cluster"}},
    TOPIC_READ,
};

/* It is never deleted, and its update is that of mqadmin. */
static const struct thing_kind lasting_topic = {
    {{REQUEST_UPDATE_AND_CREATE_TOPIC, TOPIC_FIELDS "&scope=cluster"},
     {REQUEST_UPDATE_AND_CREATE_TOPIC, TOPIC_FIELDS}},
    TOPIC_READ,
};

/* Sends create it on each group. */
static const struct thing_kind automatic_topic = {{{0}}, TOPIC_READ};

static const struct thing_kind group = {
    {[CREATE] = {REQUEST_UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, "scope=cluster",
                 "{'groupName':'@','retryMaxTimes':#}"},
     [DELETE] = {REQUEST_DELETE_SUBSCRIPTIONGROUP, "groupName=@&scope=cluster"}},
    {REQUEST_GET_SUBSCRIPTIONGROUP_CONFIG, "group=@"},
    "\"retryMaxTimes\":",
};

static const struct thing_kind user = {
    {{REQUEST_AUTH_CREATE_USER, "username=@", "{'username':'@','password':'secret-#'}"},
     {REQUEST_AUTH_UPDATE_USER, "username=@", "{'username':'@','password':'secret-#'}"},
     {REQUEST_AUTH_DELETE_USER, "username=@"}},
    {REQUEST_AUTH_GET_USER, "username=@"},
    "secret-",
};

/* Two entries of one ACL, and two settings, are parts of one record. */
#define ACL_ENTRY(network)                                                                         \
    {[CREATE] =                                                                                    \
         {REQUEST_AUTH_CREATE_ACL, "subject=User:root",                                            \
          "{'subject':'User:root','policies':[{'policyType':'Custom','entries':[{'actions':"       \
          "['Pub'],'decision':'Allow','resource':'Topic:@','sourceIps':['" network "#']}]}]}"},    \
     [DELETE] = {REQUEST_AUTH_DELETE_ACL, "subject=User:root&resource=Topic:@"}},                  \
        {REQUEST_AUTH_GET_ACL, "subject=User:root"}, network
#define SETTING(key)                                                                               \
    {{REQUEST_UPDATE_BROKER_CONFIG, "scope=cluster", "@=#"}}, {REQUEST_GET_BROKER_CONFIG},         \
        "\n" key "=", true

static const struct thing_kind first_entry = {ACL_ENTRY("fd00::")};
static const struct thing_kind second_entry = {ACL_ENTRY("fd01::")};
static const struct thing_kind polling = {SETTING("popPollingSize")};
static const struct thing_kind region = {SETTING("regionId")};

/* The name of each bridge is also its kind. */
#define BRIDGE(spec)                                                                               \
    {{REQUEST_PUT_BRIDGE, "kind=@&name=@&action=create&paused=true", spec},                        \
     {REQUEST_PUT_BRIDGE, "kind=@&name=@&action=update", spec},                                    \
     {REQUEST_DELETE_BRIDGE, "kind=@&name=@"}},                                                    \
        {REQUEST_GET_BRIDGES, "kind=@"}, "mark-"

static const struct thing_kind mirror = {
    BRIDGE("{'namesrv':'10.0.2.1:9876','topics':['Far'],'targetBrokers':['broker-a'],"
           "'accessKey':'mark-#','secretKey':'hidden'}")};
static const struct thing_kind rule = {
    BRIDGE("{'topic':'Lasting','targetTopic':'Target','tags':'mark-#'}")};
static const struct thing_kind webhook = {
    BRIDGE("{'topic':'Lasting','tag':'mark-#','tokenHash':"
           "'0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef'}")};

const struct thing things[THINGS] = {
    {"Lasting", &lasting_topic},
    {"Automatic", &automatic_topic},
    {"First", &topic},
    {"Second", &topic},
    {"Target", &lasting_topic},
    {"billing", &group},
    {"shipping", &group},
    {"ann", &user},
    {"bob", &user},
    {"FirstGrant", &first_entry},
    {"SecondGrant", &second_entry},
    {"popPollingSize", &polling},
    {"regionId", &region},
    {"mirror", &mirror},
    {"rule", &rule},
    {"webhook", &webhook},
};
