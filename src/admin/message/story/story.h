/* story.h: what the files of `message story` share. Thread: loop.
 *
 * command.c asks Skylark brokers for the copies of a message and the progress of its readers;
 * derive.c gets the same facts from other brokers; events.c turns them into the timeline.
 */
#ifndef SKYLARK_ADMIN_MESSAGE_STORY_STORY_H
#define SKYLARK_ADMIN_MESSAGE_STORY_STORY_H

#include "admin/message/message.h"
#include "codec/body/body_story.h"

struct copy {
    struct found found;
    struct slice group; /* Of a retry or dead letter; p is NULL otherwise. */
    int64_t due_ms;     /* 0: not delayed, or unknown. */
};

struct story {
    struct slice topic, key;
    struct slice group;           /* p is NULL for all groups. */
    const struct found *original; /* The copy in the topic that the id names, or NULL. */
    BEAN_LIST(struct copy) copies;
    BEAN_LIST(struct story_reader) readers;
    enum story_transaction transaction;
    bool is_partial;
    struct members plain_brokers; /* They lack GET_MESSAGE_STORY. */
};

#define STORY_ADD(j, list)                                                                         \
    arena_list_add(job_arena(j), (void **)&(list).items, &(list).count, sizeof *(list).items)

/* Adds a copy, unless the story has that record already. */
void story_add_copy(struct job *j, struct story *s, struct copy copy);

/* Adds what the standard requests tell on s->plain_brokers, and continues with story_report(). */
void story_derive(struct job *j);

/* Writes the timeline, and ends the job. */
void story_report(struct job *j);

#endif
