#include "object_store/seal.h"

#include "kit/test.h"
#include "object_store/names.h"

#define OLD_KEY "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"
#define NEW_KEY "ICEiIyQlJicoKSorLC0uLzAxMjM0NTY3ODk6Ozw9Pj8="

static struct seal_keys keys_of(const char *text)
{
    struct seal_keys keys = {0};
    if (text) EXPECT_OK(seal_keys_parse(slice_text(text), &keys));
    return keys;
}

static struct buf sealed(const char *key_file)
{
    const struct slice parts[] = {SLICE("hello"), {0}, SLICE(", sealed world")};
    struct seal_keys keys = keys_of(key_file);
    struct sealer *sealer = sealer_new(&keys, "a/b");
    struct buf block = BUF_EMPTY;
    seal_block(sealer, 6, NULL, 0, &block);
    EXPECT_EQ(block.n, SEAL_OVERHEAD_BYTES);
    buf_clear(&block);
    seal_block(sealer, 7, parts, 3, &block);
    sealer_free(sealer);
    return block;
}

static enum err_code opened(const char *key_file, const char *name, uint64_t position,
                            struct slice block)
{
    struct seal_keys keys = keys_of(key_file);
    struct sealer *sealer = sealer_new(&keys, name);
    struct buf copy = BUF_EMPTY;
    struct slice text = {0};
    buf_put_slice(&copy, block);
    err_t e = seal_open(sealer, position, copy.p, copy.n, &text);
    enum err_code code = err_code(e);
    EXPECT(e ? strstr(err_text(e), name) != NULL : slice_eq(text, SLICE("hello, sealed world")));
    err_free(e);
    buf_done(&copy);
    sealer_free(sealer);
    return code;
}

TEST(seal, a_block_opens_only_unchanged_and_in_its_place)
{
    for (int encrypts = 0; encrypts < 2; encrypts++) {
        struct buf block = sealed(encrypts ? OLD_KEY : NULL);
        EXPECT_EQ(seal_is_encrypted(buf_slice(&block)), encrypts);
        EXPECT_EQ(!memmem(block.p, block.n, "hello", 5), encrypts);
        EXPECT_EQ(opened(OLD_KEY, "a/b", 7, buf_slice(&block)), ERR_NONE);
        EXPECT_EQ(opened(OLD_KEY, "a/c", 7, buf_slice(&block)), ERR_CORRUPT);
        EXPECT_EQ(opened(OLD_KEY, "a/b", 8, buf_slice(&block)), ERR_CORRUPT);
        for (size_t i = 0; i < block.n; i++) {
            EXPECT_EQ(opened(OLD_KEY, "a/b", 7, slice_of(block.p, i)), ERR_CORRUPT);
            block.p[i] ^= 3;
            EXPECT(opened(OLD_KEY, "a/b", 7, buf_slice(&block)) != ERR_NONE);
            block.p[i] ^= 3;
        }
        buf_done(&block);
    }
}

TEST(seal, the_first_key_encrypts_with_a_new_nonce_and_all_decrypt)
{
    const char *both = "# Rotated\r\n" NEW_KEY "\r\n\r\n" OLD_KEY "\r\n";
    struct buf old = sealed(OLD_KEY), new = sealed(both), again = sealed(both);
    EXPECT_EQ(opened(both, "a/b", 7, buf_slice(&old)), ERR_NONE);
    EXPECT_EQ(opened(NEW_KEY, "a/b", 7, buf_slice(&new)), ERR_NONE);
    EXPECT_EQ(opened(OLD_KEY, "a/b", 7, buf_slice(&new)), ERR_CONFIG);
    EXPECT_EQ(opened(NULL, "a/b", 7, buf_slice(&new)), ERR_CONFIG);
    EXPECT(!slice_eq(buf_slice(&new), buf_slice(&again)));
    buf_done(&old);
    buf_done(&new);
    buf_done(&again);
}

TEST(seal, refuses_what_is_no_key)
{
    struct seal_keys keys;
    struct buf many = BUF_EMPTY;
    for (int i = 0; i <= SEAL_KEYS_MAX; i++)
        buf_put_text(&many, OLD_KEY "\n");
    EXPECT_ERR(seal_keys_parse(buf_slice(&many), &keys), ERR_CONFIG);
    EXPECT_ERR(seal_keys_parse(SLICE("# Nothing\n"), &keys), ERR_CONFIG);
    EXPECT_ERR(seal_keys_parse(SLICE(OLD_KEY "\npassword"), &keys), ERR_CONFIG);
    EXPECT_ERR(seal_keys_parse(SLICE(OLD_KEY "00"), &keys), ERR_CONFIG);
    buf_done(&many);
}

/* Node.js wrote these blocks by the rules of docs/internals/protocol/sealed-blocks.md. */
TEST(seal, opens_the_stored_formats)
{
    const char *files[] = {"sealed/format-1", "sealed/format-2"};
    for (size_t i = 0; i < 2; i++) {
        struct buf block = test_fixture(files[i]);
        EXPECT_EQ(opened(OLD_KEY, "a/b", 7, buf_slice(&block)), ERR_NONE);
        buf_done(&block);
    }
}

TEST(object_names, different_groups_get_different_valid_prefixes)
{
    char prefix[OBJECT_PREFIX_BYTES], other[OBJECT_PREFIX_BYTES], name[256] = "";
    object_group_prefix("..", "a-1_b.c/%=", prefix);
    EXPECT_TEXT(slice_text(prefix), "=2E./a-1_b.c=2F=25=3D/");
    memset(name, 0xE4, sizeof name - 1);
    object_group_prefix(name, name, prefix);
    name[254] = 'x';
    object_group_prefix(name, name, other);
    EXPECT(object_key_is_valid(slice_text(prefix), true) && strcmp(prefix, other) != 0);
}
