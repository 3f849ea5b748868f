/* skylark.h - libskylark, a client for Skylark and Apache RocketMQ servers.
 *
 * Shape    opaque handles: a client (connections, routes, heartbeats) carries producers. Options are handles too: made, set, given
 *          to …_open(), which copies them. Nothing is global: a process may have many clients.
 * Threads  a client has one thread of its own for the network, and a pool for your callbacks (sky_client_options_set_callback_threads).
 *          Each function says which of these holds:
 *            any     from every thread, several at the same time
 *            one     one thread at a time for the same handle
 *          Functions that say "waits" block the calling thread, and fail with SKY_STATE in a callback of the same client when they
 *          would wait for that callback.
 * Fork     in a child of fork(), every call on an inherited client, producer or consumer fails with SKY_STATE, and …_free() returns at
 *          once without affecting the parent. Open a new client in the child.
 * Owns     what …_new() and …_open() return is yours until …_free(), which takes NULL too. Texts and bytes that are given are copied;
 *          those that are returned belong to the handle they come from and live as long as it does.
 * Errors   a function that can fail returns a struct sky_error *: NULL is success, all else is yours to sky_error_free().
 *          Outputs (the last parameters) are untouched after a failure.
 * Units    milliseconds and bytes; times are milliseconds since 1970
 * Texts    UTF-8, NUL-terminated. */
#ifndef SKYLARK_SKYLARK_H
#define SKYLARK_SKYLARK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#if defined(__GNUC__)
#define SKY_API __attribute__((visibility("default")))
#define SKY_MUST_CHECK __attribute__((warn_unused_result))
#else
#define SKY_API
#define SKY_MUST_CHECK
#endif

#define SKY_VERSION "0.5.0"
/* Of the library that is loaded. Thread: any. */
SKY_API const char *sky_version(void);

/* --- errors --- */

enum sky_code {
    SKY_OK = 0,
    SKY_INVALID = 1,   /* an argument, option or message that can never be right; the text says which */
    SKY_STATE = 2,     /* not now: a callback would wait for itself; no subscription; not this consumer's queue; after fork() */
    SKY_CLOSED = 3,    /* the handle was shut down, or is shutting down */
    SKY_TIMEOUT = 4,   /* no answer in time; what was asked for may have happened */
    SKY_NETWORK = 5,   /* no connection, or it broke; likewise */
    SKY_NO_ROUTE = 6,  /* no name server knows where the topic is */
    SKY_FULL = 7,      /* this producer has as many messages under way as it may */
    SKY_BUSY = 8,      /* the server takes no more at the moment */
    SKY_REFUSED = 9,   /* the server said no: sky_error_response() and the text tell why */
    SKY_PROTOCOL = 10, /* an answer that cannot be read */
    SKY_MEMORY = 11,
    SKY_INTERNAL = 12,
    SKY_UNSUPPORTED = 13 /* the transport of this client cannot do it */
};

struct sky_error;
/* SKY_OK for NULL. Thread: any. */
SKY_API enum sky_code sky_error_code(const struct sky_error *e);
/* What went wrong, for people. Never NULL. */
SKY_API const char *sky_error_text(const struct sky_error *e);
/* The response code of the server's answer (17, over gRPC 40402: no such topic …); 0 when no server answered. */
SKY_API int32_t sky_error_response(const struct sky_error *e);
SKY_API void sky_error_free(struct sky_error *e);
/* "TIMEOUT"; never NULL. */
SKY_API const char *sky_code_name(enum sky_code code);

/* How an asynchronous call ended; `error` is NULL on success, and belongs to the library. Runs once on a callback thread, and not
 * at all when the call itself returned an error. */
typedef void sky_done_fn(void *user, const struct sky_error *error);

/* Called when a handle has been freed and none of its callbacks can run any more. */
typedef void sky_release_fn(void *user);

/* --- clients --- */

enum sky_log_level { SKY_LOG_DEBUG = 0, SKY_LOG_INFO = 1, SKY_LOG_WARN = 2, SKY_LOG_ERROR = 3 };
/* One event, "route.changed topic=\"Orders\" queues=8", without a line's end. Called on the client's own threads; must not block and
 * must not call this library. */
typedef void sky_log_fn(void *user, enum sky_log_level level, const char *line);

struct sky_client;
struct sky_client_options;

SKY_API struct sky_client_options *sky_client_options_new(void);
SKY_API void sky_client_options_free(struct sky_client_options *o);
/* "10.0.0.1:9876;10.0.0.2:9876"; names, addresses, IPv6 in brackets. A client needs exactly one of: name servers, their URL,
 * endpoints. Thread of all setters: one. */
SKY_API struct sky_error *sky_client_options_set_name_servers(struct sky_client_options *o, const char *addresses) SKY_MUST_CHECK;
/* "http://host:8080/rocketmq/nsaddr": a page whose first line is such a list. Fetched at the first need, every 2 minutes, and
 * when no name server answers; a failed fetch keeps the last list. The certificate of an https URL is always verified. */
SKY_API struct sky_error *sky_client_options_set_name_server_url(struct sky_client_options *o, const char *url) SKY_MUST_CHECK;
/* "proxy:8081;10.0.0.2:8081": the client speaks gRPC with these proxies instead of remoting. Producers, simple consumers and push
 * consumers work; what the protocol lacks fails with SKY_UNSUPPORTED (docs/c/guide.md lists it). Errors: SKY_INVALID,
 * SKY_NETWORK (not an address). */
SKY_API struct sky_error *sky_client_options_set_endpoints(struct sky_client_options *o, const char *addresses) SKY_MUST_CHECK;
/* The client is known as IP@instance. Clients of one group need different ones; by default it is made of the process and a random number. */
SKY_API struct sky_error *sky_client_options_set_instance(struct sky_client_options *o, const char *name) SKY_MUST_CHECK;
/* The address in the client's name and message ids; by default this machine's first one that is not loopback. */
SKY_API struct sky_error *sky_client_options_set_address(struct sky_client_options *o, const char *ip) SKY_MUST_CHECK;
/* Of requests that are not sends: 100 to 600,000; default 3,000. */
SKY_API struct sky_error *sky_client_options_set_request_timeout_ms(struct sky_client_options *o, int64_t ms) SKY_MUST_CHECK;
/* 1,000 to 3,600,000; default 30,000 both. */
SKY_API struct sky_error *sky_client_options_set_route_refresh_ms(struct sky_client_options *o, int64_t ms) SKY_MUST_CHECK;
SKY_API struct sky_error *sky_client_options_set_heartbeat_ms(struct sky_client_options *o, int64_t ms) SKY_MUST_CHECK;
/* Threads that run your callbacks of this client: 1 to 1,000; default 4. */
SKY_API struct sky_error *sky_client_options_set_callback_threads(struct sky_client_options *o, int32_t threads) SKY_MUST_CHECK;
/* Where lines of at least that level go; by default nowhere. `user` is given to each call. */
SKY_API void sky_client_options_set_log(struct sky_client_options *o, enum sky_log_level level, sky_log_fn *log, void *user);

/* A failure that no call returns: of a route refresh, a heartbeat, a consumer's fetch or acknowledgement, or a send without a
 * callback. The library retries all but the sends. `error` lives until it returns. Runs on a callback thread. The same text is
 * reported once in 10 s, and at most 64 errors are. */
typedef void sky_error_fn(void *user, const struct sky_error *error);
SKY_API void sky_client_options_set_error_callback(struct sky_client_options *o, sky_error_fn *on_error, void *user);
/* true: the client has no callback threads. Whatever would run on one, or on a push consumer's thread, runs in
 * sky_client_dispatch(), one callback at a time. A shutdown, a …_free() and sky_producer_flush() dispatch on the calling thread
 * while they wait. Default false. */
SKY_API void sky_client_options_set_event_loop(struct sky_client_options *o, bool own);

/* Signs every request (ACL). security_token: of temporary credentials, else NULL. Errors: SKY_INVALID. */
SKY_API struct sky_error *sky_client_options_set_credentials(struct sky_client_options *o, const char *access_key,
                                                             const char *secret_key, const char *security_token) SKY_MUST_CHECK;
/* Sent with every request, as the Java client's namespaceV2 and the 5.x SDKs' namespace: hosted services select the instance by
 * it. Names of topics and groups are not changed. Errors: SKY_INVALID. */
SKY_API struct sky_error *sky_client_options_set_namespace(struct sky_client_options *o, const char *name) SKY_MUST_CHECK;

enum sky_tls {
    SKY_TLS_OFF = 0,
    SKY_TLS_VERIFIED = 1,  /* the server's certificate must be trusted and name the host */
    SKY_TLS_UNVERIFIED = 2 /* encrypted, but anybody can pose as the server: for servers in TLS test mode */
};
/* TLS 1.2 or 1.3 to all name servers, brokers and proxies. Default SKY_TLS_OFF. */
SKY_API struct sky_error *sky_client_options_set_tls(struct sky_client_options *o, enum sky_tls mode) SKY_MUST_CHECK;
/* The certificates to trust, as PEM text, instead of the system's. Errors: SKY_INVALID. */
SKY_API struct sky_error *sky_client_options_set_tls_trust(struct sky_client_options *o, const char *pem) SKY_MUST_CHECK;
/* The name to expect in certificates instead of the host connected to: routes usually hold IP addresses. Errors: SKY_INVALID. */
SKY_API struct sky_error *sky_client_options_set_tls_server_name(struct sky_client_options *o, const char *name) SKY_MUST_CHECK;
/* Sets the certificate that the client presents to name servers, brokers and proxies that ask for
 * one. certificate_pem holds it and its chain, and key_pem its private key, both as PEM text.
 * password decrypts the key; NULL if it is not encrypted. Needs sky_client_options_set_tls().
 * Errors: SKY_INVALID, also if the key does not belong to the certificate. */
SKY_API struct sky_error *sky_client_options_set_tls_certificate(struct sky_client_options *o,
                                                                 const char *certificate_pem,
                                                                 const char *key_pem,
                                                                 const char *password) SKY_MUST_CHECK;

#define SKY_TRACE_TOPIC "RMQ_SYS_TRACE_TOPIC"
/* Message trace: sends, ends of transactions and calls of push consumers are recorded in this topic, usually SKY_TRACE_TOPIC, in
 * the format that RocketMQ's tools read. NULL, the default: no trace. Remoting only. Errors: SKY_INVALID. */
SKY_API struct sky_error *sky_client_options_set_trace(struct sky_client_options *o, const char *topic) SKY_MUST_CHECK;

/* The counters of the client, its producers and consumers as one JSON object, valid until it returns. Runs on a callback thread,
 * one call at a time. */
typedef void sky_statistics_fn(void *user, const char *json);
/* Every 10 to 86,400,000 ms; by default never. */
SKY_API struct sky_error *sky_client_options_set_statistics(struct sky_client_options *o, int64_t interval_ms,
                                                            sky_statistics_fn *report, void *user) SKY_MUST_CHECK;

/* Starts the client's threads. Connects nowhere yet. Errors: SKY_INVALID, SKY_INTERNAL (no threads). Thread: any. */
SKY_API struct sky_error *sky_client_open(const struct sky_client_options *o, struct sky_client **out) SKY_MUST_CHECK;
/* "10.0.0.7@4711#…": how servers name it. Thread: any. */
SKY_API const char *sky_client_id(const struct sky_client *c);
/* Signs all later requests with these credentials; the arguments are those of sky_client_options_set_credentials(). Does not wait.
 * Errors: SKY_INVALID, SKY_CLOSED. Thread: any. */
SKY_API struct sky_error *sky_client_set_credentials(struct sky_client *c, const char *access_key, const char *secret_key,
                                                     const char *security_token) SKY_MUST_CHECK;
/* Returns a descriptor for poll or epoll that is readable when sky_client_dispatch() has callbacks to run; -1 without
 * sky_client_options_set_event_loop(). Do not read or close it. It is valid until sky_client_free(). Thread: any. */
SKY_API int sky_client_fd(const struct sky_client *c);
/* Runs up to 64 callbacks that are due, and does not wait for more. If some remain, the descriptor signals again, also with EPOLLET.
 * Errors: SKY_STATE (in a callback, or without sky_client_options_set_event_loop()). Thread: any. */
SKY_API struct sky_error *sky_client_dispatch(struct sky_client *c) SKY_MUST_CHECK;
/* Shuts down all that uses the client, says good-bye to the servers, ends its threads; callbacks that run end first. Waits: at
 * most as long as what is under way may take. Calls after it fail with SKY_CLOSED; a second call returns at once after the first.
 * Errors: SKY_STATE. Thread: any. */
SKY_API struct sky_error *sky_client_shutdown(struct sky_client *c) SKY_MUST_CHECK;
/* Begins the same, also from a callback; `done` is the last callback, and may be NULL. Errors: SKY_CLOSED (it was begun before).
 * Thread: any. */
SKY_API struct sky_error *sky_client_shutdown_async(struct sky_client *c, sky_done_fn *done, void *user) SKY_MUST_CHECK;
/* Shuts down first, if that was not done. Producers of it are freed before or after. In a callback that the shutdown would wait
 * for, it returns at once, and the handle is freed after its last callback. Thread: one. */
SKY_API void sky_client_free(struct sky_client *c);
/* As sky_client_free(), and then calls `release`, which may free the callbacks' data: before it returns, or, after a call in a
 * callback, later on a thread of the library. */
SKY_API void sky_client_free_then(struct sky_client *c, sky_release_fn *release, void *user);

/* --- messages --- */

struct sky_message;

/* A body of at least one byte. NULL topic or body make a message that every send refuses. Thread of all functions of messages: one;
 * a message that nobody changes may be read and sent by several threads. */
SKY_API struct sky_message *sky_message_new(const char *topic, const void *body, size_t bytes);
SKY_API void sky_message_free(struct sky_message *m);
SKY_API struct sky_error *sky_message_set_tag(struct sky_message *m, const char *tag) SKY_MUST_CHECK;
/* Blank-separated keys that the message is found by. */
SKY_API struct sky_error *sky_message_set_keys(struct sky_message *m, const char *keys) SKY_MUST_CHECK;
/* A property of yours. Names that the system uses are refused, and characters 1 and 2 in either. An empty or NULL value removes it. */
SKY_API struct sky_error *sky_message_set_property(struct sky_message *m, const char *name, const char *value) SKY_MUST_CHECK;
/* Delivered later, by a level of the server: 1 (1 s) to 18 (2 h) unless it is configured otherwise; 0 at once. */
SKY_API struct sky_error *sky_message_set_delay_level(struct sky_message *m, int32_t level) SKY_MUST_CHECK;
/* Delivered after so long, or at that time. The last one of these three that was set counts. */
SKY_API struct sky_error *sky_message_set_delay_ms(struct sky_message *m, int64_t ms) SKY_MUST_CHECK;
SKY_API struct sky_error *sky_message_set_deliver_at_ms(struct sky_message *m, int64_t time_ms) SKY_MUST_CHECK;
/* For a topic of the type PRIORITY: 0 or more, and higher ones are delivered first. Errors: SKY_INVALID. */
SKY_API struct sky_error *sky_message_set_priority(struct sky_message *m, int32_t priority) SKY_MUST_CHECK;
/* For a topic of the type LITE: the lite topic below it. An empty or NULL name removes it. Errors: SKY_INVALID. */
SKY_API struct sky_error *sky_message_set_lite_topic(struct sky_message *m, const char *name) SKY_MUST_CHECK;
/* Any number of yours. */
SKY_API void sky_message_set_flag(struct sky_message *m, int32_t flag);
/* false: answered before the server's disk or replica has it, where the server is told to wait for them. Default true. */
SKY_API void sky_message_set_wait_stored(struct sky_message *m, bool wait);

SKY_API const char *sky_message_topic(const struct sky_message *m);
SKY_API const void *sky_message_body(const struct sky_message *m, size_t *bytes);
/* NULL when it has none. */
SKY_API const char *sky_message_tag(const struct sky_message *m);
SKY_API const char *sky_message_keys(const struct sky_message *m);
/* Of any name, the system's too; NULL when it has none. */
SKY_API const char *sky_message_property(const struct sky_message *m, const char *name);
/* Lists all properties, the system's too: `for (size_t at = 0; sky_message_next_property(m, &at, &name, &value);)`. Returns false
 * after the last one. The texts are valid until the message is changed or freed. */
SKY_API bool sky_message_next_property(const struct sky_message *m, size_t *cursor, const char **name, const char **value);
/* Whether the name belongs to the system, so that sky_message_set_property() refuses it. Thread: any. */
SKY_API bool sky_property_is_reserved(const char *name);
/* -1 when it has no priority. */
SKY_API int32_t sky_message_priority(const struct sky_message *m);
/* NULL when it has no lite topic. */
SKY_API const char *sky_message_lite_topic(const struct sky_message *m);
SKY_API int32_t sky_message_flag(const struct sky_message *m);

/* Of a message that was received; of one of your own NULL, 0, or -1. */
SKY_API const char *sky_message_id(const struct sky_message *m);          /* the one its sender was told */
SKY_API const char *sky_message_broker(const struct sky_message *m);
SKY_API int32_t sky_message_queue_id(const struct sky_message *m);
SKY_API int64_t sky_message_queue_offset(const struct sky_message *m);
SKY_API int64_t sky_message_born_ms(const struct sky_message *m);
SKY_API int64_t sky_message_stored_ms(const struct sky_message *m);
SKY_API const char *sky_message_born_host(const struct sky_message *m);   /* "10.0.0.7:51234" */
/* How many times it was consumed before without success. */
SKY_API int32_t sky_message_reconsume_times(const struct sky_message *m);
/* What the server knows this delivery by; NULL unless it was popped. Valid until its invisible time is changed. */
SKY_API const char *sky_message_receipt_handle(const struct sky_message *m);

/* Messages that were received together. Thread: one. */
struct sky_messages;
/* 0 for NULL. */
SKY_API size_t sky_messages_count(const struct sky_messages *list);
/* Belongs to the list. NULL past its end, and where one was taken. */
SKY_API struct sky_message *sky_messages_at(const struct sky_messages *list, size_t i);
/* The same, but it is yours to sky_message_free(). The others keep their places. */
SKY_API struct sky_message *sky_messages_take(struct sky_messages *list, size_t i);
SKY_API void sky_messages_free(struct sky_messages *list);

/* As sky_done_fn. `messages` is yours to sky_messages_free(); it may be empty, and is NULL with an error. */
typedef void sky_received_fn(void *user, const struct sky_error *error, struct sky_messages *messages);

/* --- producers --- */

struct sky_producer;
struct sky_producer_options;

enum sky_compression { SKY_LZ4 = 1, SKY_ZSTD = 2, SKY_ZLIB = 3 };

/* The producer group, by which servers know who asks and answers for transactions. NULL or a wrong name: refused by sky_producer_open(). */
SKY_API struct sky_producer_options *sky_producer_options_new(const char *group);
SKY_API void sky_producer_options_free(struct sky_producer_options *o);
/* All tries of one send together: 1 to 600,000; default 3,000. Thread of all setters: one. */
SKY_API struct sky_error *sky_producer_options_set_send_timeout_ms(struct sky_producer_options *o, int64_t ms) SKY_MUST_CHECK;
/* One try, so that another broker gets a turn when the first is silent: 1 to 600,000; by default a try takes what is left of the whole. */
SKY_API struct sky_error *sky_producer_options_set_try_timeout_ms(struct sky_producer_options *o, int64_t ms) SKY_MUST_CHECK;
/* Further tries after the first one, at other brokers where there are any: 0 to 100; default 2. */
SKY_API struct sky_error *sky_producer_options_set_retries(struct sky_producer_options *o, int32_t retries) SKY_MUST_CHECK;
/* true: tries again when a server has the message but not yet on its disk or replica. Default false. */
SKY_API void sky_producer_options_set_retry_when_not_stored(struct sky_producer_options *o, bool retry);
/* Bodies of so many bytes and more are compressed: 1 to 4,194,304, 0 never; default 4,096. */
SKY_API struct sky_error *sky_producer_options_set_compress_from_bytes(struct sky_producer_options *o, int64_t bytes) SKY_MUST_CHECK;
/* Level 1 to 12 for zlib (default, 5), 0 to 12 for lz4, 1 to 19 for zstd. */
SKY_API struct sky_error *sky_producer_options_set_compression(struct sky_producer_options *o, enum sky_compression kind, int32_t level) SKY_MUST_CHECK;
/* The largest body: 1 to 16,000,000; default 4,194,304. */
SKY_API struct sky_error *sky_producer_options_set_max_message_bytes(struct sky_producer_options *o, int64_t bytes) SKY_MUST_CHECK;
/* What may be under way at once: messages 1 to 1,000,000, default 10,000; bytes of bodies 1 to 2^40, default 104,857,600. One message
 * may always be. */
SKY_API struct sky_error *sky_producer_options_set_max_pending(struct sky_producer_options *o, int64_t messages, int64_t bytes) SKY_MUST_CHECK;
/* true: avoids brokers that were slow or failed for a while (2 to 30 s). Default false. */
SKY_API void sky_producer_options_set_avoid_slow(struct sky_producer_options *o, bool avoid);
/* Of a topic that the server makes when it is not there: 1 to 65,536 queues; default 4. */
SKY_API struct sky_error *sky_producer_options_set_new_topic_queues(struct sky_producer_options *o, int32_t queues) SKY_MUST_CHECK;
/* Automatic batching: single sends to one topic wait up to max_delay_ms (0 to 30,000; at most half of their timeout) for others,
 * and travel in batches of up to max_bytes (to 2,097,152; 0, the default: off). Each gets its own receipt; they fail together.
 * Delayed, priority, lite, compressed, one-way and half messages, requests, replies, and those with a queue, selector or order key go alone. The
 * Java client's values: 10 and 32,768. */
SKY_API struct sky_error *sky_producer_options_set_auto_batch(struct sky_producer_options *o, int64_t max_delay_ms,
                                                              int64_t max_bytes) SKY_MUST_CHECK;

enum sky_transaction {
    SKY_TRANSACTION_UNKNOWN = 0,   /* the server asks later */
    SKY_TRANSACTION_COMMIT = 1,    /* the message is delivered */
    SKY_TRANSACTION_ROLLBACK = 2   /* it never is */
};
/* A server asks what became of the transaction of a half message: its end did not arrive in time. Any producer of the group may be asked,
 * after a restart too. Runs on a callback thread. */
typedef enum sky_transaction sky_check_fn(void *user, const struct sky_message *m);
/* Needed for transactions. */
SKY_API void sky_producer_options_set_transaction_check(struct sky_producer_options *o, sky_check_fn *check, void *user);

/* Announces the producer to brokers as they become known. Errors: SKY_INVALID, SKY_CLOSED. Thread: any. */
SKY_API struct sky_error *sky_producer_open(struct sky_client *c, const struct sky_producer_options *o, struct sky_producer **out) SKY_MUST_CHECK;
/* Asks for the route of a topic, and connects, so that the first send does not wait for it. Waits at most the client's request timeout
 * for each name server. Errors: SKY_INVALID, SKY_NO_ROUTE, SKY_NETWORK, SKY_TIMEOUT, SKY_CLOSED. Thread: any. */
SKY_API struct sky_error *sky_producer_preload(struct sky_producer *p, const char *topic) SKY_MUST_CHECK;
/* Returns at once; `done` may be NULL. */
SKY_API struct sky_error *sky_producer_preload_async(struct sky_producer *p, const char *topic, sky_done_fn *done,
                                                     void *user) SKY_MUST_CHECK;
/* Takes back a message that waits for its time, by sky_receipt_recall_handle(). The broker needs recallMessageEnable. Waits for
 * the route and the answer. Errors: those of sky_producer_preload(), SKY_REFUSED. Thread: any. */
SKY_API struct sky_error *sky_producer_recall(struct sky_producer *p, const char *topic, const char *handle) SKY_MUST_CHECK;
SKY_API struct sky_error *sky_producer_recall_async(struct sky_producer *p, const char *topic, const char *handle,
                                                    sky_done_fn *done, void *user) SKY_MUST_CHECK;
/* Sends open automatic batches, and waits until all sends accepted before this call have ended and their callbacks have returned.
 * Success does not say that they were stored: their callbacks do. timeout_ms: 0 to 86,400,000. Errors: SKY_TIMEOUT (the sends go
 * on), SKY_STATE, SKY_INVALID, SKY_CLOSED. Thread: any. */
SKY_API struct sky_error *sky_producer_flush(struct sky_producer *p, int64_t timeout_ms) SKY_MUST_CHECK;
SKY_API struct sky_error *sky_producer_flush_async(struct sky_producer *p, int64_t timeout_ms, sky_done_fn *done,
                                                   void *user) SKY_MUST_CHECK;
/* Takes no more sends; those under way end as they would, and their callbacks. Waits for them. Errors: SKY_STATE. Thread: any. */
SKY_API struct sky_error *sky_producer_shutdown(struct sky_producer *p) SKY_MUST_CHECK;
/* As sky_client_shutdown_async(). */
SKY_API struct sky_error *sky_producer_shutdown_async(struct sky_producer *p, sky_done_fn *done, void *user) SKY_MUST_CHECK;
/* Shuts down first, if that was not done; in a callback, as sky_client_free(). Thread: one. */
SKY_API void sky_producer_free(struct sky_producer *p);
/* Frees it, and calls `release` as sky_client_free_then() does. */
SKY_API void sky_producer_free_then(struct sky_producer *p, sky_release_fn *release, void *user);

/* One queue of a topic. All queues of a static topic have the broker name "__syslo__global__", wherever they are. */
struct sky_queue {
    const char *broker;      /* its name */
    int32_t id;
};
/* Chooses the queue for a message: an index below `count`. Runs on the client's network thread: must not block. The queues are sorted
 * by broker and id, and are those of the topic's route now. */
typedef size_t sky_selector(void *user, const struct sky_queue *queues, size_t count, const struct sky_message *m);

/* How one send is done; NULL stands for the defaults. May be used for many sends. */
struct sky_send_options;
SKY_API struct sky_send_options *sky_send_options_new(void);
SKY_API void sky_send_options_free(struct sky_send_options *o);
/* Instead of the producer's: 1 to 600,000. */
SKY_API struct sky_error *sky_send_options_set_timeout_ms(struct sky_send_options *o, int64_t ms) SKY_MUST_CHECK;
/* To this queue and no other: it is tried once. */
SKY_API struct sky_error *sky_send_options_set_queue(struct sky_send_options *o, const char *broker, int32_t id) SKY_MUST_CHECK;
/* To the queue that the function chooses: it is tried once. While the queues of an ordered topic change, or the queue's broker is absent,
 * it waits within its timeout, and the function is called again. */
SKY_API void sky_send_options_set_selector(struct sky_send_options *o, sky_selector *selector, void *user);
/* To the queue that the hash of the text chooses, the same one as long as the number of queues stays: messages of one text keep
 * their order. The text travels as the property __SHARDINGKEY. */
SKY_API struct sky_error *sky_send_options_set_order_key(struct sky_send_options *o, const char *key) SKY_MUST_CHECK;

enum sky_stored {
    SKY_STORED = 0,                /* as durable as the server is told to make it */
    SKY_STORED_NOT_FLUSHED = 1,    /* the server has it; its disk did not say so in time */
    SKY_STORED_NOT_COPIED = 2,     /* the server has it; its replica did not say so in time */
    SKY_STORED_NO_REPLICA = 3      /* the server has it; there is no replica to wait for */
};

/* What the server said of a message that it stored. */
struct sky_receipt;
SKY_API void sky_receipt_free(struct sky_receipt *r);
SKY_API enum sky_stored sky_receipt_stored(const struct sky_receipt *r);
/* The id that the message was given here (its UNIQ_KEY); of a batch, those of its messages, joined by commas. */
SKY_API const char *sky_receipt_message_id(const struct sky_receipt *r);
/* The id that says where it lies; likewise. Over gRPC this and the broker are "", and the queue is -1. */
SKY_API const char *sky_receipt_offset_id(const struct sky_receipt *r);
SKY_API const char *sky_receipt_broker(const struct sky_receipt *r);
SKY_API int32_t sky_receipt_queue_id(const struct sky_receipt *r);
/* Of the first message of a batch. */
SKY_API int64_t sky_receipt_queue_offset(const struct sky_receipt *r);
/* For taking back a delayed message; NULL when the server gave none. */
SKY_API const char *sky_receipt_recall_handle(const struct sky_receipt *r);
/* How many times it was sent: 1 unless a try failed. */
SKY_API int32_t sky_receipt_tries(const struct sky_receipt *r);

/* How a send ended: `error` or `receipt` is not NULL; both belong to the library and live until it returns. Runs once on a callback
 * thread, whatever happens to the producer. */
typedef void sky_sent_fn(void *user, const struct sky_error *error, const struct sky_receipt *receipt);

/* Sends and waits. out may be NULL. A failure with SKY_TIMEOUT or SKY_NETWORK does not tell that the message was not stored.
 * Errors: SKY_INVALID, SKY_CLOSED, SKY_FULL (when there was no room within the timeout), and how the last try ended. Thread: any. */
SKY_API struct sky_error *sky_producer_send(struct sky_producer *p, const struct sky_message *m, const struct sky_send_options *o,
                                            struct sky_receipt **out) SKY_MUST_CHECK;
/* Sends and returns at once; the message is copied. When it fails here (SKY_INVALID, SKY_CLOSED, SKY_FULL), `sent` does not run. Thread: any. */
SKY_API struct sky_error *sky_producer_send_async(struct sky_producer *p, const struct sky_message *m, const struct sky_send_options *o,
                                                  sky_sent_fn *sent, void *user) SKY_MUST_CHECK;
/* Sends once, and nobody learns whether it arrived. It is under way (see max_pending) until a connection takes it, and is dropped when
 * none does within the time of a send. Errors: SKY_INVALID, SKY_CLOSED, SKY_FULL. Thread: any. */
SKY_API struct sky_error *sky_producer_send_oneway(struct sky_producer *p, const struct sky_message *m, const struct sky_send_options *o) SKY_MUST_CHECK;
/* Messages of one topic, stored together or not at all. None may be delayed, and their bodies together have the limit of one. */
SKY_API struct sky_error *sky_producer_send_batch(struct sky_producer *p, const struct sky_message *const *messages, size_t count,
                                                  const struct sky_send_options *o, struct sky_receipt **out) SKY_MUST_CHECK;
SKY_API struct sky_error *sky_producer_send_batch_async(struct sky_producer *p, const struct sky_message *const *messages, size_t count,
                                                        const struct sky_send_options *o, sky_sent_fn *sent, void *user) SKY_MUST_CHECK;

/* A message of a transaction: stored, and not delivered until it is committed. It cannot be delayed. */
SKY_API struct sky_error *sky_producer_send_half(struct sky_producer *p, const struct sky_message *m, const struct sky_send_options *o,
                                                 struct sky_receipt **out) SKY_MUST_CHECK;
SKY_API struct sky_error *sky_producer_send_half_async(struct sky_producer *p, const struct sky_message *m, const struct sky_send_options *o,
                                                       sky_sent_fn *sent, void *user) SKY_MUST_CHECK;
/* Ends the transaction of that half message, whose receipt it is. Returns before the server has it; when it gets lost, the server asks.
 * Errors: SKY_INVALID (no receipt of a half message), SKY_CLOSED. Thread: any. */
SKY_API struct sky_error *sky_producer_end_transaction(struct sky_producer *p, const struct sky_receipt *half, enum sky_transaction outcome) SKY_MUST_CHECK;

/* How a request ended: `error` or `reply` is not NULL; both live until it returns. Runs once on a callback thread. */
typedef void sky_reply_fn(void *user, const struct sky_error *error, const struct sky_message *reply);
/* Sends, and waits for the first reply of a consumer, which is yours to sky_message_free(). The send timeout covers both.
 * Remoting only. Errors: as sky_producer_send(); SKY_TIMEOUT when no reply came; SKY_UNSUPPORTED. Thread: any. */
SKY_API struct sky_error *sky_producer_request(struct sky_producer *p, const struct sky_message *m,
                                               const struct sky_send_options *o, struct sky_message **out) SKY_MUST_CHECK;
/* Returns at once; when it fails here, `replied` does not run. */
SKY_API struct sky_error *sky_producer_request_async(struct sky_producer *p, const struct sky_message *m,
                                                     const struct sky_send_options *o, sky_reply_fn *replied,
                                                     void *user) SKY_MUST_CHECK;
/* Whether the sender of a received message asked for a reply. */
SKY_API bool sky_message_is_request(const struct sky_message *m);
/* Answers a received request and waits until the broker has passed the reply on. The topic of `reply` is ignored and may be NULL.
 * Errors: as sky_producer_send(); SKY_INVALID (not a request); SKY_REFUSED (the requester is gone); SKY_UNSUPPORTED. Thread: any.
 */
SKY_API struct sky_error *sky_producer_reply(struct sky_producer *p, const struct sky_message *request,
                                             const struct sky_message *reply) SKY_MUST_CHECK;
/* Returns at once; `sent` may be NULL. */
SKY_API struct sky_error *sky_producer_reply_async(struct sky_producer *p, const struct sky_message *request,
                                                   const struct sky_message *reply, sky_sent_fn *sent, void *user) SKY_MUST_CHECK;

/* Runs on the sender's thread, once for each message, on the copy that is sent: it may add properties. Its result is the `state`
 * below. */
typedef void *sky_before_send_fn(void *user, struct sky_message *m);
/* Runs once for each call of the former, after the last try and before the sender learns the outcome: on the sender's thread when
 * that waits or the send is refused at once, else on a callback thread. `error` is NULL on success; `receipt` may be NULL even
 * then (one-way, requests). */
typedef void sky_after_send_fn(void *user, void *state, const struct sky_message *m, const struct sky_error *error,
                               const struct sky_receipt *receipt);
/* Either may be NULL. Thread: one. */
SKY_API void sky_producer_options_set_hooks(struct sky_producer_options *o, sky_before_send_fn *before, sky_after_send_fn *after,
                                            void *user);

/* What a producer did since it was opened. */
struct sky_producer_statistics {
    size_t size;                 /* set it to sizeof(struct sky_producer_statistics) */
    int64_t sent;                /* sends that a server confirmed; a batch is one */
    int64_t failed;              /* sends that ended with an error */
    int64_t retried;             /* tries after the first */
    int64_t pending_messages;    /* under way now */
    int64_t pending_bytes;
};
/* Errors: SKY_INVALID (size). Thread: any. */
SKY_API struct sky_error *sky_producer_get_statistics(const struct sky_producer *p, struct sky_producer_statistics *out) SKY_MUST_CHECK;

/* --- push consumers: messages come to a callback --- */

struct sky_push_consumer;
struct sky_push_consumer_options;

enum sky_start {
    SKY_START_LAST = 0,          /* with what comes from now on */
    SKY_START_FIRST = 1,         /* with the oldest message there is */
    SKY_START_AT_TIME = 2        /* with what was stored at a time or later */
};

enum sky_allocation {
    SKY_ALLOCATE_AVERAGE = 0, /* runs of neighbouring queues */
    SKY_ALLOCATE_CIRCLE = 1,  /* one in turn */
    SKY_ALLOCATE_HASH = 2,    /* consistent hash: who comes or goes moves few queues */
    SKY_ALLOCATE_CONFIG = 3,  /* those of sky_strategy_add_queue() */
    SKY_ALLOCATE_ROOMS = 4    /* of brokers named ROOM@NAME, for the rooms of sky_strategy_add_room() */
};
/* Chooses which queues of a topic this client has: sets mine[i]. All lists are sorted; self is the place of this client. All members of a
 * group must choose alike. Runs on the client's network thread: must not block. */
typedef void sky_allocate_fn(void *user, const char *topic, const char *const *clients, size_t client_count, size_t self,
                             const struct sky_queue *queues, size_t count, bool *mine);

/* The machine room of a broker (by its name) or a client (by its id). The text is copied at once; NULL counts as "". Runs on the
 * client's network thread: must not block. */
typedef const char *sky_room_fn(void *user, const char *name, bool is_broker);

/* How a group shares queues: one of the six strategies of the Java client, with its results, or your own. SKY_ALLOCATE_AVERAGE at
 * first. Errors of all setters: SKY_INVALID. Thread: one. */
struct sky_strategy;
SKY_API struct sky_strategy *sky_strategy_new(void);
SKY_API void sky_strategy_free(struct sky_strategy *s);
SKY_API struct sky_error *sky_strategy_set_allocation(struct sky_strategy *s, enum sky_allocation how) SKY_MUST_CHECK;
/* Of each client, for SKY_ALLOCATE_HASH: 1 to 1,000; default 10. */
SKY_API struct sky_error *sky_strategy_set_virtual_nodes(struct sky_strategy *s, int32_t nodes) SKY_MUST_CHECK;
/* For SKY_ALLOCATE_CONFIG. What failed comes again only if some member names queue 0 of the topic %RETRY%GROUP at that broker. */
SKY_API struct sky_error *sky_strategy_add_queue(struct sky_strategy *s, const char *topic,
                                                 const struct sky_queue *queue) SKY_MUST_CHECK;
/* For SKY_ALLOCATE_ROOMS. */
SKY_API struct sky_error *sky_strategy_add_room(struct sky_strategy *s, const char *room) SKY_MUST_CHECK;
/* Your function in place of the allocation; NULL: none. */
SKY_API void sky_strategy_set_allocator(struct sky_strategy *s, sky_allocate_fn *allocate, void *user);
/* Machine room nearby: the strategy is applied room by room, among the clients of the room, or among all if it has none. */
SKY_API void sky_strategy_set_nearby(struct sky_strategy *s, sky_room_fn *room_of, void *user);
/* What it chooses, with the arguments of a sky_allocate_fn. Thread: any, while nobody changes it. */
SKY_API void sky_strategy_allocate(const struct sky_strategy *s, const char *topic, const char *const *clients,
                                   size_t client_count, size_t self, const struct sky_queue *queues, size_t count, bool *mine);

/* These queues of a subscribed topic are this member's from now on; the id -1 stands for all of a broker, in pop mode. Runs on
 * the client's network thread: must not block, and may call only functions that do not wait. */
typedef void sky_assignment_fn(void *user, const char *topic, const struct sky_queue *queues, size_t count);

/* The consumer group: its members share the work, of whatever language they are. NULL or a wrong name: refused by …_open(). */
SKY_API struct sky_push_consumer_options *sky_push_consumer_options_new(const char *group);
SKY_API void sky_push_consumer_options_free(struct sky_push_consumer_options *o);
/* true: each member gets every message, none is tried again, and how far it is stays in a file of this machine. Default false. */
SKY_API void sky_push_consumer_options_set_broadcast(struct sky_push_consumer_options *o, bool broadcast);
/* Where that file lies: FOLDER/CLIENT/GROUP/offsets.json, as the original's. Default $HOME/.rocketmq_offsets. A client that is to find it
 * again needs a name (sky_client_options_set_instance). */
SKY_API struct sky_error *sky_push_consumer_options_set_offset_folder(struct sky_push_consumer_options *o, const char *folder) SKY_MUST_CHECK;
/* true: messages of a queue come one after the other, each only when the one before it succeeded. Default false. Thread of all setters: one. */
SKY_API void sky_push_consumer_options_set_ordered(struct sky_push_consumer_options *o, bool ordered);
/* Where a group begins that never consumed the topic; time_ms for SKY_START_AT_TIME. Default SKY_START_LAST. */
SKY_API struct sky_error *sky_push_consumer_options_set_start(struct sky_push_consumer_options *o, enum sky_start start, int64_t time_ms) SKY_MUST_CHECK;
/* Threads that run the callback: 1 to 1,000; default 20. */
SKY_API struct sky_error *sky_push_consumer_options_set_threads(struct sky_push_consumer_options *o, int32_t threads) SKY_MUST_CHECK;
/* At most so many messages in one call of the callback: 1 to 1,024; default 1. */
SKY_API struct sky_error *sky_push_consumer_options_set_batch(struct sky_push_consumer_options *o, int32_t messages) SKY_MUST_CHECK;
/* At most so many in one answer of a broker: 1 to 1,024; default 32. */
SKY_API struct sky_error *sky_push_consumer_options_set_pull_batch(struct sky_push_consumer_options *o, int32_t messages) SKY_MUST_CHECK;
/* What of one queue may wait here before no more is fetched: messages (1 to 65,535; 1,000), MiB (1 to 1,024; 100), distance of the oldest
 * and the newest that are not done (1 to 65,535; 2,000; not for ordered ones). */
SKY_API struct sky_error *sky_push_consumer_options_set_queue_limits(struct sky_push_consumer_options *o, int32_t messages, int32_t mib, int32_t span) SKY_MUST_CHECK;
/* In place of those: messages and MiB that are divided evenly among all queues that this member has, those of its retry topic
 * included, as the original's pullThresholdForTopic. 0: no such limit, the default. */
SKY_API struct sky_error *sky_push_consumer_options_set_topic_limits(struct sky_push_consumer_options *o, int32_t messages, int32_t mib) SKY_MUST_CHECK;
/* Failures after which a message becomes a dead letter: 0 to 2^31-1, -1 the default: 16, and no limit for ordered ones. Over gRPC the
 * proxy applies the group's retryMaxTimes besides. */
SKY_API struct sky_error *sky_push_consumer_options_set_max_reconsume_times(struct sky_push_consumer_options *o, int32_t times) SKY_MUST_CHECK;
/* A message whose callback runs longer counts as failed (not of ordered ones): 1,000 to 86,400,000; default 900,000. */
SKY_API struct sky_error *sky_push_consumer_options_set_consume_timeout_ms(struct sky_push_consumer_options *o, int64_t ms) SKY_MUST_CHECK;
/* How long a broker holds a pull that finds nothing (1,000 to 60,000; 15,000), and when the client gives the pull up (more than
 * that, to 110,000; 30,000). */
SKY_API struct sky_error *sky_push_consumer_options_set_pull_times(struct sky_push_consumer_options *o, int64_t hold_ms,
                                                                   int64_t timeout_ms) SKY_MUST_CHECK;
SKY_API void sky_push_consumer_options_set_assignment_listener(struct sky_push_consumer_options *o, sky_assignment_fn *listener,
                                                               void *user);
/* Copies it. */
SKY_API void sky_push_consumer_options_set_strategy(struct sky_push_consumer_options *o, const struct sky_strategy *s);
/* Short for a strategy that needs nothing more: SKY_ALLOCATE_AVERAGE (the default), _CIRCLE, _HASH, or your function. */
SKY_API struct sky_error *sky_push_consumer_options_set_allocation(struct sky_push_consumer_options *o, enum sky_allocation how) SKY_MUST_CHECK;
SKY_API void sky_push_consumer_options_set_allocator(struct sky_push_consumer_options *o, sky_allocate_fn *allocate, void *user);
/* true: brokers assign the queues, and decide whether they are pulled or popped (`skylark admin setConsumeMode`). Members share
 * popped queues, so one that hangs holds up no others. Needs SKY_ALLOCATE_AVERAGE or SKY_ALLOCATE_CIRCLE; ordered and
 * broadcasting consumers ignore it. Default false. */
SKY_API void sky_push_consumer_options_set_server_assignment(struct sky_push_consumer_options *o, bool by_server);
/* Of popped queues: the time in which a message must be consumed, or it comes again (5,000 to 300,000; 60,000), and the messages
 * of one assignment that may wait here before no more are fetched (1 to 65,535; 96). */
SKY_API struct sky_error *sky_push_consumer_options_set_pop_limits(struct sky_push_consumer_options *o, int64_t invisible_ms,
                                                                   int32_t messages) SKY_MUST_CHECK;

enum sky_consumed {
    SKY_CONSUMED = 0,
    SKY_CONSUME_LATER = 1        /* failed: comes again later; ordered: the queue waits and then begins with it */
};
/* More about one call of the callback; only during it. */
struct sky_consume_context;
/* Of several messages only the first so many succeeded, though the callback returns SKY_CONSUMED. Not for ordered ones. */
SKY_API void sky_consume_context_set_consumed(struct sky_consume_context *x, size_t count);
/* When it comes again: a level of the server; 0, the default: later with each failure; below 0: never, it is a dead letter. */
SKY_API void sky_consume_context_set_delay_level(struct sky_consume_context *x, int32_t level);
/* How long an ordered queue waits after SKY_CONSUME_LATER: 10 to 30,000; default 1,000. */
SKY_API struct sky_error *sky_consume_context_set_suspend_ms(struct sky_consume_context *x, int64_t ms) SKY_MUST_CHECK;

/* Messages of one queue, in its order. They belong to the library and live until it returns. Runs on a thread of the consumer. */
typedef enum sky_consumed sky_consume_fn(void *user, struct sky_consume_context *x, const struct sky_message *const *messages, size_t count);

/* Run just before and after each call of that callback, on its thread. The result of the first is the `state` of the second. */
typedef void *sky_before_consume_fn(void *user, const struct sky_message *const *messages, size_t count);
typedef void sky_after_consume_fn(void *user, void *state, const struct sky_message *const *messages, size_t count,
                                  enum sky_consumed result);
/* Either may be NULL. Thread: one. */
SKY_API void sky_push_consumer_options_set_hooks(struct sky_push_consumer_options *o, sky_before_consume_fn *before,
                                                 sky_after_consume_fn *after, void *user);

/* Announces the consumer. Nothing comes before it subscribes. Errors: SKY_INVALID, SKY_CLOSED, SKY_INTERNAL (no threads). Thread: any. */
SKY_API struct sky_error *sky_push_consumer_open(struct sky_client *c, const struct sky_push_consumer_options *o, sky_consume_fn *consume,
                                                 void *user, struct sky_push_consumer **out) SKY_MUST_CHECK;
/* Messages of a topic whose tag is one of "a || b"; NULL or "*": all. A second call for a topic replaces the first. All members of a group
 * must subscribe alike. Errors: SKY_INVALID, SKY_CLOSED. Thread: any. */
SKY_API struct sky_error *sky_push_consumer_subscribe(struct sky_push_consumer *p, const char *topic, const char *tags) SKY_MUST_CHECK;
/* Those whose properties fulfil an SQL92 expression: "colour = 'green' and size > 3". If a broker does not filter by SQL92,
 * the error callback says so. Errors: SKY_INVALID (the text says what is wrong with the expression), SKY_CLOSED. Thread: any. */
SKY_API struct sky_error *sky_push_consumer_subscribe_sql(struct sky_push_consumer *p, const char *topic, const char *expression) SKY_MUST_CHECK;
/* Gives the topic's queues back: callbacks that run end, messages that wait here are left to others. A topic that is not subscribed is
 * fine. Errors: SKY_INVALID, SKY_CLOSED. Thread: any. */
SKY_API struct sky_error *sky_push_consumer_unsubscribe(struct sky_push_consumer *p, const char *topic) SKY_MUST_CHECK;
/* Adds a lite topic of the parent `topic`, to which the group is bound (lite.bind.topic). Such a consumer has no other subscriptions.
 * gRPC only. Waits until the brokers know it. Errors: SKY_UNSUPPORTED, SKY_INVALID, SKY_STATE, SKY_REFUSED, SKY_BUSY, SKY_NO_ROUTE,
 * SKY_NETWORK, SKY_TIMEOUT, SKY_CLOSED. Thread: any. */
SKY_API struct sky_error *sky_push_consumer_subscribe_lite(struct sky_push_consumer *p, const char *topic,
                                                           const char *lite_topic) SKY_MUST_CHECK;
SKY_API struct sky_error *sky_push_consumer_subscribe_lite_async(struct sky_push_consumer *p, const char *topic, const char *lite_topic,
                                                                 sky_done_fn *done, void *user) SKY_MUST_CHECK;
/* Removes a lite topic. Does not wait; a failure goes to the error callback. */
SKY_API struct sky_error *sky_push_consumer_unsubscribe_lite(struct sky_push_consumer *p, const char *topic,
                                                             const char *lite_topic) SKY_MUST_CHECK;
/* Asks a broker of the topic whether it can filter by the expression, so that a program can fail at its start. Waits.
 * Errors: SKY_REFUSED (the text says why), SKY_INVALID, SKY_NO_ROUTE, SKY_NETWORK, SKY_TIMEOUT, SKY_CLOSED. Thread: any. */
SKY_API struct sky_error *sky_push_consumer_check_sql(struct sky_push_consumer *p, const char *topic,
                                                      const char *expression) SKY_MUST_CHECK;
SKY_API struct sky_error *sky_push_consumer_check_sql_async(struct sky_push_consumer *p, const char *topic,
                                                            const char *expression, sky_done_fn *done, void *user) SKY_MUST_CHECK;
/* true: asks for nothing more, until it is called with false. The consumer keeps its queues, and what came or was asked for already is
 * still consumed. Errors: SKY_CLOSED. Thread: any. */
SKY_API struct sky_error *sky_push_consumer_suspend(struct sky_push_consumer *p, bool suspended) SKY_MUST_CHECK;
/* Fetches nothing more; callbacks that run end, messages that wait here are left to others; how far it is is told to the servers. Waits for
 * it. Errors: SKY_STATE. Thread: any. */
SKY_API struct sky_error *sky_push_consumer_shutdown(struct sky_push_consumer *p) SKY_MUST_CHECK;
/* Begins the same, also from a callback; `done` may be NULL. Errors: SKY_CLOSED (it was begun before). Thread: any. */
SKY_API struct sky_error *sky_push_consumer_shutdown_async(struct sky_push_consumer *p, sky_done_fn *done,
                                                           void *user) SKY_MUST_CHECK;
/* Shuts down first, if that was not done; in a callback, as sky_client_free(). Thread: one. */
SKY_API void sky_push_consumer_free(struct sky_push_consumer *p);
/* Frees it, and calls `release` as sky_client_free_then() does. */
SKY_API void sky_push_consumer_free_then(struct sky_push_consumer *p, sky_release_fn *release, void *user);

struct sky_push_consumer_statistics {
    size_t size;                 /* set it to sizeof(struct sky_push_consumer_statistics) */
    int64_t consumed;            /* messages whose callback succeeded */
    int64_t failed;              /* messages whose callback did not */
    int64_t pulled;              /* messages that came */
    int64_t queues;              /* that this member has now */
    int64_t waiting_messages;    /* that came and are not done */
    int64_t waiting_bytes;
};
/* Errors: SKY_INVALID (size). Thread: any. */
SKY_API struct sky_error *sky_push_consumer_get_statistics(const struct sky_push_consumer *p, struct sky_push_consumer_statistics *out) SKY_MUST_CHECK;

/* --- pull consumers: you poll for messages, and decide where each queue is read --- */

struct sky_pull_consumer;
struct sky_pull_consumer_options;

/* The consumer group. NULL or a wrong name: refused by …_open(). Thread of all setters: one. */
SKY_API struct sky_pull_consumer_options *sky_pull_consumer_options_new(const char *group);
SKY_API void sky_pull_consumer_options_free(struct sky_pull_consumer_options *o);
/* true, the default: what a poll gave counts as done at the next poll and at the shutdown, and is committed within 5 s. false:
 * nothing is committed unless you do it; choose that when several threads poll. */
SKY_API void sky_pull_consumer_options_set_auto_commit(struct sky_pull_consumer_options *o, bool automatic);
/* As those of a push consumer, with the same ranges and defaults. */
SKY_API void sky_pull_consumer_options_set_broadcast(struct sky_pull_consumer_options *o, bool broadcast);
SKY_API struct sky_error *sky_pull_consumer_options_set_offset_folder(struct sky_pull_consumer_options *o,
                                                                      const char *folder) SKY_MUST_CHECK;
SKY_API struct sky_error *sky_pull_consumer_options_set_start(struct sky_pull_consumer_options *o, enum sky_start start,
                                                              int64_t time_ms) SKY_MUST_CHECK;
SKY_API struct sky_error *sky_pull_consumer_options_set_pull_batch(struct sky_pull_consumer_options *o,
                                                                   int32_t messages) SKY_MUST_CHECK;
SKY_API struct sky_error *sky_pull_consumer_options_set_queue_limits(struct sky_pull_consumer_options *o, int32_t messages,
                                                                     int32_t mib, int32_t span) SKY_MUST_CHECK;
SKY_API struct sky_error *sky_pull_consumer_options_set_pull_times(struct sky_pull_consumer_options *o, int64_t hold_ms,
                                                                   int64_t timeout_ms) SKY_MUST_CHECK;
SKY_API void sky_pull_consumer_options_set_strategy(struct sky_pull_consumer_options *o, const struct sky_strategy *s);
SKY_API void sky_pull_consumer_options_set_assignment_listener(struct sky_pull_consumer_options *o, sky_assignment_fn *listener,
                                                               void *user);

/* Queues of a topic, sorted by broker and id. Thread: one. */
struct sky_queues;
SKY_API const struct sky_queue *sky_queues_items(const struct sky_queues *list, size_t *count);
SKY_API void sky_queues_free(struct sky_queues *list);

/* Offsets count the messages of a queue. */
enum sky_offset {
    SKY_OFFSET_FIRST = 0,     /* of the oldest message that the broker keeps */
    SKY_OFFSET_END = 1,       /* that the next message will get */
    SKY_OFFSET_AT_TIME = 2,   /* of the first message that was stored at a time or later */
    SKY_OFFSET_COMMITTED = 3, /* where the group goes on; -1: it never committed */
    SKY_OFFSET_POSITION = 4   /* where polls go on, of a queue that this consumer has; -1: not known yet */
};
/* As sky_done_fn. `queues` is yours to sky_queues_free(); with an error it is NULL, and `offset` is -1. */
typedef void sky_queues_fn(void *user, const struct sky_error *error, struct sky_queues *queues);
typedef void sky_offset_fn(void *user, const struct sky_error *error, int64_t offset);

/* Errors: SKY_INVALID, SKY_CLOSED. Thread: any. */
SKY_API struct sky_error *sky_pull_consumer_open(struct sky_client *c, const struct sky_pull_consumer_options *o,
                                                 struct sky_pull_consumer **out) SKY_MUST_CHECK;
/* The members of the group share the queues, as those of a push consumer. Errors: SKY_INVALID, SKY_CLOSED. Thread: any. */
SKY_API struct sky_error *sky_pull_consumer_subscribe(struct sky_pull_consumer *p, const char *topic,
                                                      const char *tags) SKY_MUST_CHECK;
SKY_API struct sky_error *sky_pull_consumer_subscribe_sql(struct sky_pull_consumer *p, const char *topic,
                                                          const char *expression) SKY_MUST_CHECK;
/* Reads these queues (at most 65,536), whatever other members do. Replaces what was assigned or subscribed of the topic; queues
 * that stay keep their positions. Errors: SKY_INVALID, SKY_CLOSED. Thread: any. */
SKY_API struct sky_error *sky_pull_consumer_assign(struct sky_pull_consumer *p, const char *topic, const char *tags,
                                                   const struct sky_queue *queues, size_t count) SKY_MUST_CHECK;
/* Ends a subscription or an assignment. Without a subscription the consumer is no member of its group, and the others share its queues.
 * Errors: SKY_INVALID, SKY_CLOSED. Thread: any. */
SKY_API struct sky_error *sky_pull_consumer_unsubscribe(struct sky_pull_consumer *p, const char *topic) SKY_MUST_CHECK;
/* At most max_messages (1 to 1,024) of one queue, in its order; queues take turns. Waits at most wait_ms (0 to 86,400,000); the
 * list is empty when nothing came. It is yours to sky_messages_free(). Messages are fetched ahead, and failures of that are
 * logged and tried again. Errors: SKY_INVALID, SKY_CLOSED, SKY_REFUSED (a broker refuses the filter). Thread: any. */
SKY_API struct sky_error *sky_pull_consumer_poll(struct sky_pull_consumer *p, int32_t max_messages, int64_t wait_ms,
                                                 struct sky_messages **out) SKY_MUST_CHECK;
SKY_API struct sky_error *sky_pull_consumer_poll_async(struct sky_pull_consumer *p, int32_t max_messages, int64_t wait_ms,
                                                       sky_received_fn *received, void *user) SKY_MUST_CHECK;

/* The calls from here to the shutdown wait for servers, at most 5 s for each answer of a broker, unless they are asynchronous
 * (`done` may be NULL). Errors: SKY_INVALID, SKY_CLOSED, SKY_NO_ROUTE, SKY_NETWORK, SKY_TIMEOUT, SKY_REFUSED, SKY_BUSY,
 * SKY_PROTOCOL; SKY_STATE where the consumer must have the queue and does not. Thread: any. */

/* All queues of a topic that can be read. The list is yours to sky_queues_free(). */
SKY_API struct sky_error *sky_pull_consumer_queues(struct sky_pull_consumer *p, const char *topic,
                                                   struct sky_queues **out) SKY_MUST_CHECK;
SKY_API struct sky_error *sky_pull_consumer_queues_async(struct sky_pull_consumer *p, const char *topic, sky_queues_fn *listed,
                                                         void *user) SKY_MUST_CHECK;
/* An offset of any queue; time_ms for SKY_OFFSET_AT_TIME. */
SKY_API struct sky_error *sky_pull_consumer_offset(struct sky_pull_consumer *p, const char *topic, const struct sky_queue *queue,
                                                   enum sky_offset which, int64_t time_ms, int64_t *out) SKY_MUST_CHECK;
SKY_API struct sky_error *sky_pull_consumer_offset_async(struct sky_pull_consumer *p, const char *topic,
                                                         const struct sky_queue *queue, enum sky_offset which, int64_t time_ms,
                                                         sky_offset_fn *found, void *user) SKY_MUST_CHECK;
/* Once this has ended, polls of a queue that it has go on at the offset: from SKY_OFFSET_FIRST to SKY_OFFSET_END. */
SKY_API struct sky_error *sky_pull_consumer_seek(struct sky_pull_consumer *p, const char *topic, const struct sky_queue *queue,
                                                 int64_t offset) SKY_MUST_CHECK;
SKY_API struct sky_error *sky_pull_consumer_seek_async(struct sky_pull_consumer *p, const char *topic,
                                                       const struct sky_queue *queue, int64_t offset, sky_done_fn *done,
                                                       void *user) SKY_MUST_CHECK;
/* Polls give nothing of a queue that it has, until it is resumed (false) or has been another member's. */
SKY_API struct sky_error *sky_pull_consumer_pause(struct sky_pull_consumer *p, const char *topic, const struct sky_queue *queue,
                                                  bool paused) SKY_MUST_CHECK;
SKY_API struct sky_error *sky_pull_consumer_pause_async(struct sky_pull_consumer *p, const char *topic,
                                                        const struct sky_queue *queue, bool paused, sky_done_fn *done,
                                                        void *user) SKY_MUST_CHECK;
/* Commits the positions of all its queues. After a failure some may be committed. */
SKY_API struct sky_error *sky_pull_consumer_commit(struct sky_pull_consumer *p) SKY_MUST_CHECK;
SKY_API struct sky_error *sky_pull_consumer_commit_async(struct sky_pull_consumer *p, sky_done_fn *done,
                                                         void *user) SKY_MUST_CHECK;
/* Commits, for a queue that it has, the offset of the first message that is not done. */
SKY_API struct sky_error *sky_pull_consumer_commit_offset(struct sky_pull_consumer *p, const char *topic,
                                                          const struct sky_queue *queue, int64_t offset) SKY_MUST_CHECK;
SKY_API struct sky_error *sky_pull_consumer_commit_offset_async(struct sky_pull_consumer *p, const char *topic,
                                                                const struct sky_queue *queue, int64_t offset, sky_done_fn *done,
                                                                void *user) SKY_MUST_CHECK;

/* Polls that wait end with SKY_CLOSED; other calls end as they would. Waits for them. Errors: SKY_STATE. Thread: any. */
SKY_API struct sky_error *sky_pull_consumer_shutdown(struct sky_pull_consumer *p) SKY_MUST_CHECK;
/* Begins the same, also from a callback; `done` may be NULL. Errors: SKY_CLOSED (it was begun before). Thread: any. */
SKY_API struct sky_error *sky_pull_consumer_shutdown_async(struct sky_pull_consumer *p, sky_done_fn *done,
                                                           void *user) SKY_MUST_CHECK;
/* Shuts down first, if that was not done; in a callback, as sky_client_free(). Thread: one. */
SKY_API void sky_pull_consumer_free(struct sky_pull_consumer *p);

/* --- simple consumers: you ask for messages, and acknowledge each --- */

struct sky_simple_consumer;
struct sky_simple_consumer_options;

/* The consumer group. Its members share all queues. NULL or a wrong name: refused by …_open(). Thread of all setters: one. */
SKY_API struct sky_simple_consumer_options *sky_simple_consumer_options_new(const char *group);
SKY_API void sky_simple_consumer_options_free(struct sky_simple_consumer_options *o);
/* Where a group begins that never consumed the topic: SKY_START_LAST, the default, or SKY_START_FIRST. */
SKY_API struct sky_error *sky_simple_consumer_options_set_start(struct sky_simple_consumer_options *o,
                                                                enum sky_start start) SKY_MUST_CHECK;
/* true: a queue gives no further messages until those it gave are acknowledged. Default false. */
SKY_API void sky_simple_consumer_options_set_ordered(struct sky_simple_consumer_options *o, bool ordered);
/* Deliveries after the first one, before a message becomes a dead letter: 0 to 2^31-1; default 16. */
SKY_API struct sky_error *sky_simple_consumer_options_set_max_reconsume_times(struct sky_simple_consumer_options *o,
                                                                              int32_t times) SKY_MUST_CHECK;

/* Needs brokers of version 5. Errors: SKY_INVALID, SKY_CLOSED. Thread: any. */
SKY_API struct sky_error *sky_simple_consumer_open(struct sky_client *c, const struct sky_simple_consumer_options *o,
                                                   struct sky_simple_consumer **out) SKY_MUST_CHECK;
/* As those of a push consumer. Errors: SKY_INVALID, SKY_CLOSED. Thread: any. */
SKY_API struct sky_error *sky_simple_consumer_subscribe(struct sky_simple_consumer *s, const char *topic,
                                                        const char *tags) SKY_MUST_CHECK;
SKY_API struct sky_error *sky_simple_consumer_subscribe_sql(struct sky_simple_consumer *s, const char *topic,
                                                            const char *expression) SKY_MUST_CHECK;
SKY_API struct sky_error *sky_simple_consumer_unsubscribe(struct sky_simple_consumer *s, const char *topic) SKY_MUST_CHECK;
/* As sky_push_consumer_subscribe_lite(). */
SKY_API struct sky_error *sky_simple_consumer_subscribe_lite(struct sky_simple_consumer *s, const char *topic,
                                                           const char *lite_topic) SKY_MUST_CHECK;
SKY_API struct sky_error *sky_simple_consumer_subscribe_lite_async(struct sky_simple_consumer *s, const char *topic, const char *lite_topic,
                                                                 sky_done_fn *done, void *user) SKY_MUST_CHECK;
/* Removes a lite topic. Does not wait; a failure goes to the error callback. */
SKY_API struct sky_error *sky_simple_consumer_unsubscribe_lite(struct sky_simple_consumer *s, const char *topic,
                                                             const char *lite_topic) SKY_MUST_CHECK;
/* At most max_messages (1 to 1,024; brokers give 32 at a time) of any subscribed topic. They are hidden from the group for
 * invisible_ms (1 to 43,200,000), and come again unless they are acknowledged by then. Looks at every broker once, and waits
 * until wait_ms (0 to 86,400,000) are over; the list is empty when nothing came. It is yours to sky_messages_free(). Errors:
 * SKY_INVALID, SKY_STATE (no subscription), SKY_CLOSED; when no broker serves it SKY_REFUSED (at once), SKY_NO_ROUTE,
 * SKY_NETWORK, SKY_TIMEOUT, SKY_BUSY, SKY_PROTOCOL. Thread: any. */
SKY_API struct sky_error *sky_simple_consumer_receive(struct sky_simple_consumer *s, int32_t max_messages, int64_t invisible_ms,
                                                      int64_t wait_ms, struct sky_messages **out) SKY_MUST_CHECK;
SKY_API struct sky_error *sky_simple_consumer_receive_async(struct sky_simple_consumer *s, int32_t max_messages,
                                                            int64_t invisible_ms, int64_t wait_ms, sky_received_fn *received,
                                                            void *user) SKY_MUST_CHECK;
/* The message is done. After its invisible time it may come again all the same. Waits at most the client's request timeout.
 * Errors: SKY_INVALID (it has no receipt handle), SKY_CLOSED, SKY_REFUSED, SKY_NETWORK, SKY_TIMEOUT. Thread: any. */
SKY_API struct sky_error *sky_simple_consumer_ack(struct sky_simple_consumer *s, const struct sky_message *m) SKY_MUST_CHECK;
/* m may be freed as soon as this returns; `done` may be NULL. */
SKY_API struct sky_error *sky_simple_consumer_ack_async(struct sky_simple_consumer *s, const struct sky_message *m,
                                                        sky_done_fn *done, void *user) SKY_MUST_CHECK;
/* It stays hidden for invisible_ms (1 to 43,200,000) from now: longer to go on working, shorter to try again soon. m gets a new
 * receipt handle. Waits, and fails, as an acknowledgement does. Thread: any, one for the same message. */
SKY_API struct sky_error *sky_simple_consumer_change_invisible(struct sky_simple_consumer *s, struct sky_message *m,
                                                               int64_t invisible_ms) SKY_MUST_CHECK;
/* m must live, and its receipt handle must not be used, until `done` runs. */
SKY_API struct sky_error *sky_simple_consumer_change_invisible_async(struct sky_simple_consumer *s, struct sky_message *m,
                                                                     int64_t invisible_ms, sky_done_fn *done,
                                                                     void *user) SKY_MUST_CHECK;
/* Receives that wait end with SKY_CLOSED; acknowledgements under way end as they would. Waits for them and their callbacks.
 * Errors: SKY_STATE. Thread: any. */
SKY_API struct sky_error *sky_simple_consumer_shutdown(struct sky_simple_consumer *s) SKY_MUST_CHECK;
/* Begins the same, also from a callback; `done` may be NULL. Errors: SKY_CLOSED (it was begun before). Thread: any. */
SKY_API struct sky_error *sky_simple_consumer_shutdown_async(struct sky_simple_consumer *s, sky_done_fn *done,
                                                             void *user) SKY_MUST_CHECK;
/* Shuts down first, if that was not done; in a callback, as sky_client_free(). Thread: one. */
SKY_API void sky_simple_consumer_free(struct sky_simple_consumer *s);

#ifdef __cplusplus
}
#endif
#endif
