/* mirrors.h: the running state of the mirrors, shared by the files of this directory (README.md).
 *
 * A mirror has a source for each source broker that belongs to this broker, and a source has a
 * stream for each queue. Times are monotonic unless their name says `wall`. Thread: broker loop.
 */
#ifndef SKYLARK_BROKER_MIRRORS_MIRRORS_H
#define SKYLARK_BROKER_MIRRORS_MIRRORS_H

#include "broker/bridges/bridges.h"
#include "broker/feature.h"
#include "broker/mirrors/progress.h"
#include "broker/mirrors/replies.h"
#include "broker/mirrors/spec.h"
#include "cluster_client/name_servers.h"
#include "codec/remoting/requests.h"

enum {
    MIRROR_SOURCES_MAX = 256,
    MIRROR_GROUPS_MAX = 10000,
    SOURCE_TIMEOUT_MS = 10000,
    UNKNOWN = -1, /* A count that the source has not told. */
};

/* The bits of a pull's sysFlag. */
enum { PULL_COMMITS = 1, PULL_MAY_WAIT = 2, PULL_HAS_SUBSCRIPTION = 4 };

/* Why something does not proceed. */
struct trouble {
    char *text;  /* NULL: there is none. */
    bool blocks; /* It will not pass without an operator. */
};

/* The state of the feature. */
struct mirrors {
    struct broker *broker;
    struct map all; /* name -> struct mirror */
    bool has_started;

    struct saver saver;
    struct map checkpoints;            /* name -> struct checkpoint */
    char store_id[STORE_ID_BYTES + 1]; /* Empty until something needs it. */

    /* The other brokers of this cluster: name -> store id, STORE_ID_NONE, or "" while unknown. */
    struct map siblings;
    bool has_listed_siblings;
    size_t sibling_requests;
    int64_t siblings_due_ms;
    int64_t listing_ms, listed_ms; /* When the last listing began, and the last that succeeded. */
    struct map strangers;          /* Any other store id -> int64_t: when it was first seen. */
};

/* A mirror's progress as of one moment. */
struct checkpoint {
    int64_t created_ms;
    int64_t scan_from; /* The log offset of the first copy that it may lack. */
    int64_t log_end;   /* All copies that it knows lie before this log offset. */
    struct buf progress;
};

struct mirror {
    struct mirrors *owner;
    struct broker *broker;
    char *name;
    char *group; /* With which it pulls. */
    int64_t created_ms;
    bool is_paused;
    struct mirror_spec spec;
    struct trouble invalid;      /* The spec cannot be used. */
    struct trouble unauthorized; /* The owner has lost the rights. */
    struct trouble trouble;      /* With the recovery or the name servers. */
    struct signer *signer;
    struct tls *tls; /* NULL without TLS, or with the broker's. */
    struct timer tick;

    struct progress progress;
    int64_t scan_from; /* The log offset from which marks must still be read; -1: none must. */
    bool has_recovered;
    struct recovery *recovery; /* While it runs, it has the progress. */
    int64_t recover_after_ms;
    struct list appends;
    bool has_changed;          /* Since the last checkpoint was taken. */
    struct checkpoint *staged; /* It waits until its part of the log is final. */
    int64_t checkpoint_due_ms;
    int64_t durable_scan_from; /* Of the last checkpoint that is known to be stored, or 0. */

    struct name_servers name_servers; /* The source's; none while it is disconnected. */
    size_t listed_brokers;            /* Also those that belong to other brokers of this cluster. */
    bool is_listing;
    int64_t listed_ms, listing_due_ms; /* listed_ms is -1 before the first list. */
    struct map absent_topics;          /* Named in the spec, and unknown to the name server. */
    int64_t routes_due_ms;
    struct map sources; /* name -> struct source */
    /* name -> struct source: those that other brokers copy. Only their groups are read (MR9). */
    struct map other_sources;
    struct map groups;                         /* The names of the groups that are mirrored. */
    struct map invalid_topics, invalid_groups; /* Chosen, but this broker refuses their names. */
    double tokens;                             /* The messages that maxRate allows now. */
    int64_t tokens_ms;
    int64_t gauged_lag, gauge_due_ms;
    bool is_gauged_stalled;
};

/* What one source says about one group. */
struct group_facts {
    int64_t replay;     /* Messages consumed there that the group would get again here. */
    int64_t uncopied;   /* The part of them that is not copied yet. */
    int64_t unmirrored; /* Unconsumed messages from before the mirror's start. */
    uint64_t digest;    /* Of its offsets. */
    bool is_unsure;     /* A queue's offset could not be translated. */
    bool loses_offsets; /* It broadcasts, and its clients' offsets mean other messages here. */
    bool is_read_here;  /* It has lately pulled or popped on this broker. */
};

struct source_group {
    int32_t consumers; /* At the source: 0, 1 for any, or UNKNOWN. */
    bool has_facts;
    bool is_idle; /* It had no consumer when the facts were read, and its offsets stood still. */
    struct group_facts facts, gathered;
    struct map broadcast_topics; /* Their names, if it was broadcasting when it was last online. */
    int64_t online_ms;           /* It has had no consumer since then. */
};

/* Messages that the source has accepted but that are not in their queues yet. */
struct source_pending {
    int64_t delayed, half, popped;
};

struct source {
    struct mirror *mirror;
    char *name, *cluster;
    char *address;         /* NULL: the name servers have not named a master in this run. */
    struct rpc_peer *peer; /* NULL without an address, and while it is being freed. */
    bool is_listed;
    bool is_ours;  /* It belongs to this cluster, and is ignored. */
    bool is_other; /* It is in other_sources. */
    /* Empty while the source is not known to answer; the streams then wait. */
    char store_id[STORE_ID_BYTES + 1];
    bool has_asked_for_group;
    bool refuses_retry_pulls; /* Its retry topics are polled with a view_pull. */
    struct trouble trouble;

    struct map topics; /* name -> struct source_topic */
    bool has_listed_topics;
    size_t streams;
    struct list ready; /* Streams that wait for their turn to pull. */
    size_t bulk_pulls;
    struct timer pump;
    int64_t written_ms; /* When a new message was last seen. */

    struct survey *survey;
    struct consumed_table consumed;
    int64_t consumed_ms; /* When that table was requested. */
    struct map groups;   /* name -> struct source_group */
    struct source_pending pending;
    struct store_fetch fetch;  /* Of a queue here, for which the translation waits. */
    int32_t translated_queues; /* Of the row in which it waits. */
    int64_t fresh_until_ms;
    int64_t measured_wall_ms; /* The start of the last survey that ended; -1: none has. */
};

struct source_topic {
    struct source *source;
    char *name;
    uint64_t listed_round;
    bool is_listed; /* The source has the topic, as far as is known. */
    bool is_compacted;
    bool has_readers; /* The source has listed the groups that read it. */
    struct trouble trouble;
    int32_t queues; /* The streams from this number on are idle. */
    struct stream **streams;
    size_t stream_count;
};

enum stream_mode {
    STREAM_NEW,       /* The next pull only learns the queue's extent. */
    STREAM_CHECKING,  /* It looks for the last message that the source and the mirror share. */
    STREAM_FOLLOWING, /* It copies. */
};

struct stream {
    struct source_topic *topic;
    struct position *position;
    struct list_node in_ready;
    struct timer rest;
    struct append *append;
    struct store_fetch fetch; /* Of a message here that has come back in `pulled`. */
    struct buf pulled;
    int fetches;             /* for those records */
    struct view_pull *views; /* NULL unless one is in flight in place of a pull. */
    enum stream_mode mode;
    bool is_parked; /* Its queue is not listed, and nothing of it is under way. */
    bool is_bulk, is_just_checked;
    bool copies_all; /* Store times do not tell new messages from old ones. */
    int64_t cursor, step_back;
    int64_t min, max; /* Of the source queue; max is UNKNOWN while the stream fails. */
    int64_t checked_ms, caught_up_ms;
    int failures;
    struct trouble trouble;
};

static inline int64_t mirror_now_ms(const struct mirror *mirror)
{
    return tasks_mono_ms(mirror->broker->tasks);
}

/* --- mirror.c --- */

/* Creates a mirror that does nothing until mirror_configure(). */
struct mirror *mirror_open(struct mirrors *owner, const struct bridge_definition *definition);
/* Applies a definition, and starts over from the saved progress. */
void mirror_configure(struct mirror *mirror, const struct bridge_definition *definition);
/* Ends all requests to the source cluster. Appends go on. Never call it from a reply. */
void mirror_close_source(struct mirror *mirror);
/* No callback reaches the mirror afterwards. */
void mirror_close(struct mirror *mirror);
/* Returns how many messages maxRate allows now; 0 or less if none. */
int64_t mirror_allowance(struct mirror *mirror);
/* Sets or, with a NULL error, clears a trouble. A new text is logged. Takes e. */
void mirror_report(const struct mirror *mirror, struct trouble *trouble, err_t e);
/* Clears a trouble. */
void trouble_clear(struct trouble *trouble);
/* Returns `e`, or else the error that a reply other than SUCCESS stands for. */
err_t source_reply_error(err_t e, const struct rpc_reply *reply) MUST_CHECK;

/* --- checkpoint.c --- */

/* Loads the file. Blocks. Errors: IO, if a checkpoint must be withdrawn and cannot be. */
err_t checkpoints_open(struct mirrors *mirrors) MUST_CHECK;
/* Writes what has changed, and releases the checkpoints. Blocks. */
err_t checkpoints_close(struct mirrors *mirrors) MUST_CHECK;
/* Loads a new mirror's progress, and sets its scan_from. */
void checkpoint_restore(struct mirror *mirror);
/* Takes a checkpoint when one is due, and saves it when the log is final that far. */
void checkpoint_advance(struct mirror *mirror);
/* Takes a checkpoint now, unless marks must still be read. */
void checkpoint_stage(struct mirror *mirror);
/* Saves the staged checkpoint, if there is one. The log must be final that far. */
void checkpoint_save(struct mirror *mirror);
/* Holds the log files with marks that no stored checkpoint covers. */
void checkpoint_hold_log(const struct mirror *mirror);
/* Forgets the checkpoint of a deleted mirror. */
void checkpoint_remove(struct mirrors *mirrors, struct slice name);
/* NULL is fine. */
void checkpoint_free(void *checkpoint);

/* --- recovery.c --- */

/* Reads the marks from scan_from on, on a worker. The mirror has no sources and no appends. */
void recovery_start(struct mirror *mirror);
/* Abandons the recovery, and the progress with it. NULL is fine. */
void recovery_cancel(struct recovery *recovery);

/* --- home.c --- */

/* Asks the other brokers of this cluster for their store ids, if that is due. */
void home_refresh(struct mirrors *mirrors);
/* Returns whether a store id is that of a broker of this cluster. */
bool home_has_id(const struct mirrors *mirrors, struct slice id);
/* An unknown store id may be that of a new broker. Returns for how long it has waited for a later
 * listing of the cluster, or -1 once there is one. */
int64_t home_await_listing(struct mirrors *mirrors, struct slice id);
/* Returns whether the id of the named broker, or with an empty name of any broker, is missing. */
bool home_lacks_id(const struct mirrors *mirrors, struct slice broker);

/* --- discovery.c --- */

/* Asks the source's name servers for its brokers, if that is due. */
void discovery_refresh(struct mirror *mirror);

/* --- source.c --- */

/* With an empty address the source only stands for a broker that is missing. */
struct source *source_new(struct mirror *mirror, struct slice name, struct slice cluster,
                          struct slice address);
/* Takes a struct source. Never call it from one of its replies. */
void source_free(void *value);
/* Holds the streams until a survey has reached the source again. Takes e. */
void source_lose(struct source *source, err_t e);
/* Returns whether the mirror copies a topic of this source, retries and dead letters included. */
bool source_has_topic(const struct source *source, struct slice topic);
/* Starts to mirror a group, if the spec chooses it. Returns whether it is mirrored. */
bool source_add_group(struct source *source, struct slice group);
/* Applies a page of the source's topic table. */
void source_take_topics(struct source *source, const struct topic_table *page, uint64_t round);
/* Stops the streams of the topics that a complete table did not list. */
void source_unlist_topics(struct source *source, uint64_t round);
/* Creates the mirror's own group at the source, once. */
void source_create_group(struct source *source);

/* --- survey.c --- */

/* Starts to read the source's tables, round after round. */
struct survey *survey_new(struct source *source);
/* Call it after the source's connection is freed. NULL is fine. */
void survey_free(struct survey *survey);
/* Lets the next round start soon. */
void survey_hurry(struct survey *survey);

/* Returns whether the survey asks the source which groups read the topic. */
bool source_topic_needs_readers(const struct source_topic *topic);

/* --- local_tables.c --- */

/* Creates a topic here as the source has it, or adds the queues that it lacks. */
err_t local_topic_ensure(struct broker *b, const struct topic_config *config) MUST_CHECK;
/* Creates a group here as the source has it, unless it exists. */
err_t local_group_ensure(struct broker *b, const struct group_config *config) MUST_CHECK;
/* Returns whether a group has consumers on this broker, also through a proxy. */
bool local_group_is_online(struct broker *b, struct slice group);

/* --- stream.c --- */

/* Creates a parked stream. */
struct stream *stream_new(struct source_topic *topic, struct position *position);
/* Call it after the source's connection is freed. */
void stream_free(struct stream *stream);
/* Starts a parked stream; harmless for any other. */
void stream_unpark(struct stream *stream);
/* Sends the pulls of the ready streams, as far as the limits allow. Takes a struct source. */
void streams_pump(void *ctx);
/* Continues at `cursor`, after a pause and with a trouble if there is an error. Takes e. */
void stream_continue(struct stream *stream, int64_t cursor, err_t e);
/* Returns the messages that are not copied yet, or UNKNOWN. */
int64_t stream_lag(const struct stream *stream);

/* --- append.c --- */

/* Copies the records of a pull. stream_continue() follows, at once or when they are stored. */
void append_records(struct stream *stream, struct slice records);
/* Makes an append end without its stream. NULL is fine. */
void append_forget_stream(struct append *append);
/* Makes the mirror's appends end without it. */
void appends_abandon(struct mirror *mirror);
/* Notes that the queues into which the appends to a topic go are deleted. */
void appends_forget_topic(struct mirror *mirror, struct slice topic);
/* Returns the log offset of the oldest append that has not ended, or else the end of the log. */
int64_t appends_log_start(const struct mirror *mirror);
/* Logs and counts messages of a source queue that will never be copied. */
void mirror_report_gap(struct mirror *mirror, const struct position *position, int64_t offset,
                       int64_t count, const char *why);
/* Counts as a gap what was seen in a source queue, is not copied, and lies past its new `end`. */
void mirror_lose_end(struct mirror *mirror, struct position *position, int64_t end);

/* --- kept_offsets.c --- */

/* Lets the stream's queue here begin at this offset, if it has no message and no other source. */
void kept_offsets_begin(const struct stream *stream, int64_t queue_offset);

/* Returns how long to pause after the stream's next pull. The loop fills the file of a queue that
 * begins in the middle, so it must not begin many at once. */
int64_t kept_offsets_pause_ms(const struct stream *stream);

/* Returns whether an offset that a client has stored for the source queue is valid here. */
bool kept_offsets_match(const struct broker *b, const struct target_queue *queue);

/* Adds what is known of a broadcasting group's queues to its gathered facts. */
void kept_offsets_judge_group(const struct source *source, struct source_group *group);

/* --- translate.c --- */

enum translate_result {
    TRANSLATE_DONE, /* The groups' facts are those of this table. */
    TRANSLATE_MORE,
    TRANSLATE_COLD,
};

/* Moves the groups' offsets here, for a bounded part of the source's table from *at on. After
 * TRANSLATE_COLD, `gives_up` lets the next call pass over that queue. */
enum translate_result translate_some(struct source *source, size_t *at, bool gives_up) MUST_CHECK;

/* --- status.c --- */

/* Writes the status as one JSON object. */
void status_write(struct mirror *mirror, struct json_out *w);
/* Sets the mirror's gauges; to 0 if it `is_gone`. */
void status_update_gauges(struct mirror *mirror, bool is_gone);

#endif
