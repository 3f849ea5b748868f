/* Tests the record of the messages of a queue that have a copy. */
#include "broker/classes/share/share_state.h"

#include "kit/test.h"

TEST(shared_queue, a_full_record_forgets_the_copy_that_is_farthest_from_the_new_one)
{
    enum { KEPT = 4096 };
    struct shared_queue queue = {0};
    for (int64_t offset = 1; offset <= KEPT + 1; offset++)
        shared_queue_add_copy(&queue, offset);
    EXPECT(!shared_queue_has_copy(&queue, 1) && shared_queue_has_copy(&queue, KEPT + 1));
    shared_queue_add_copy(&queue, 0);
    EXPECT(shared_queue_has_copy(&queue, 0) && !shared_queue_has_copy(&queue, KEPT + 1));
    buf_done(&queue.copied);
}
