/* The name that a client's certificate proves.
 *
 * Only a configured trust file can name a client: the system's authorities issue certificates to
 * anyone, for names that they do not coordinate with the broker's users.
 */
#include "net/tls_internal.h"

#include <openssl/err.h>

enum { NAME_MAX_BYTES = 255, ASCII_DELETE = 0x7F };

/* Its address is the application data of the contexts whose clients have names. */
static char names_enabled;

void tls_enable_client_names(SSL_CTX *c)
{
    if (SSL_CTX_set_app_data(c, &names_enabled) != 1) abort(); /* Memory is short. */
}

/* A NUL, a control character or outer spaces could make one name pass for another. */
static bool is_usable(struct slice name)
{
    if (!name.n || name.n > NAME_MAX_BYTES) return false;
    if (name.p[0] == ' ' || name.p[name.n - 1] == ' ') return false;
    for (size_t i = 0; i < name.n; i++)
        if (name.p[i] < ' ' || name.p[i] == ASCII_DELETE) return false;
    return true;
}

static char *common_name_new(const X509 *certificate)
{
    const X509_NAME *subject = X509_get_subject_name(certificate);
    int index = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    if (index < 0 || X509_NAME_get_index_by_NID(subject, NID_commonName, index) >= 0) return NULL;
    unsigned char *text = NULL;
    const ASN1_STRING *value = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, index));
    int length = ASN1_STRING_to_UTF8(&text, value);
    struct slice name = {text, length > 0 ? (size_t)length : 0};
    char *copy = is_usable(name) ? must_dup(name) : NULL;
    OPENSSL_free(text);
    ERR_clear_error();
    return copy;
}

/* A resumed session has the certificate and the verdict of the handshake that created it. */
char *tls_client_name_new(const SSL *ssl)
{
    if (SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl)) != &names_enabled) return NULL;
    const X509 *certificate = SSL_get0_peer_certificate(ssl);
    if (!certificate || SSL_get_verify_result(ssl) != X509_V_OK) return NULL;
    return common_name_new(certificate);
}
