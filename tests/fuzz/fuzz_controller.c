/* fuzz_controller.c: what a broker under a controller decodes: both directions of the AutoSwitch
 * stream, the controller's view of a group, and the two identity files.
 *
 * The first byte selects a decoder for the rest.
 */
#include "fuzz/fuzz.h"

#include "failover/controller/broker_identity.h"
#include "failover/controller/group_view.h"
#include "replication/autoswitch_frame.h"

static bool succeeds(err_t e)
{
    err_free(e);
    return !e;
}

/* An accepted frame encodes to the same bytes. */
static void fuzz_stream(enum frame_source source, struct slice rest)
{
    size_t size;
    struct autoswitch_frame in;
    while (succeeds(autoswitch_frame_size(source, rest.p, rest.n, &size)) && size &&
           size <= rest.n && succeeds(autoswitch_frame_decode(source, rest.p, &in))) {
        struct buf again = BUF_EMPTY;
        struct epoch_list epochs = {NULL, 0};
        autoswitch_frame_encode_header(&in, &again);
        buf_put_slice(&again, in.frame.body);
        FUZZ_EXPECT(slice_eq(buf_slice(&again), slice_of(rest.p, size)));
        if (in.frame.kind == FRAME_HANDSHAKE &&
            succeeds(epoch_frame_decode_epochs(&in.frame, &epochs)))
            FUZZ_EXPECT(epochs.count && epochs.items[epochs.count - 1].start <= in.frame.log_end);
        epochs_done(&epochs);
        buf_done(&again);
        rest = slice_skip(rest, size);
    }
}

/* An accepted view has distinct ids, and its master is in the set. */
static void fuzz_view(struct slice body)
{
    struct group_view view;
    if (!succeeds(group_view_decode(body, SLICE("b"), &view))) return;
    const struct view_replica *master = group_view_find(&view, view.master_id);
    FUZZ_EXPECT(master ? master->in_sync : view.master_id == -1);
    for (size_t i = 0; i < view.count; i++) {
        FUZZ_EXPECT(group_view_find(&view, view.replicas[i].id) == &view.replicas[i]);
        FUZZ_EXPECT(strlen(view.replicas[i].address) > 0);
    }
}

static void fuzz_identity(struct slice text, bool is_temporary)
{
    struct broker_identity identity = {SLICE("c"), SLICE("b")}, again = identity;
    if (!succeeds(broker_identity_decode(text, is_temporary, &identity))) return;
    struct buf saved = BUF_EMPTY;
    broker_identity_encode(&identity, &saved);
    FUZZ_EXPECT(succeeds(broker_identity_decode(buf_slice(&saved), is_temporary, &again)));
    FUZZ_EXPECT(again.id == identity.id && !strcmp(again.check_code, identity.check_code));
    buf_done(&saved);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    if (!n) return 0;
    struct slice rest = slice_of(p + 1, n - 1);
    int decoder = p[0] % 5;
    if (decoder < 2)
        fuzz_stream(decoder ? FROM_LEADER : FROM_FOLLOWER, rest);
    else if (decoder == 2)
        fuzz_view(rest);
    else
        fuzz_identity(rest, decoder == 4);
    return 0;
}
