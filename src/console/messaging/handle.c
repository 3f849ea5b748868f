#include "console/messaging/handle.h"

#include "codec/bytes/base64.h"

enum { NAME_MAX_BYTES = 255 };

void message_handle_write(const struct message_handle *handle, struct buf *out)
{
    struct buf plain = BUF_EMPTY;
    buf_printf(&plain, "%.*s %.*s ", SLICE_ARG(handle->group), SLICE_ARG(handle->topic));
    receipt_handle_write_short(&handle->receipt, &plain);
    base64_encode(BASE64_URL, buf_slice(&plain), out);
    while (out->p[out->n - 1] == '=')
        out->n--;
    buf_done(&plain);
}

static bool is_name(struct slice name)
{
    for (size_t i = 0; i < name.n; i++) {
        if (name.p[i] <= ' ' || name.p[i] >= 0x7f) return false;
    }
    return name.n && name.n <= NAME_MAX_BYTES;
}

bool message_handle_parse(struct slice text, struct arena *arena, struct message_handle *out)
{
    struct buf plain = BUF_EMPTY;
    struct message_handle handle;
    bool is_valid = base64_decode(BASE64_URL, text, &plain);
    struct slice rest = arena_copy(arena, buf_slice(&plain));
    buf_done(&plain);
    is_valid = is_valid && slice_split(&rest, ' ', &handle.group) && is_name(handle.group) &&
               slice_split(&rest, ' ', &handle.topic) && is_name(handle.topic) &&
               receipt_handle_parse(rest, &handle.receipt);
    if (is_valid) *out = handle;
    return is_valid;
}
