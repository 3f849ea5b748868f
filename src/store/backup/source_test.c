#include "store/backup.h"

#include "store/store_fixture.h"

TEST(backup_source, a_settled_log_includes_the_appends_of_this_turn)
{
    struct store_fixture *f = store_fixture_new(1);
    store_fixture_open(f);
    struct appended at = store_fixture_append(f, "T", 0, "x");
    EXPECT(store_settle_log(f->store));
    EXPECT_EQ(store_log_max(f->store), at.log_offset + at.size);
    store_fixture_free(f);
}
