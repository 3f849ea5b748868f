/* other_topics.h: ends a SimpleConsumer's waiting receive when another of its topics has a message.
 *
 * The SDKs receive from one topic at a time, in turn or at random. While such a receive waits, each
 * topic without an open receive has a *lookout*: a poll that waits at the brokers like any other,
 * but never pops. When a broker answers it, the client's receives end empty until it asks for that
 * topic. Thread: proxy loop.
 */
#ifndef SKYLARK_PROXY_CONSUME_OTHER_TOPICS_H
#define SKYLARK_PROXY_CONSUME_OTHER_TOPICS_H

struct client;
struct poll;

/* These report the steps of a receive. They act in a later loop iteration. */
void other_topics_note_begin(const struct poll *receive);
void other_topics_note_wait(const struct poll *receive);
void other_topics_note_end(const struct poll *receive);
/* A broker has answered a lookout. */
void other_topics_note_message(const struct poll *lookout);

/* Ends the client's lookouts, and frees their state. */
void other_topics_free(struct client *client);

#endif
