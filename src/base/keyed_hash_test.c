#include "base/keyed_hash.h"

#include "base/map.h"
#include "kit/test.h"

#include <stdio.h>

enum { SLOTS = 1024, NAMES = 200, NAME_BYTES = 40, MOST_IN_ONE_SLOT = 12 };

static const struct hash_key known_key = {
    {0x243F6A8885A308D3, 0x13198A2E03707344, 0xA4093822299F31D0, 0x082EFA98EC4E6C89}};
static const struct hash_key other_key = {
    {0x452821E638D01377, 0xBE5466CF34E90C6C, 0xC0AC29B7C97C50DD, 0x3F84D5B5B5470917}};

TEST(keyed_hash, names_that_share_a_slot_under_one_key_spread_under_another)
{
    int with_other_key[SLOTS] = {0}, with_process_key[SLOTS] = {0};
    char name[NAME_BYTES];
    for (int i = 0, found = 0; found < NAMES; i++) {
        snprintf(name, sizeof name, "%0*d", i % 32, i);
        if (keyed_hash_with(&known_key, slice_text(name)) % SLOTS) continue;
        found++;
        EXPECT(++with_other_key[keyed_hash_with(&other_key, slice_text(name)) % SLOTS] <
               MOST_IN_ONE_SLOT);
        EXPECT(++with_process_key[keyed_hash(slice_text(name)) % SLOTS] < MOST_IN_ONE_SLOT);
    }
}

TEST(keyed_hash, every_byte_and_the_length_count)
{
    uint8_t text[70] = {0};
    for (size_t n = 1; n <= sizeof text; n++) {
        uint64_t plain = keyed_hash(slice_of(text, n));
        EXPECT(plain != keyed_hash(slice_of(text, n - 1)));
        for (size_t at = 0; at < n; at++) {
            text[at] = 1;
            EXPECT(plain != keyed_hash(slice_of(text, n)));
            text[at] = 0;
        }
    }
}

TEST(keyed_hash, a_map_uses_it)
{
    struct map map = MAP_EMPTY;
    map_put(&map, SLICE("orders"), &map);
    EXPECT(map.entries[0].hash == keyed_hash(SLICE("orders")));
    map_done(&map);
}

/* Files of ordered consumption store the hashes of message groups. */
TEST(keyed_hash, the_stored_hash_is_the_same_in_every_process)
{
    EXPECT(map_hash(SLICE("customer-42")) == UINT64_C(0xC384C6F68070DDF7));
}
