/* fuzz_failover.c: the record of a broker group. Whatever is accepted has an in-sync leader, and is
 * accepted again after it has been written. */
#include "fuzz/fuzz.h"

#include "failover/record.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    struct group_record record, again;
    err_t e = group_record_decode(slice_of(p, n), &record);
    err_free(e);
    if (e) return 0;
    const struct group_member *leader = group_member_by_id(&record, record.leader_id);
    FUZZ_EXPECT(leader && leader->in_sync);
    struct buf text = BUF_EMPTY;
    group_record_encode(&record, &text);
    e = group_record_decode(buf_slice(&text), &again);
    FUZZ_EXPECT(!e && again.count == record.count && again.version == record.version);
    buf_done(&text);
    return 0;
}
