#include "codec/batch_places.h"

#include "base/clamped.h"

void batch_places_put(struct buf *field, struct batch_place first, struct batch_place place)
{
    if (field->n) buf_put_u8(field, ',');
    buf_put_i64_text(field, clamped_minus(place.queue_offset, first.queue_offset));
    if (place.queue_id == first.queue_id) return;
    buf_put_u8(field, ':');
    buf_put_i64_text(field, place.queue_id);
}

struct batch_place batch_places_next(struct slice *rest, struct batch_place first, size_t index)
{
    struct slice item = {0}, number;
    int64_t distance;
    int32_t queue_id;
    if (!slice_split(rest, ',', &item) || !slice_split(&item, ':', &number) ||
        !slice_to_i64(number, &distance))
        distance = (int64_t)index;
    if (!item.n || !slice_to_i32(item, &queue_id)) queue_id = first.queue_id;
    return (struct batch_place){queue_id, clamped_plus(first.queue_offset, distance)};
}
