#include "backup/object_sizes.h"

#include "kit/test.h"

TEST(object_sizes, forgets_only_the_objects_before_the_first_kept_one)
{
    struct object_sizes sizes = {0};
    for (int64_t number = 10; number < 14; number++)
        object_sizes_note(&sizes, 10, number, 1000 + number);
    object_sizes_keep_from(&sizes, 12);
    EXPECT(object_sizes_accept(&sizes, 11, 500));
    for (int64_t number = 12; number < 14; number++) {
        EXPECT(!object_sizes_accept(&sizes, number, 500));
        EXPECT(object_sizes_accept(&sizes, number, 1000 + number));
    }
    object_sizes_done(&sizes);
}

TEST(object_sizes, takes_an_unknown_size_from_its_first_listing)
{
    struct object_sizes sizes = {0};
    object_sizes_note(&sizes, 0, 0, 1000);
    object_sizes_keep_from(&sizes, 5);
    EXPECT(!object_sizes_accept(&sizes, 6, 0));
    EXPECT(object_sizes_accept(&sizes, 6, 700));
    EXPECT(!object_sizes_accept(&sizes, 6, 600));
    object_sizes_done(&sizes);
}
