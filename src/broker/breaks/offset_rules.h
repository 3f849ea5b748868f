/* offset_rules.h: decides whether an offset is from before a break. offset_rules.c states the rule.
 * No I/O. Offsets count the entries of one queue. Thread: any. */
#ifndef SKYLARK_BROKER_BREAKS_OFFSET_RULES_H
#define SKYLARK_BROKER_BREAKS_OFFSET_RULES_H

#include "broker/breaks/table.h"

/* What the broker knows about one offset in a request, and about one break of its queue. */
struct offset_facts {
    /* The break. */
    enum break_kind kind;
    int64_t end;    /* The queue's end at the break; not negative. */
    bool is_recent; /* Consumers that ran at the break may not have pulled again yet. */

    /* The request. */
    int64_t offset;
    bool is_lite_pull;
    bool is_oneway;
    bool
        was_looked_up; /* Since the break, a client was told this offset as an end or for a time. */

    /* Its sender. */
    bool is_member;     /* Its connection has sent a heartbeat for the group. */
    bool is_push;       /* The application cannot choose its offsets. */
    bool broadcasts;    /* Only a member does. */
    bool is_old_client; /* It broadcasts, and has read the topic before the break. */
    bool has_sought;    /* Its connection has begun a seek since the break. */
    bool
        may_be_closing; /* It sends a plain commit, is no tool, and its group read the old topic. */

    /* Its group. */
    int64_t committed;          /* -1 if there is none, or if the sender broadcasts. */
    int64_t group_stale_offset; /* The group's highest known offset from before; 0: none. */
    bool has_one_offset;        /* It keeps one offset for all queues of the topic. */
    bool has_other_source;      /* Another broker or another class can give it offsets. */

    /* The break's record of this reader, or zeros. */
    bool has_reader;
    struct break_reader reader;
    bool is_same_connection; /* as in the reader's last pull */

    /* Only for commits. */
    bool was_served;   /* This run has answered a pull of the group up to this offset. */
    int64_t queue_end; /* now */
};

enum pull_verdict {
    PULL_UNCONCERNED,     /* Serve it, and record nothing. */
    PULL_VERIFIED,        /* Serve it, and trust the reader from now on. */
    PULL_SEND_BACK,       /* Tell the consumer that its offset has moved. */
    PULL_SEND_BACK_AGAIN, /* It has ignored that answer, so give it the offset for a retry. */
};

/* Returns false if the break cannot concern any reader of a group with this committed offset. That
 * is the usual case, and spares the caller the other facts. */
bool offset_rules_may_concern(const struct topic_break *point, int64_t end, int64_t committed);

enum pull_verdict offset_rules_judge_pull(const struct offset_facts *facts);

/* Returns the offset to which a stale pull is sent back. It is below that of the pull (TB1). */
int64_t offset_rules_resume_at(const struct offset_facts *facts);

/* Returns whether a commit would skip messages. */
bool offset_rules_is_stale_commit(const struct offset_facts *facts);

/* What a master finds when it starts. */
struct start_facts {
    bool has_crashed;  /* The store was recovered or restored. */
    bool is_shortened; /* Its log is known to have been longer. */
    bool was_slave;
};

enum break_kind offset_rules_classify_start(struct start_facts facts);

/* Returns whether an earlier start, at which the queue ended at `end`, tells more about a reader
 * than a break at `trusted_end` does. `reader` may be NULL. */
bool offset_rules_start_tells_more(const struct break_reader *reader, int64_t committed,
                                   int64_t end, int64_t trusted_end);

#endif
