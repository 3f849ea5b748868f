#include "broker/definitions/cipher.h"

#include "kit/test.h"

#include <string.h>

static const struct cipher_key key = {{1}, "one"}, other_key = {{2}, "two"};

static bool opens(const struct cipher_key *with, const char *context, const struct buf *text,
                  struct slice expected)
{
    struct arena arena = ARENA_EMPTY;
    struct sealed_spec sealed;
    struct buf plain = BUF_EMPTY;
    EXPECT(cipher_parse(buf_slice(text), &arena, &sealed));
    err_t e = cipher_open(with, slice_text(context), &sealed, &plain);
    bool is_open = !e;
    EXPECT(slice_eq(buf_slice(&plain), is_open ? expected : SLICE("")));
    err_free(e);
    buf_done(&plain);
    arena_done(&arena);
    return is_open;
}

TEST(cipher, a_spec_opens_only_unchanged_with_its_key_and_its_name)
{
    const struct slice plain = SLICE("{\"password\":\"secret\"}");
    struct buf text = BUF_EMPTY;
    cipher_seal(&key, SLICE("account/a"), plain, &text);
    EXPECT(opens(&key, "account/a", &text, plain));
    EXPECT(!opens(&key, "account/b", &text, plain));
    EXPECT(!opens(&other_key, "account/a", &text, plain));
    for (size_t i = strlen("{'key':'one','sealed':'"); i < text.n - strlen("A=='}"); i++) {
        uint8_t was = text.p[i];
        text.p[i] = was == 'A' ? 'B' : 'A';
        EXPECT(!opens(&key, "account/a", &text, plain));
        text.p[i] = was;
    }
    buf_done(&text);
}

TEST(cipher, two_passwords_share_no_nonce_and_show_no_length)
{
    struct buf one = BUF_EMPTY, two = BUF_EMPTY;
    cipher_seal(&key, SLICE("account/a"), SLICE("short"), &one);
    cipher_seal(&key, SLICE("account/a"), SLICE("a much longer password"), &two);
    EXPECT_EQ(one.n, two.n);
    EXPECT(memcmp(one.p, two.p, strlen("{'key':'one','sealed':'0123456789abcdef")) != 0);
    buf_done(&one);
    buf_done(&two);
}

TEST(cipher, a_large_spec_is_compressed_and_still_opens)
{
    enum { PLAIN_BYTES = 200 << 10 };
    struct buf plain = BUF_EMPTY, text = BUF_EMPTY;
    memset(buf_take(&plain, PLAIN_BYTES), 'x', PLAIN_BYTES);
    cipher_seal(&key, SLICE("account/a"), buf_slice(&plain), &text);
    EXPECT(text.n < 1024);
    EXPECT(opens(&key, "account/a", &text, buf_slice(&plain)));
    buf_done(&plain);
    buf_done(&text);
}
