/* Tests the group record and the identity file. */
#include "failover/group_lookup.h"
#include "failover/identity.h"
#include "failover/record.h"
#include "kit/sim_fs.h"
#include "kit/test.h"

#include <stdio.h>

#define TOKEN "0123456789abcdef0123456789abcdef"

static struct group_member *add(struct group_record *record)
{
    char token[GROUP_TOKEN_TEXT];
    snprintf(token, sizeof token, "%032x", (unsigned)record->next_id);
    struct group_member *member = group_add_member(record, token);
    if (!member) return NULL;
    snprintf(member->address, sizeof member->address, "mq%d:10911", (int)member->id);
    snprintf(member->ha_address, sizeof member->ha_address, "mq%d:10912", (int)member->id);
    return member;
}

static struct group_record three_members(void)
{
    struct group_record record = {TOKEN, TOKEN, .version = 7, .epoch = 3, .next_id = 1};
    for (int i = 0; i < 3; i++)
        add(&record);
    record.leader_id = 2;
    record.members[1].in_sync = record.members[2].in_sync = true;
    record.members[0].removed = true;
    return record;
}

static err_t round_trip(const struct group_record *record, struct group_record *out)
{
    struct buf text = BUF_EMPTY;
    group_record_encode(record, &text);
    err_t e = group_record_decode(buf_slice(&text), out);
    buf_done(&text);
    return e;
}

TEST(group_record, is_read_back)
{
    struct group_record record = three_members(), read;
    char set[GROUP_SET_TEXT];
    EXPECT_OK(round_trip(&record, &read));
    EXPECT_EQ(read.version, 7);
    EXPECT_EQ(read.epoch, 3);
    EXPECT_EQ(read.leader_id, 2);
    EXPECT_EQ(read.next_id, 4);
    EXPECT_EQ(read.members[0].removed, true);
    EXPECT_TEXT(slice_text(read.members[2].ha_address), "mq3:10912");
    EXPECT_TEXT(slice_text(group_format_set(&read, set)), "2,3");
}

TEST(group_record, is_refused_if_it_contradicts_itself)
{
    struct group_record broken[6], read;
    for (size_t i = 0; i < 6; i++)
        broken[i] = three_members();
    broken[0].leader_id = 1;
    broken[1].members[2].id = 2;
    broken[2].members[2].removed = true;
    broken[3].epoch = INT32_MAX;
    broken[4].members[0].address[1] = '\n';
    memcpy(broken[5].members[0].token, broken[5].members[1].token, GROUP_TOKEN_TEXT);
    for (size_t i = 0; i < 6; i++)
        EXPECT_ERR(round_trip(&broken[i], &read), ERR_CORRUPT);
    EXPECT_ERR(group_record_decode(SLICE("{\"format\":2}"), &read), ERR_CORRUPT);
    EXPECT_ERR(group_record_decode(SLICE("leader"), &read), ERR_BODY);
}

TEST(group_record, gives_up_a_removed_member_when_it_is_full)
{
    struct group_record record = three_members();
    while (record.count < GROUP_MEMBERS_MAX)
        add(&record);
    assert_non_null(add(&record));
    assert_null(group_member_by_id(&record, 1));
    assert_null(add(&record));
    EXPECT_EQ(record.count, GROUP_MEMBERS_MAX);
}

TEST(identity, is_empty_without_a_file_and_refused_when_damaged)
{
    struct sim_fs *disk = sim_fs_new(1);
    struct fs *fs = sim_fs_disk(disk);
    struct identity identity, unjoined = {TOKEN, ""}, joined = {TOKEN, TOKEN};
    EXPECT_OK(identity_load(fs, "/store", &identity));
    EXPECT_TEXT(slice_text(identity.token), "");
    EXPECT_OK(identity_save(fs, "/store", &unjoined));
    EXPECT_OK(identity_load(fs, "/store", &identity));
    EXPECT_TEXT(slice_text(identity.token), TOKEN);
    EXPECT_TEXT(slice_text(identity.group_id), "");
    EXPECT_OK(identity_save(fs, "/store", &joined));
    EXPECT_OK(identity_load(fs, "/store", &identity));
    EXPECT_TEXT(slice_text(identity.group_id), TOKEN);
    sim_fs_flip(disk, "/store/" IDENTITY_FILE, 40, 0x80);
    EXPECT_ERR(identity_load(fs, "/store", &identity), ERR_CORRUPT);
    sim_fs_free(disk);
}

TEST(group_record, an_election_changes_only_the_epoch_the_leader_and_its_predecessor)
{
    struct group_record record = three_members();
    char set[GROUP_SET_TEXT];
    group_elect(&record, 3, false);
    EXPECT_TEXT(slice_text(group_format_set(&record, set)), "2,3");
    group_elect(&record, 2, true);
    EXPECT_TEXT(slice_text(group_format_set(&record, set)), "2");
    EXPECT(record.leader_id == 2 && record.epoch == 5 && !record.unclean_epoch);
}

static bool is_stale(struct group_history history, const struct group_record *found)
{
    err_t e = group_check_history(history, found);
    bool refused = e;
    err_free(e);
    return refused;
}

TEST(group_record, an_older_or_forked_record_is_stale)
{
    struct group_record known = three_members(), found = known;
    struct group_history history = {.record = &known};
    EXPECT(!is_stale(history, &found));
    EXPECT(!is_stale((struct group_history){.log_epoch = known.epoch}, &found));
    EXPECT(is_stale((struct group_history){.log_epoch = known.epoch + 1}, &found));
    found.version = known.version - 1;
    EXPECT(is_stale(history, &found));
    found.version = known.version + 1;
    EXPECT(!is_stale(history, &found));
    found.leader_id = 3;
    EXPECT(is_stale(history, &found));
    found.epoch = known.epoch - 1;
    EXPECT(is_stale(history, &found));
}

TEST(group_record, a_record_that_was_stale_at_the_start_stays_so_when_it_reaches_the_epoch)
{
    struct group_record found = three_members();
    struct group_history history = {.log_epoch = found.epoch + 1, .was_stale = true};
    group_elect(&found, 3, true);
    EXPECT(is_stale(history, &found));
    found.unclean_epoch = ++found.epoch;
    EXPECT(!is_stale(history, &found));
}

TEST(group_record, after_a_stale_record_only_a_forced_election_changes_it)
{
    struct group_record known = three_members(), found = known;
    struct group_history history = {.record = &known, .was_stale = true};
    EXPECT(!is_stale(history, &found));
    group_elect(&found, 3, true);
    found.version++;
    EXPECT(is_stale(history, &found));
    found.unclean_epoch = found.epoch;
    found.version = 1;
    EXPECT(!is_stale(history, &found));
}

TEST(group_record, a_token_has_32_lower_case_hex_digits)
{
    EXPECT(group_is_token(SLICE(TOKEN)));
    EXPECT(!group_is_token(SLICE(TOKEN "0")));
    EXPECT(!group_is_token(SLICE("0123456789abcdef0123456789abcdeF")));
}

static void expect_stale(const struct group_record *known, const struct group_record *found,
                         const char *why)
{
    err_t e = group_check_history((struct group_history){known}, found);
    EXPECT(e);
    assert_string_equal(err_text(e), why);
    EXPECT_ERR(e, ERR_REFUSED);
}

TEST(group_record, a_refusal_tells_an_older_record_from_one_of_another_history)
{
    struct group_record known = three_members(), older = known, forked = known;
    older.version--;
    expect_stale(&known, &older, "it has version 6, and this replica has seen 7");
    forked.leader_id = 3;
    expect_stale(&known, &forked, "it does not follow from the record that this replica knows");
}

TEST(group_lookup, lists_the_addresses_of_the_members_that_were_not_removed)
{
    struct group_record record = three_members();
    struct buf value = BUF_EMPTY, addresses = BUF_EMPTY;
    enum group_presence presence;
    group_record_encode(&record, &value);
    EXPECT_OK(group_lookup_decode(buf_slice(&value), &presence, &addresses));
    EXPECT_EQ(presence, GROUP_RECORDED);
    EXPECT_TEXT(buf_slice(&addresses), "mq2:10911,mq3:10911,");
    buf_done(&value);
    buf_done(&addresses);
}

TEST(group_lookup, a_store_has_joined_if_its_identity_names_a_group_or_is_corrupt)
{
    struct sim_fs *disk = sim_fs_new(1);
    struct fs *fs = sim_fs_disk(disk);
    EXPECT_OK(fs_make_durable_folder(fs, "/s"));
    EXPECT(!group_lookup_has_joined(fs, "/s"));
    EXPECT_OK(identity_save(fs, "/s", &(struct identity){.token = TOKEN}));
    EXPECT(!group_lookup_has_joined(fs, "/s"));
    EXPECT_OK(identity_save(fs, "/s", &(struct identity){TOKEN, TOKEN}));
    EXPECT(group_lookup_has_joined(fs, "/s"));
    EXPECT_OK(fs_put_file(fs, "/s/" IDENTITY_FILE, SLICE("x")));
    EXPECT(group_lookup_has_joined(fs, "/s"));
    sim_fs_free(disk);
}
