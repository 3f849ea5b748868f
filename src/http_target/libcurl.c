#include "http_target/libcurl.h"

#include <dlfcn.h>
#include <pthread.h>
#include <stdio.h>

/* The first version with CURLOPT_PROTOCOLS_STR and CURLOPT_CA_CACHE_TIMEOUT. */
enum { LEAST_VERSION = 0x075700 };

static struct libcurl functions;
static char failure[256];

static void *find(void *library, const char *name)
{
    void *function = dlsym(library, name);
    if (!function) snprintf(failure, sizeof failure, "%s is missing", name);
    return function;
}

static void load(void)
{
    void *library = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
    if (!library) {
        snprintf(failure, sizeof failure, "%s", dlerror());
        return;
    }
#define FIND(name) functions.name = (__typeof__(functions.name))find(library, "curl_" #name);
    LIBCURL_FUNCTIONS(FIND)
#undef FIND
    if (*failure) return;
    const curl_version_info_data *info = functions.version_info(CURLVERSION_NOW);
    if (info->version_num < LEAST_VERSION)
        snprintf(failure, sizeof failure, "found version %s", info->version);
    else if (functions.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
        snprintf(failure, sizeof failure, "its initialization failed");
}

err_t libcurl_load(const char *key, const struct libcurl **out)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, load);
    if (*failure)
        return err_new(ERR_CONFIG,
                       "%s needs libcurl 7.87 or later (Debian: libcurl4; container "
                       "image: --build-arg WITH_LIBCURL=true): %s",
                       key, failure);
    *out = &functions;
    return NULL;
}
