#include "base/keyed_hash.h"

#include <sys/random.h>
#include <time.h>

static struct hash_key process_key;

static inline uint64_t fold(uint64_t a, uint64_t b)
{
    __uint128_t product = (__uint128_t)a * b;
    return (uint64_t)product ^ (uint64_t)(product >> 64);
}

static inline uint64_t load(const uint8_t *p, size_t bytes)
{
    uint64_t word = 0;
    memcpy(&word, p, bytes);
    return word;
}

/* Both factors of every product contain a part of the key, so no text can cancel one of them. The
 * length has a product of its own, because overlapping loads make "aaaa" look like "aaaaa". */
static inline uint64_t hash(const struct hash_key *key, struct slice text)
{
    const uint8_t *p = text.p;
    size_t n = text.n;
    uint64_t state = key->words[0], first = 0, last = 0;
    if (n > 16) {
        for (; n > 16; p += 16, n -= 16)
            state = fold(load(p, 8) ^ key->words[1], load(p + 8, 8) ^ state);
        first = load(p + n - 16, 8);
        last = load(p + n - 8, 8);
    } else if (n >= 8) {
        first = load(p, 8);
        last = load(p + n - 8, 8);
    } else if (n >= 4) {
        first = load(p, 4);
        last = load(p + n - 4, 4);
    } else if (n) {
        first = (uint64_t)p[0] << 16 | (uint64_t)p[n / 2] << 8 | p[n - 1];
    }
    state = fold(first ^ key->words[1], last ^ state);
    return fold(state ^ key->words[2], text.n ^ key->words[3]);
}

uint64_t keyed_hash(struct slice text)
{
    return hash(&process_key, text);
}

uint64_t keyed_hash_with(const struct hash_key *key, struct slice text)
{
    return hash(key, text);
}

/* The priority puts this before the constructors of a program that links libskylark statically.
 * Where the kernel gives no random bytes, the clock and the randomized addresses have to do. */
__attribute__((constructor(101))) static void draw_process_key(void)
{
    if (getrandom(&process_key, sizeof process_key, GRND_NONBLOCK) == sizeof process_key) return;
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    uint64_t state = (uintptr_t)&now ^ (uint64_t)now.tv_nsec << 32 ^ (uint64_t)now.tv_sec;
    for (size_t i = 0; i < sizeof process_key.words / sizeof *process_key.words; i++) {
        state = fold(state + (uintptr_t)&process_key, UINT64_C(0x9E3779B97F4A7C15));
        process_key.words[i] = state;
    }
}
