#include "codec/bytes/crc.h"

#include "base/err.h"
#include "base/prefetch.h"

#include <assert.h>
#include <isa-l/crc.h>

static uint32_t crc_by_library(struct slice bytes) { return crc32_gzip_refl(0, bytes.p, bytes.n); }

#ifdef __x86_64__
#include <immintrin.h>

/* Copy and checksum in one pass, 16 (narrow) or 32 bytes (wide) to a multiplication; docs/internals/dependencies.md says what that saves over ISA-L.
 * The method is folding: 16 bytes times x^d modulo the CRC's polynomial P may be added to the 16 bytes that lie d bits further on, and
 * the remainder of the whole stays the same. A factor is x^(d-32), x^(d+32) mod P, reflected in 33 bits. */
#define NARROW __attribute__((target("avx2,pclmul")))
#define WIDE __attribute__((target("avx2,pclmul,vpclmulqdq")))
#define BY_16_BYTES _mm_set_epi64x(0x0CCAA009E, 0x1751997D0)
#define BY_32_BYTES _mm_set_epi64x(0x15A546366, 0x0F1DA05AA)
#define BY_64_BYTES _mm_set_epi64x(0x1C6E41596, 0x154442BD4)
#define BY_128_BYTES _mm_set_epi64x(0x14A7FE880, 0x1E88EF372)

NARROW static inline __m128i load_16(const uint8_t *from) { return _mm_loadu_si128((const void *)from); }

NARROW static inline __m128i copy_16(const uint8_t *from, uint8_t *to, size_t at)
{
    __m128i bytes = load_16(from + at);
    if (to) _mm_storeu_si128((void *)(to + at), bytes);
    return bytes;
}

NARROW static inline __m256i copy_32(const uint8_t *from, uint8_t *to, size_t at)
{
    __m256i bytes = _mm256_loadu_si256((const void *)(from + at));
    if (to) _mm256_storeu_si256((void *)(to + at), bytes);
    return bytes;
}

NARROW static inline __m128i fold_16(__m128i sum, __m128i factor)
{
    return _mm_clmulepi64_si128(sum, factor, 0x00) ^ _mm_clmulepi64_si128(sum, factor, 0x11);
}

WIDE static inline __m256i fold_32(__m256i sum, __m128i factor)
{
    __m256i both = _mm256_broadcastsi128_si256(factor);
    return _mm256_clmulepi64_epi128(sum, both, 0x00) ^ _mm256_clmulepi64_epi128(sum, both, 0x11);
}

/* The next record goes there. */
static inline void fetch_behind(const uint8_t *to) { prefetch(to, 1024, 128); }

NARROW static inline void copy_128(const uint8_t *from, uint8_t *to)
{
#pragma GCC unroll 4
    for (size_t at = 0; at < 128; at += 32) copy_32(from, to, at);
}

/* n bytes, a multiple of 128, of which `first` has 16. Eight sums, so that no multiplication waits for another. */
NARROW static inline __m128i fold_narrow_blocks(__m128i first, const uint8_t *from, uint8_t *to, size_t n)
{
    __m128i sum[8] = {first};
#pragma GCC unroll 8
    for (size_t i = 1; i < 8; i++) sum[i] = load_16(from + 16 * i);
    copy_128(from, to);
    for (size_t at = 128; at < n; at += 128) {
        fetch_behind(to + at);
#pragma GCC unroll 8
        for (size_t i = 0; i < 8; i++) sum[i] = fold_16(sum[i], BY_128_BYTES) ^ load_16(from + at + 16 * i);
        copy_128(from + at, to + at);
    }
#pragma GCC unroll 4
    for (size_t i = 0; i < 4; i++) sum[i] = fold_16(sum[i], BY_64_BYTES) ^ sum[i + 4];
    return fold_16(fold_16(sum[0], BY_32_BYTES) ^ sum[2], BY_16_BYTES) ^ fold_16(sum[1], BY_32_BYTES) ^ sum[3];
}

/* The same with four sums of 32 bytes. */
WIDE static inline __m256i fold_wide_blocks(__m256i a, const uint8_t *from, uint8_t *to, size_t n)
{
    __m256i b = copy_32(from, to, 32), c = copy_32(from, to, 64), d = copy_32(from, to, 96);
    for (size_t at = 128; at < n; at += 128) {
        if (to) fetch_behind(to + at);
        a = fold_32(a, BY_128_BYTES) ^ copy_32(from, to, at);
        b = fold_32(b, BY_128_BYTES) ^ copy_32(from, to, at + 32);
        c = fold_32(c, BY_128_BYTES) ^ copy_32(from, to, at + 64);
        d = fold_32(d, BY_128_BYTES) ^ copy_32(from, to, at + 96);
    }
    return fold_32(fold_32(a, BY_64_BYTES) ^ c, BY_32_BYTES) ^ fold_32(b, BY_64_BYTES) ^ d;
}

/* The last n < 16 bytes of `last` follow the sum: as many are pushed out of its front, and folded onto the rest. */
NARROW static inline __m128i fold_tail(__m128i sum, __m128i last, size_t n)
{
    __m128i out = _mm_add_epi8(_mm_setr_epi8(-16, -15, -14, -13, -12, -11, -10, -9, -8, -7, -6, -5, -4, -3, -2, -1), _mm_set1_epi8((char)n));
    __m128i stays = _mm_shuffle_epi8(sum, out & _mm_set1_epi8(15));
    return fold_16(_mm_shuffle_epi8(sum, out), BY_16_BYTES) ^ _mm_blendv_epi8(last, stays, out);
}

/* 128 bits to 96, to 64, and by Barrett's reduction to the remainder. */
NARROW static inline uint32_t remainder_of(__m128i sum)
{
    const __m128i low = _mm_cvtsi32_si128(-1), x64 = _mm_cvtsi64_si128(0x163CD6124);
    const __m128i quotient_and_p = _mm_set_epi64x(0x1F7011641, 0x1DB710641);   /* x^64 / P, P */
    sum = _mm_clmulepi64_si128(sum, BY_16_BYTES, 0x10) ^ _mm_srli_si128(sum, 8);
    sum = _mm_clmulepi64_si128(sum & low, x64, 0x00) ^ _mm_srli_si128(sum, 4);
    __m128i times = _mm_clmulepi64_si128(sum & low, quotient_and_p, 0x10) & low;
    return (uint32_t)_mm_extract_epi32(sum ^ _mm_clmulepi64_si128(times, quotient_and_p, 0x00), 1);
}

/* `sum` has the bytes before `at`. */
NARROW static inline uint32_t copy_rest(__m128i sum, const uint8_t *from, uint8_t *to, size_t at, size_t n)
{
    for (; n - at >= 16; at += 16) sum = fold_16(sum, BY_16_BYTES) ^ copy_16(from, to, at);
    if (n % 16) sum = fold_tail(sum, copy_16(from, to, n - 16), n % 16);
    return ~remainder_of(sum);
}

/* Here and in the next one n is at least 32. */
NARROW __attribute__((flatten, nonnull)) static uint32_t copy_narrow(const uint8_t *from, uint8_t *to, size_t n)
{
    __m128i sum = copy_16(from, to, 0) ^ _mm_cvtsi32_si128(-1);
    size_t at = n < 128 ? 16 : n - n % 128;
    if (n >= 128) sum = fold_narrow_blocks(sum, from, to, at);
    return copy_rest(sum, from, to, at, n);
}

/* Copies nothing if `to` is NULL. */
WIDE static inline uint32_t fold_wide(const uint8_t *from, uint8_t *to, size_t n)
{
    __m256i wide = copy_32(from, to, 0) ^ _mm256_setr_epi32(-1, 0, 0, 0, 0, 0, 0, 0);
    size_t at = n < 128 ? 32 : n - n % 128;
    if (n >= 128) wide = fold_wide_blocks(wide, from, to, at);
    for (; n - at >= 32; at += 32) wide = fold_32(wide, BY_32_BYTES) ^ copy_32(from, to, at);
    return copy_rest(fold_16(_mm256_castsi256_si128(wide), BY_16_BYTES) ^ _mm256_extracti128_si256(wide, 1), from, to, at, n);
}

WIDE __attribute__((flatten, nonnull)) static uint32_t copy_wide(const uint8_t *from, uint8_t *to, size_t n) { return fold_wide(from, to, n); }
WIDE __attribute__((flatten)) static uint32_t sum_wide(const uint8_t *from, size_t n) { return fold_wide(from, NULL, n); }

enum crc_way crc_widest_way(size_t n)
{
    if (rarely(n < 32 || !__builtin_cpu_supports("avx2") || !__builtin_cpu_supports("pclmul"))) return CRC_BY_LIBRARY;
    return __builtin_cpu_supports("vpclmulqdq") ? CRC_WIDE : CRC_NARROW;
}

/* With AVX-512 the library takes 64 bytes to a multiplication, from 256 on. */
static enum crc_way fastest_way(size_t n)
{
    enum crc_way way = crc_widest_way(n);
    return way == CRC_WIDE && n >= 256 && __builtin_cpu_supports("avx512f") ? CRC_BY_LIBRARY : way;
}
#else
enum crc_way crc_widest_way(size_t n)
{
    (void)n;
    return CRC_BY_LIBRARY;
}

static enum crc_way fastest_way(size_t n) { return crc_widest_way(n); }
#endif

uint32_t crc_of(struct slice bytes)
{
#ifdef __x86_64__
    if (fastest_way(bytes.n) == CRC_WIDE) return sum_wide(bytes.p, bytes.n);
#endif
    return crc_by_library(bytes);
}

uint32_t crc_copy_by(enum crc_way way, struct slice bytes, uint8_t *out)
{
    assert(way == CRC_BY_LIBRARY || bytes.n >= 32);
#ifdef __x86_64__
    if (way == CRC_WIDE) return copy_wide(bytes.p, out, bytes.n);
    if (way == CRC_NARROW) return copy_narrow(bytes.p, out, bytes.n);
#endif
    if (bytes.n) memcpy(out, bytes.p, bytes.n);
    return crc_by_library(bytes);
}

uint32_t crc_copy(struct slice bytes, uint8_t *out) { return crc_copy_by(fastest_way(bytes.n), bytes, out); }
