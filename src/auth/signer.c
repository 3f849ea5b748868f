#include "auth/signer.h"

#include "auth/mac.h"

#include <stdlib.h>

struct signer {
    struct mac_key key;
    size_t access_key_bytes;
    uint8_t access_key[];
};

struct signer *signer_new_with_keys(struct slice access_key, struct slice secret_key)
{
    struct signer *signer = must_zero(sizeof *signer + access_key.n);
    mac_key_init(&signer->key, secret_key);
    signer->access_key_bytes = access_key.n;
    slice_move(signer->access_key, access_key);
    return signer;
}

struct signer *signer_new(const struct config_security *config)
{
    struct arena arena = ARENA_EMPTY;
    struct slice inner = slice_text(config->inner_user), first = slice_text(config->first_user);
    struct user_info user = {.username = {NULL, 0}};
    bool is_valid = false;
    if (inner.n) {
        is_valid = auth_read_credentials(inner, &arena, &user.username, &user.password);
    } else if (first.n) {
        err_t e = bean_decode(&user_info_bean, first, &arena, "initAuthenticationUser", &user);
        is_valid = !e;
        err_free(e); /* guard_check_config() reports it. */
    }
    struct signer *signer = NULL;
    if (is_valid && user.username.n && user.password.n)
        signer = signer_new_with_keys(user.username, user.password);
    arena_done(&arena);
    return signer;
}

void signer_free(struct signer *signer)
{
    if (signer) mac_key_done(&signer->key);
    free(signer);
}

struct slice signer_access_key(const struct signer *signer)
{
    return slice_of(signer->access_key, signer->access_key_bytes);
}

static void put_added_fields(const struct signer *signer, const struct signer_request *request,
                             struct frame_writer *out)
{
    for (size_t i = 0; i < request->extra_count; i++)
        frame_put(out, request->extra[i].name, request->extra[i].value);
    if (signer) frame_put(out, SLICE("AccessKey"), signer_access_key(signer));
}

/* The signature covers the fields as the server reads them, so they are encoded and read back. */
void signer_sign(const struct signer *signer, const struct signer_request *request,
                 struct frame_writer *out)
{
    put_added_fields(signer, request, out);
    if (!signer) return;
    struct buf bytes = BUF_EMPTY;
    struct frame_writer copy;
    struct frame frame;
    char signature[SIGNATURE_TEXT];
    frame_begin(&copy, &bytes,
                &(struct frame_head){.form = FRAME_BINARY, .version = out->head.version});
    if (request->kind) header_write(request->kind, request->header, &copy);
    put_added_fields(signer, request, &copy);
    frame_end(&copy, 0);
    err_t e = frame_decode(bytes.p, bytes.n, &frame);
    if (!e) {
        mac_sign_frame(&signer->key, &frame, request->body, signature);
        frame_put(out, SLICE("Signature"), slice_text(signature));
    }
    err_drop(e, "the server refuses the unsigned request");
    buf_done(&bytes);
}
