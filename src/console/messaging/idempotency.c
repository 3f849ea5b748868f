#include "console/messaging/idempotency.h"

#include "base/json_member.h"
#include "codec/dedup_route.h"
#include "http/http.h"

#include <strings.h>

enum { KEY_MAX_BYTES = 255 };

static bool is_key_field(struct slice name)
{
    static const char wanted[] = "Idempotency-Key";
    return name.n == strlen(wanted) && !strncasecmp((const char *)name.p, wanted, name.n);
}

static bool is_valid(struct slice key)
{
    for (size_t i = 0; i < key.n; i++) {
        if (key.p[i] <= ' ' || key.p[i] > '~') return false;
    }
    return key.n && key.n <= KEY_MAX_BYTES;
}

/* Some clients send the key as a structured field's string. */
static struct slice unquote(struct slice value)
{
    bool is_quoted = value.n >= 2 && value.p[0] == '"' && value.p[value.n - 1] == '"';
    return is_quoted ? slice_of(value.p + 1, value.n - 2) : value;
}

struct idempotency idempotency_read(struct slice fields, struct arena *arena)
{
    struct idempotency found = {0};
    for (struct slice name, value; http_next_field(&fields, &name, &value);) {
        if (!is_key_field(name)) continue;
        if (found.is_given)
            return (struct idempotency){true, .fault = "Idempotency-Key is given twice"};
        found.is_given = true;
        if (is_valid(unquote(value)))
            found.key = arena_copy(arena, unquote(value));
        else
            found.fault = "Idempotency-Key must have 1 to 255 ASCII characters, without spaces";
    }
    return found;
}

/* No key has a space, so these ids cannot be those of another key. */
struct slice idempotency_id(const struct idempotency *idempotency, size_t index,
                            struct arena *arena)
{
    if (!index || !idempotency->key.n) return idempotency->key;
    struct buf text = BUF_EMPTY;
    buf_printf(&text, "%.*s %zu", SLICE_ARG(idempotency->key), index);
    struct slice id = arena_copy(arena, buf_slice(&text));
    buf_done(&text);
    return id;
}

bool idempotency_admit(const struct idempotency *idempotency, struct sender *sender)
{
    if (!idempotency->fault || !sender->deduplicates) return true;
    sender_refuse(sender, err_new(ERR_USAGE, "%s", idempotency->fault));
    return false;
}

/* Java and older brokers keep the topic's attribute and ignore it, so the route proves nothing. */
void idempotency_put_result(const struct idempotency *idempotency, const struct sender *sender,
                            struct send_reply_header *stored, struct slice own_id,
                            struct json_out *w)
{
    struct slice id = dedup_next_id(&stored->first_keys, own_id);
    const char *result = slice_eq(id, own_id) ? "new" : "duplicate";
    if (idempotency->fault || !sender->deduplicates || !stored->duplicates.n) result = "ignored";
    json_member_text(w, "msgId", id);
    if (idempotency->is_given || !strcmp(result, "duplicate"))
        json_member_text(w, "idempotency", slice_text(result));
}
