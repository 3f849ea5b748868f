/* kit.h - the behaviour suite's set-up: the public header alone, against whatever servers the environment names (see `run`).
 * Shape    a process runs one case, with a topic and a group of its own, both called $TOPIC
 * Threads  CHECK and OK end the process, from any thread; a wait that never ends is ended by the runner */
#ifndef SKYLARK_TESTS_CLIENT_BEHAVIOUR_KIT_H
#define SKYLARK_TESTS_CLIENT_BEHAVIOUR_KIT_H

#include <skylark/skylark.h>

#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* `needs`: words for the runner. The type of the topic (normal, fifo, delay, transaction), and what a target must have. */
#define CASE(name, needs)                                                                                                        \
    static void name(void);                                                                                                      \
    __attribute__((constructor)) static void name##_register(void) { case_register(#name, needs, name); }                        \
    static void name(void)
void case_register(const char *name, const char *needs, void (*run)(void));

#define CHECK(condition)        check((condition), #condition, __FILE__, __LINE__)
#define OK(call)                check_error((call), SKY_OK, "", __FILE__, __LINE__)
#define FAILS(call, code, part) check_error((call), code, part, __FILE__, __LINE__)
void check(bool fine, const char *what, const char *file, int line);
void check_error(struct sky_error *e, enum sky_code code, const char *part, const char *file, int line);
bool same(const char *a, const char *b);

/* Options may be changed until their handle is first asked for. All is freed after the case. */
extern const char *topic;
extern const char *access_key; /* The user that goes with the variable SECRET. */
extern bool over_grpc;
extern struct sky_client_options *client_options;
extern struct sky_producer_options *producer_options;
extern struct sky_push_consumer_options *push_options;
extern struct sky_simple_consumer_options *simple_options;
extern struct sky_send_options *how;
struct sky_client *client(void);
struct sky_producer *producer(void);
/* Subscribed to all of the topic. */
struct sky_simple_consumer *simple(void);
struct sky_push_consumer *push(sky_consume_fn *consume, const char *tags);
/* Frees the handles; the next ones are made from the options as they are then. */
void reopen(void);

/* Freed after the case. Thread: the case's. */
struct sky_message *numbered(int number);
struct sky_message *keep(struct sky_message *m);
/* The next one of simple(), not acknowledged. */
struct sky_message *receive(int64_t invisible_ms);
int number_of(const struct sky_message *m);
void send_numbers(int first, int count);
/* Receives and acknowledges exactly those, in any order. */
void expect_numbers(int first, int count);

/* Something happened in a callback; waits for so many. */
void happen(void);
void await(int count);

#endif
