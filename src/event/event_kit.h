/* event_kit.h: sample messages and seeded random texts for this module's tests. */
#ifndef SKYLARK_EVENT_EVENT_KIT_H
#define SKYLARK_EVENT_EVENT_KIT_H

#include "event/event.h"
#include "kit/test.h"

#include <stdio.h>
#include <stdlib.h>

/* Turns JSON that is written with ' for " into JSON, until the end of the enclosing block. */
#define JSON(text) with_double_quotes(text, (char[2048]){0})
#define COUNT(array) (sizeof(array) / sizeof *(array))

static inline const char *with_double_quotes(const char *text, char *out)
{
    for (size_t i = 0; text[i]; i++)
        out[i] = text[i] == '\'' ? '"' : text[i];
    return out;
}

#define SAMPLE_PROPERTIES                                                                          \
    "UNIQ_KEY\1ID1\2TAGS\1paid\2KEYS\1k1 k2\2__SHARDINGKEY\1g\2price\00112.5\2"

static inline struct message sample_message(struct slice body)
{
    return (struct message){.topic = SLICE("Orders"),
                            .born_ms = 1700000000123,
                            .properties = SLICE(SAMPLE_PROPERTIES),
                            .body = body};
}

/* Uses up the error. */
static inline void expect_error_text(err_t e, const char *text)
{
    assert_string_equal(e ? err_text(e) : "no error", text);
    err_free(e);
}

/* SEED in the environment selects another sequence. */
static inline uint64_t random_seed(void)
{
    const char *text = getenv("SEED");
    uint64_t seed = text ? strtoull(text, NULL, 10) : 1;
    printf("seed %llu\n", (unsigned long long)seed);
    return seed;
}

static inline size_t random_below(uint64_t *seed, size_t n)
{
    *seed = *seed * 6364136223846793005ULL + 1442695040888963407ULL;
    return (size_t)(*seed >> 33) % n;
}

#define RANDOM_OF(seed, array) ((array)[random_below(seed, COUNT(array))])

/* Appends up to six pieces that mean something in JSON, a URL or a header. */
static inline void put_awkward_text(uint64_t *seed, struct buf *out)
{
    static const char *const pieces[] = {
        "\"",
        "\\",
        "/",
        ".",
        "..",
        "%",
        "%2e",
        "%2F",
        "?",
        "#",
        "&",
        "=",
        "@",
        ":",
        " ",
        "\r",
        "\n",
        "\1",
        "\x7F",
        "a",
        "0",
        "${",
        "\\u0041",
        "\xC3\xA9",
        "}",
        ",",
        ";",
        "+",
        "\t",
        "\2",
        "\xF0\x9F\x90\xA6",
    };
    for (size_t n = random_below(seed, 7); n; n--)
        buf_put_text(out, RANDOM_OF(seed, pieces));
}

#endif
