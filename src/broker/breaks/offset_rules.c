/* Decides whether an offset in a pull or a commit is from before a break (TB1, TB2).
 *
 * The problem: a remoting consumer keeps its offset in memory, and no request says in which life of
 * the queue it got that offset.
 *
 * An example: a push consumer is at 500 when its topic is deleted and created again. It is paused
 * until the new queue has 600 messages, and then pulls at 500. Serving that pull would skip 500
 * messages, so the broker sends it back to 0.
 *
 * The rule has three steps:
 * 1. The break concerns a sender only if that may have held an offset at the break.
 * 2. An offset up to the queue's end at the break, or up to the committed offset, skips nothing.
 * 3. A higher offset is stale, unless the reader has shown a valid offset since the break, or the
 *    application has chosen this one.
 *
 * In doubt an offset is stale, because a needless redirect only repeats messages. */
#include "broker/breaks/offset_rules.h"

static int64_t larger(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* --- step 1: whom the break concerns --- */

bool offset_rules_may_concern(const struct topic_break *point, int64_t end, int64_t committed)
{
    /* After an ordinary start, one commit beyond the old end clears the whole group. */
    return committed <= end || break_is_certain(point);
}

/* A plain pull consumer gets each offset from its application. */
static bool keeps_offsets(const struct offset_facts *f)
{
    return f->is_push || f->is_lite_pull || f->is_oneway;
}

static bool is_groups_stale_offset(const struct offset_facts *f)
{
    return f->offset > 0 && f->offset == f->group_stale_offset;
}

/* A libskylark consumer that ends commits on a new connection without a heartbeat. */
static bool may_be_last_commit(const struct offset_facts *f)
{
    return f->kind == BREAK_DELETION && f->may_be_closing && !f->is_member;
}

static bool is_concerned(const struct offset_facts *f)
{
    if (f->has_reader) return true;
    /* An LMQ group's one offset says nothing about a single queue of an ordinary topic. */
    if (f->has_one_offset) return false;
    /* Pops or a tool have moved the group since the break. */
    if (f->committed > f->end) return false;
    /* A clean start has lost nothing unless the files are an older copy. That doubt is too small
     * to overrule an application, or to suspect a group that has not consumed here. */
    if (f->kind == BREAK_CLEAN_START && !f->broadcasts)
        return f->committed >= 0 && keeps_offsets(f);
    /* The group has consumed this queue, and has not passed the old end. */
    if (f->committed >= 0) return true;
    /* A static topic's other broker, or another class, may have given it the offset. */
    if (f->has_other_source) return false;
    /* The deletion or the loss may have taken the committed offset with it. */
    if (!f->broadcasts) return keeps_offsets(f) || may_be_last_commit(f);
    /* A broadcasting client commits nothing, so only its id and the time tell. */
    if (f->is_old_client || f->is_recent) return true;
    /* Later, an unknown client id is more likely a restarted client that has kept valid offsets. */
    return is_groups_stale_offset(f);
}

/* A tool may read under a group's name. That says nothing about the group's consumers. */
static bool is_bystander(const struct offset_facts *f)
{
    if (f->is_member || f->is_push || f->is_lite_pull) return false;
    bool resumes = f->offset >= f->committed && f->offset <= f->end;
    return !resumes && !f->reader.stale_offset;
}

/* --- step 2: offsets that skip nothing --- */

static bool skips_nothing(const struct offset_facts *f)
{
    return f->offset <= larger(f->end, f->committed);
}

/* --- step 3: higher offsets --- */

static bool repeats_after_redirect(const struct offset_facts *f)
{
    return f->reader.was_sent_back && f->is_same_connection;
}

static bool is_chosen_by_application(const struct offset_facts *f)
{
    /* A pull consumer's application insists, and would otherwise never be served. */
    if (!f->is_push && repeats_after_redirect(f)) return true;
    /* A lookup may have been a monitor's, so it counts only if nothing speaks against it. */
    if (is_groups_stale_offset(f)) return false;
    /* A clustering push consumer gets its offset from the broker, and never from a lookup. */
    if (f->is_push && !f->broadcasts) return false;
    if (!f->is_push && f->has_sought) return true;
    return f->was_looked_up && !f->reader.stale_offset;
}

static bool is_stale_pull(const struct offset_facts *f)
{
    if (skips_nothing(f)) return false;
    /* The reader has already been served from there. */
    if (f->offset <= f->reader.last_offset) return false;
    if (!f->reader.is_verified) return !is_chosen_by_application(f);
    /* A broadcasting Java client never lowers the offset in its file, and restarts from it. */
    return f->broadcasts && !f->is_same_connection && f->offset == f->reader.stale_offset;
}

enum pull_verdict offset_rules_judge_pull(const struct offset_facts *f)
{
    if (!is_concerned(f) || is_bystander(f)) return PULL_UNCONCERNED;
    if (!is_stale_pull(f)) return PULL_VERIFIED;
    /* After PULL_OFFSET_MOVED, a broadcasting Java client reads the old offset from its file. */
    return f->broadcasts && repeats_after_redirect(f) ? PULL_SEND_BACK_AGAIN : PULL_SEND_BACK;
}

int64_t offset_rules_resume_at(const struct offset_facts *f)
{
    /* A push consumer drops its buffer, so it must get again all that it has not committed. */
    if (f->committed >= 0) return f->committed;
    if (f->broadcasts) return larger(f->end, f->reader.last_offset);
    return f->is_push ? 0 : f->end;
}

static bool is_from_consumer(const struct offset_facts *f)
{
    /* Tools wait for the reply, and send no heartbeat. */
    if (f->is_member || f->is_push || f->is_oneway) return true;
    return may_be_last_commit(f);
}

bool offset_rules_is_stale_commit(const struct offset_facts *f)
{
    if (!is_concerned(f) || skips_nothing(f)) return false;
    /* The messages up to there were delivered. An unverified member may not be who got them. */
    if (f->was_served && (f->reader.is_verified || !f->is_member)) return false;
    bool may_be_old = f->offset <= f->reader.stale_offset;
    /* A tool may set any offset that the queue has. */
    if (!is_from_consumer(f)) return may_be_old && f->offset > f->queue_end;
    /* A consumer's timer can still commit the old offset after its pull was sent back. */
    if (may_be_old) return true;
    if (f->reader.is_verified) return false;
    /* A pull consumer commits the target of a seek before it pulls there. */
    return f->is_push || !f->has_sought;
}

/* --- starts --- */

enum break_kind offset_rules_classify_start(struct start_facts facts)
{
    /* Consumers may have read further on the master than its slave had copied. */
    if (facts.is_shortened || facts.was_slave) return BREAK_LOSS;
    return facts.has_crashed ? BREAK_CRASH : BREAK_CLEAN_START;
}

bool offset_rules_start_tells_more(const struct break_reader *reader, int64_t committed,
                                   int64_t end, int64_t trusted_end)
{
    /* The reader has shown since that start that it is in the present queue. */
    if (committed > end || (reader && reader->is_verified)) return false;
    /* If the queue has not grown in between, the other break distrusts the same offsets. */
    return end < trusted_end;
}
