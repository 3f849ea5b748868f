#include "os/heap_trim.h"

#include "kit/test.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* A discarded page reads as zeros. */
TEST(heap_trim, only_pages_wholly_inside_the_range_are_discarded)
{
    size_t page = (size_t)sysconf(_SC_PAGESIZE);
    char *bytes = aligned_alloc(page, 4 * page);
    memset(bytes, 1, 4 * page);
    heap_discard(bytes + 1, 1);
    heap_discard(bytes, page - 1);
    heap_discard(bytes + 1, 4 * page - 2);
    for (size_t i = 0; i < 4 * page; i++)
        EXPECT_EQ(bytes[i], i < page || i >= 3 * page);
    free(bytes);
}
