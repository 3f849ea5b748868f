/* libcurl.h: loads libcurl at run time.
 *
 * Linking it would map some thirty libraries into every process, also into each admin command.
 */
#ifndef SKYLARK_WEBHOOK_LIBCURL_H
#define SKYLARK_WEBHOOK_LIBCURL_H

#include "base/err.h"

#include <curl/curl.h>

#define LIBCURL_FUNCTIONS(F)                                                                       \
    F(easy_cleanup)                                                                                \
    F(easy_getinfo)                                                                                \
    F(easy_init)                                                                                   \
    F(easy_setopt)                                                                                 \
    F(easy_strerror)                                                                               \
    F(global_init)                                                                                 \
    F(multi_add_handle)                                                                            \
    F(multi_cleanup)                                                                               \
    F(multi_info_read)                                                                             \
    F(multi_init)                                                                                  \
    F(multi_remove_handle)                                                                         \
    F(multi_setopt)                                                                                \
    F(multi_socket_action)                                                                         \
    F(slist_append)                                                                                \
    F(slist_free_all)                                                                              \
    F(version_info)

struct libcurl {
#define LIBCURL_MEMBER(name) __typeof__(curl_##name) *(name);
    LIBCURL_FUNCTIONS(LIBCURL_MEMBER)
#undef LIBCURL_MEMBER
};

/* Loads and initializes the library once; it stays loaded. `key` is the setting that needs it.
 * Blocks. Thread: any. Errors: CONFIG. */
err_t libcurl_load(const char *key, const struct libcurl **out) MUST_CHECK;

#endif
