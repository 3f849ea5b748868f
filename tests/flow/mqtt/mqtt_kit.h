/* mqtt_kit.h: a gateway and MQTT clients, for managed_kit.h. */
#ifndef SKYLARK_TESTS_FLOW_MQTT_MQTT_KIT_H
#define SKYLARK_TESTS_FLOW_MQTT_MQTT_KIT_H

#include "codec/body/body_drain.h"
#include "codec/mqtt/status/body.h"
#include "flow/definitions/kinds_kit.h"
#include "sim/mqtt/wire.h"

#define GATEWAY_IP "10.0.0.6"
#define FIRST_LOG_FILE "/store/commitlog/00000000000000000000"

enum { SITE_DEVICES_MAX = 9 };

/* The requests of a move, in their order. */
enum point { NOTHING, MESSAGES, CHECKPOINT, HAND_OVER };

struct device {
    struct site *site;
    const char *id;
    const char *will;     /* The payload of its will on the topic "wills"; may be NULL. */
    bool is_mute;         /* It answers no PUBLISH and no PUBREC. */
    bool is_v5, is_clean; /* By default it speaks 3.1.1, and has a persistent session. */
    bool is_v31;
    const char *user;     /* May be NULL. */
    const char *password; /* NULL: as in signed_caller.h. */
    struct wire wire;
    bool is_accepted, has_session;
    int replies;         /* CONNACK, SUBACK, PUBACK and PUBREC. */
    int reason;          /* Of the last of those. */
    struct buf reply;    /* Its bytes. */
    uint16_t packet_id;  /* The last one that it used. */
    struct buf payloads; /* Each with a space after it. */
};

struct site {
    struct managed *cluster;
    struct config config;
    struct sim_process *process;
    struct loop *loop;
    struct gateway *gateway;
    struct device devices[SITE_DEVICES_MAX];
    size_t device_count;
};

/* Takes the cluster. The gateway has mqttBrokerName=broker-a. */
struct site *site_new(struct managed *m);
/* The gateway also has the keys of a properties text. */
struct site *site_new_with(struct managed *m, const char *settings);
/* Starts the first groups as brokers without etcd. Each has the topic "t". */
struct managed *site_start_brokers(int count, const char *const *settings);
/* Starts a broker that checks users and rights, as site_start_brokers() does, and a gateway with
 * these settings. The cluster's requests are those of the super user "root". */
struct site *site_new_secure(const char *settings);
/* Returns the flow of a group that has one replica. */
struct flow *site_flow(struct site *site, int group);
/* Kills a broker without etcd, if it runs, and starts it again. */
void site_restart_broker(struct site *site, int group);
/* Flips a bit where this text first occurs in the first file of the group's log. */
void site_corrupt_log(struct site *site, int group, const char *text);
/* Returns the group's reply to GET_MQTT_STATE. It is valid until site_free(). */
struct mqtt_broker_report site_status(struct site *site, int group);
/* Returns the value of a broker's MQTT metric whose labels contain `label`, or -1. Not for a
 * failover group. */
int64_t site_metric(struct site *site, int group, const char *name, const char *label);
void site_free(struct site *site);
void site_restart_gateway(struct site *site);
void site_drain(struct site *site, int group);
/* Drains group A, and runs until it has made that request. */
void site_drain_until(struct site *site, enum point point);
void site_cancel_drain(struct site *site, int group);
/* Returns the group's blocker of that kind, or one with the count 0. */
struct drain_blocker site_blocker(struct site *site, int group, const char *kind);
/* Waits until a draining group has no blocker of MQTT. */
void site_await_no_blocker(struct site *site, int group);
/* Sends to queue 0 of the topic "t", for the MQTT topic "t/p". */
void site_produce(struct site *site, int group, const char *payload);

/* Returns a connected device, which has subscribed at QoS 2 unless `filter` is NULL. */
struct device *device_new(struct site *site, const char *id, const char *filter);
/* Returns a copy of `settings` that belongs to the site, and is not connected. */
struct device *device_add(struct site *site, struct device settings);
/* Returns a connected device of MQTT 5, whose password is as in signed_caller.h. */
struct device *device_log_in(struct site *site, const char *id, const char *user);
/* Connects once, and returns the reason code of the CONNACK, or -1. */
int device_try_connect(struct device *device);
/* Subscribes at QoS 2, and waits for the SUBACK. */
void device_subscribe(struct device *device, const char *filter);
/* Connects as soon as it can. */
void device_connect(struct device *device);
/* Connects again as soon as it can, and expects its session. */
void device_resume(struct device *device);
void device_leave(struct device *device);
/* Sends a PUBLISH, and does not wait. */
void device_begin(struct device *device, struct mqtt_publish publish);
/* Both wait for the acknowledgement. The second uses QoS 1. */
void device_send(struct device *device, struct mqtt_publish publish);
void device_publish(struct device *device, const char *topic, const char *payload);
/* Expects exactly these payloads since the last call, as in "a b ". */
void device_expect(struct device *device, const char *payloads);

#endif
