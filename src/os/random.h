/* random.h - a seeded generator; the seed comes from the kernel, or from a test. Threads: its owner. */
#ifndef SKYLARK_OS_RANDOM_H
#define SKYLARK_OS_RANDOM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct random {
    uint64_t state;
};

/* Unpredictable; for seeding. Thread: any. */
uint64_t random_seed(void);
/* Fills at most 256 bytes from the kernel, for a secret. False if the kernel refuses. Thread: any. */
bool random_secret(uint8_t *out, size_t n);
void random_init(struct random *r, uint64_t seed);
uint64_t random_u64(struct random *r);
/* 0 … limit-1; limit must be positive. */
uint32_t random_below(struct random *r, uint32_t limit);

#endif
