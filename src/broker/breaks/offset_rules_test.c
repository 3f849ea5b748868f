#include "broker/breaks/offset_rules.h"

#include "kit/test.h"

/* In these rows the queue has ended at 10, and the request has the offset 50. */
#define AT(break_kind, group_offset) .kind = (break_kind), .committed = (group_offset), .end = 10
#define DELETED AT(BREAK_DELETION, -1), .offset = 50
#define CRASHED AT(BREAK_CRASH, 5), .offset = 50
#define PUSH .is_member = true, .is_push = true
#define PULL .is_member = true
#define BROADCAST PUSH, .broadcasts = true
#define READER(...) .has_reader = true, .reader = {__VA_ARGS__}
#define SENT_BACK READER(.stale_offset = 50, .was_sent_back = true)
#define VERIFIED READER(.stale_offset = 50, .is_verified = true)

TEST(offset_rules, a_pull_is_sent_back_unless_its_offset_is_safe_or_chosen)
{
    static const struct {
        const char *name;
        struct offset_facts facts;
        enum pull_verdict verdict;
        int64_t resume_at;
    } rows[] = {
        {"push after a deletion", {DELETED, PUSH}, PULL_SEND_BACK, 0},
        {"push after a crash", {CRASHED, PUSH}, PULL_SEND_BACK, 5},
        {"committed 0", {AT(BREAK_CRASH, 0), .offset = 50, PULL}, PULL_SEND_BACK, 0},
        {"committed at the end", {AT(BREAK_CRASH, 10), .offset = 11, PUSH}, PULL_SEND_BACK, 10},
        {"lite pull", {DELETED, .is_lite_pull = true}, PULL_SEND_BACK, 10},
        {"at the old end", {AT(BREAK_CRASH, 5), .offset = 10, PUSH}, PULL_VERIFIED},
        {"at the commit", {AT(BREAK_LOSS, 50), .offset = 50, PUSH, SENT_BACK}, PULL_VERIFIED},
        {"moved by a tool", {AT(BREAK_LOSS, 11), .offset = 50, PUSH}, PULL_UNCONCERNED},
        {"LMQ group", {CRASHED, PUSH, .has_one_offset = true}, PULL_UNCONCERNED},
        {"static topic", {DELETED, PUSH, .has_other_source = true}, PULL_UNCONCERNED},
        {"new pull consumer", {DELETED, PULL}, PULL_UNCONCERNED},

        {"clean, push", {AT(BREAK_CLEAN_START, 0), .offset = 50, PUSH}, PULL_SEND_BACK, 0},
        {"clean, pull", {AT(BREAK_CLEAN_START, 5), .offset = 50, PULL}, PULL_UNCONCERNED},
        {"clean, new group", {AT(BREAK_CLEAN_START, -1), .offset = 50, PUSH}, PULL_UNCONCERNED},

        {"tool", {CRASHED}, PULL_UNCONCERNED},
        {"tool before the commit", {AT(BREAK_CRASH, 5), .offset = 4}, PULL_UNCONCERNED},
        {"no heartbeat, resumes", {AT(BREAK_CRASH, 10), .offset = 10}, PULL_VERIFIED},
        {"no heartbeat, known", {CRASHED, READER(.stale_offset = 50)}, PULL_SEND_BACK, 5},

        {"pull insists", {CRASHED, PULL, SENT_BACK, .is_same_connection = true}, PULL_VERIFIED},
        {"pull, new connection", {CRASHED, PULL, SENT_BACK}, PULL_SEND_BACK, 5},
        {"push repeats", {CRASHED, PUSH, SENT_BACK, .is_same_connection = true}, PULL_SEND_BACK, 5},
        {"seek", {CRASHED, PULL, .has_sought = true}, PULL_VERIFIED},
        {"lookup", {CRASHED, PULL, .was_looked_up = true}, PULL_VERIFIED},
        {"lookup, push", {CRASHED, PUSH, .was_looked_up = true}, PULL_SEND_BACK, 5},
        {"lookup, known", {CRASHED, PULL, SENT_BACK, .was_looked_up = true}, PULL_SEND_BACK, 5},
        {"seek to the group's old offset",
         {CRASHED, PULL, .has_sought = true, .group_stale_offset = 50},
         PULL_SEND_BACK,
         5},
        {"verified", {CRASHED, PUSH, VERIFIED}, PULL_VERIFIED},
        {"served before", {CRASHED, PUSH, READER(.last_offset = 50)}, PULL_VERIFIED},

        {"old client", {DELETED, BROADCAST, .is_old_client = true}, PULL_SEND_BACK, 10},
        {"new client, soon", {DELETED, BROADCAST, .is_recent = true}, PULL_SEND_BACK, 10},
        {"new client, late", {DELETED, BROADCAST}, PULL_UNCONCERNED},
        {"new client at 0", {AT(BREAK_DELETION, -1), BROADCAST}, PULL_UNCONCERNED},
        {"new id, old offset", {DELETED, BROADCAST, .group_stale_offset = 50}, PULL_SEND_BACK, 10},
        {"new client's lookup",
         {DELETED, BROADCAST, .is_recent = true, .was_looked_up = true},
         PULL_VERIFIED},
        {"reads its file again",
         {DELETED, BROADCAST, SENT_BACK, .is_same_connection = true},
         PULL_SEND_BACK_AGAIN,
         10},
        {"restarts from its file",
         {DELETED, BROADCAST, READER(.stale_offset = 50, .is_verified = true, .last_offset = 20)},
         PULL_SEND_BACK,
         20},
        {"reaches it", {DELETED, BROADCAST, VERIFIED, .is_same_connection = true}, PULL_VERIFIED},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const struct offset_facts *facts = &rows[i].facts;
        if (offset_rules_judge_pull(facts) != rows[i].verdict) fail_msg("%s", rows[i].name);
        if (rows[i].verdict >= PULL_SEND_BACK && offset_rules_resume_at(facts) != rows[i].resume_at)
            fail_msg("%s: the offset to resume at", rows[i].name);
    }
}

TEST(offset_rules, a_commit_is_ignored_if_it_would_skip_messages)
{
    static const struct {
        const char *name;
        struct offset_facts facts;
        bool is_stale;
    } rows[] = {
        {"push", {CRASHED, PUSH}, true},
        {"pull", {CRASHED, PULL}, true},
        {"push without a heartbeat", {CRASHED, .is_push = true}, true},
        {"oneway", {DELETED, .is_oneway = true}, true},
        {"at the old end", {AT(BREAK_CRASH, 5), .offset = 10, PUSH}, false},
        {"last commit", {DELETED, .may_be_closing = true}, true},
        {"last commit after a crash", {CRASHED, .may_be_closing = true}, false},
        {"new pull consumer", {DELETED, PULL, .may_be_closing = true}, false},
        {"served and verified", {CRASHED, PUSH, VERIFIED, .was_served = true}, false},
        {"served, no member", {CRASHED, .is_oneway = true, .was_served = true}, false},
        {"served to another", {CRASHED, PUSH, .was_served = true}, true},
        {"late old offset", {CRASHED, PUSH, VERIFIED}, true},
        {"verified", {CRASHED, PUSH, READER(.stale_offset = 49, .is_verified = true)}, false},
        {"seek", {CRASHED, PULL, .has_sought = true}, false},
        {"seek, push", {CRASHED, PUSH, .has_sought = true}, true},
        {"tool", {CRASHED, .queue_end = 20}, false},
        {"tool, old offset", {CRASHED, SENT_BACK, .queue_end = 49}, true},
        {"tool, in the queue", {CRASHED, SENT_BACK, .queue_end = 50}, false},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        if (offset_rules_is_stale_commit(&rows[i].facts) != rows[i].is_stale)
            fail_msg("%s", rows[i].name);
    }
}

/* Returns false for a combination that cannot occur. */
static bool make_facts(uint32_t choices, struct offset_facts *f)
{
    *f = (struct offset_facts){.end = 10};
    bool *flags[] = {&f->is_recent,
                     &f->is_lite_pull,
                     &f->was_looked_up,
                     &f->is_member,
                     &f->is_push,
                     &f->broadcasts,
                     &f->has_sought,
                     &f->has_reader,
                     &f->reader.is_verified,
                     &f->is_same_connection,
                     &f->reader.was_sent_back,
                     &f->was_served};
    for (size_t i = 0; i < sizeof flags / sizeof *flags; i++, choices /= 2)
        *flags[i] = choices % 2;
    f->kind = choices % 4;
    f->reader.stale_offset = choices / 4 % 2 ? 50 : 0;
    f->offset = choices / 8 % 2 ? 50 : 10;
    f->committed = (const int64_t[]){-1, 5, 30, 50}[choices / 16];
    if (f->broadcasts && (!f->is_member || f->committed >= 0)) return false;
    const struct break_reader *reader = &f->reader;
    return f->has_reader || !(reader->is_verified || reader->was_sent_back || reader->stale_offset);
}

TEST(offset_rules, no_combination_skips_messages_or_sends_a_safe_offset_back)
{
    struct offset_facts f;
    for (uint32_t choices = 0; choices < 64u << 12; choices++) {
        if (!make_facts(choices, &f)) continue;
        bool is_sent_back = offset_rules_judge_pull(&f) >= PULL_SEND_BACK;
        bool is_ignored = offset_rules_is_stale_commit(&f);
        if (f.offset <= f.end || f.offset <= f.committed) {
            EXPECT(!is_sent_back && !is_ignored);
            continue;
        }
        if (is_sent_back) EXPECT(offset_rules_resume_at(&f) < f.offset);
        /* TB1, for a clustering push consumer that had consumed the queue. */
        bool has_consumed = f.has_reader || f.committed == 5;
        if (f.is_member && f.is_push && !f.broadcasts && has_consumed && !f.reader.is_verified)
            EXPECT(is_sent_back && is_ignored);
    }
}

TEST(offset_rules, only_a_certain_break_concerns_a_group_that_has_passed_it)
{
    EXPECT(offset_rules_may_concern(&(struct topic_break){.kind = BREAK_CRASH}, 10, 10));
    EXPECT(!offset_rules_may_concern(&(struct topic_break){.kind = BREAK_CRASH}, 10, 11));
    EXPECT(offset_rules_may_concern(&(struct topic_break){.kind = BREAK_LOSS}, 10, 11));
}

TEST(offset_rules, a_start_is_a_loss_only_if_messages_are_known_to_be_missing)
{
    EXPECT_EQ(offset_rules_classify_start((struct start_facts){0}), BREAK_CLEAN_START);
    EXPECT_EQ(offset_rules_classify_start((struct start_facts){.has_crashed = true}), BREAK_CRASH);
    EXPECT_EQ(offset_rules_classify_start((struct start_facts){true, true}), BREAK_LOSS);
    EXPECT_EQ(offset_rules_classify_start((struct start_facts){.was_slave = true}), BREAK_LOSS);
}

TEST(offset_rules, a_start_is_kept_for_an_unverified_reader_of_a_queue_that_has_grown)
{
    EXPECT(offset_rules_start_tells_more(NULL, 10, 10, 11));
    EXPECT(offset_rules_start_tells_more(&(struct break_reader){0}, -1, 10, 11));
    EXPECT(!offset_rules_start_tells_more(NULL, 11, 10, 11));
    EXPECT(!offset_rules_start_tells_more(NULL, 5, 10, 10));
    EXPECT(!offset_rules_start_tells_more(&(struct break_reader){.is_verified = true}, 5, 10, 11));
}
