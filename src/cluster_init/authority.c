#include "cluster_init/authority.h"

#include <openssl/pem.h>
#include <openssl/x509v3.h>

enum { SERIAL_BITS = 127, SUBJECT_PART_MAX_BYTES = 64 };

void key_pair_done(struct key_pair *pair)
{
    buf_wipe(&pair->key);
    buf_done(&pair->certificate);
}

static EVP_PKEY *read_key(const struct key_pair *pair)
{
    BIO *text = BIO_new_mem_buf(pair->key.p, (int)pair->key.n);
    EVP_PKEY *key = text ? PEM_read_bio_PrivateKey(text, NULL, NULL, (char[]){""}) : NULL;
    BIO_free(text);
    return key;
}

static X509 *read_certificate(const struct key_pair *pair)
{
    BIO *text = BIO_new_mem_buf(pair->certificate.p, (int)pair->certificate.n);
    X509 *certificate = text ? PEM_read_bio_X509(text, NULL, NULL, NULL) : NULL;
    BIO_free(text);
    return certificate;
}

static bool take_text(BIO *text, bool is_written, struct buf *out)
{
    if (is_written) {
        char *bytes = NULL;
        long size = BIO_get_mem_data(text, &bytes);
        buf_clear(out);
        buf_put(out, bytes, (size_t)size);
    }
    BIO_free(text);
    return is_written;
}

static bool generate_key(struct buf *out)
{
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    BIO *text = BIO_new(BIO_s_mem());
    bool ok = key && text && PEM_write_bio_PrivateKey(text, key, NULL, NULL, 0, NULL, NULL);
    EVP_PKEY_free(key);
    return take_text(text, ok, out);
}

static bool add_subject(X509 *certificate, const char *field, const char *value)
{
    return X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate), field, MBSTRING_ASC,
                                      (const uint8_t *)value,
                                      (int)strnlen(value, SUBJECT_PART_MAX_BYTES), -1, 0);
}

static bool extend(X509 *certificate, X509 *issuer, int id, const char *value)
{
    X509V3_CTX context = {0};
    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, id, value);
    bool ok = extension && X509_add_ext(certificate, extension, -1);
    X509_EXTENSION_free(extension);
    return ok;
}

/* The certificate is valid from yesterday on, because a host's clock may be behind. */
static bool describe_key(X509 *certificate, EVP_PKEY *key, int days)
{
    BIGNUM *serial = BN_new();
    bool ok = serial && BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) &&
              BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(certificate));
    BN_free(serial);
    return ok && X509_set_version(certificate, X509_VERSION_3) &&
           X509_set_pubkey(certificate, key) &&
           X509_time_adj_ex(X509_getm_notBefore(certificate), -1, 0, NULL) &&
           X509_time_adj_ex(X509_getm_notAfter(certificate), days, 0, NULL) &&
           add_subject(certificate, "O", "Skylark") &&
           extend(certificate, certificate, NID_subject_key_identifier, "hash");
}

static bool describe_authority(X509 *certificate, EVP_PKEY *key, const char *name)
{
    return describe_key(certificate, key, AUTHORITY_DAYS) && add_subject(certificate, "CN", name) &&
           X509_set_issuer_name(certificate, X509_get_subject_name(certificate)) &&
           extend(certificate, certificate, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
           extend(certificate, certificate, NID_key_usage, "critical,keyCertSign,cRLSign");
}

static const char *name_type(const char *name)
{
    return host_is_address(name) ? "IP" : "DNS";
}

static bool add_names(X509 *certificate, X509 *issuer, const char *host,
                      const struct host_list *addresses)
{
    struct buf names = BUF_EMPTY;
    buf_printf(&names, "%s:%s,DNS:localhost,IP:127.0.0.1", name_type(host), host);
    for (size_t i = 0; i < addresses->count; i++) {
        buf_printf(&names, ",%s:%s", name_type(addresses->names[i]), addresses->names[i]);
    }
    buf_put_u8(&names, 0);
    bool ok = extend(certificate, issuer, NID_subject_alt_name, (const char *)names.p);
    buf_done(&names);
    return ok;
}

/* The subject has no common name: etcd takes that for a user, and its JSON gateway refuses it. */
static bool describe_host(X509 *certificate, EVP_PKEY *key, const char *host,
                          const struct host_list *addresses, X509 *issuer)
{
    return issuer && describe_key(certificate, key, AUTHORITY_HOST_DAYS) &&
           add_subject(certificate, "OU", host) &&
           X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) &&
           extend(certificate, issuer, NID_authority_key_identifier, "keyid") &&
           extend(certificate, issuer, NID_basic_constraints, "critical,CA:FALSE") &&
           extend(certificate, issuer, NID_key_usage, "critical,digitalSignature") &&
           extend(certificate, issuer, NID_ext_key_usage, "serverAuth,clientAuth") &&
           add_names(certificate, issuer, host, addresses);
}

err_t authority_issue(const struct key_pair *authority, const char *name,
                      const struct host_list *addresses, struct key_pair *pair)
{
    if (!pair->key.n && !generate_key(&pair->key))
        return err_new(ERR_CONFIG, "OpenSSL cannot generate a P-256 key");
    EVP_PKEY *key = read_key(pair), *signer = read_key(authority);
    X509 *certificate = X509_new(), *issuer = read_certificate(authority);
    BIO *text = BIO_new(BIO_s_mem());
    bool ok = key && signer && certificate && text;
    ok = ok && (pair == authority ? describe_authority(certificate, key, name)
                                  : describe_host(certificate, key, name, addresses, issuer));
    ok =
        ok && X509_sign(certificate, signer, EVP_sha256()) && PEM_write_bio_X509(text, certificate);
    ok = take_text(text, ok, &pair->certificate);
    X509_free(issuer);
    X509_free(certificate);
    EVP_PKEY_free(signer);
    EVP_PKEY_free(key);
    return ok ? NULL : err_new(ERR_CONFIG, "no certificate can be made for this key");
}

bool key_pair_lacks_name(const struct key_pair *pair, const struct host_list *names)
{
    X509 *certificate = read_certificate(pair);
    bool lacks = false;
    for (size_t i = 0; certificate && i < names->count; i++) {
        const char *name = names->names[i];
        lacks |= host_is_address(name) ? X509_check_ip_asc(certificate, name, 0) != 1
                                       : X509_check_host(certificate, name, 0, 0, NULL) != 1;
    }
    X509_free(certificate);
    return lacks;
}

err_t key_pair_check(const struct key_pair *pair, const struct key_pair *authority, int *out_days)
{
    EVP_PKEY *key = read_key(pair), *signer = read_key(authority);
    X509 *certificate = read_certificate(pair);
    int seconds;
    bool ok = key && signer && certificate && X509_check_private_key(certificate, key) == 1 &&
              X509_verify(certificate, signer) == 1 &&
              ASN1_TIME_diff(out_days, &seconds, NULL, X509_get0_notAfter(certificate));
    X509_free(certificate);
    EVP_PKEY_free(signer);
    EVP_PKEY_free(key);
    return ok ? NULL
              : err_new(ERR_CONFIG, "the key or its certificate is missing, damaged or from "
                                    "another cluster; restore both from a backup");
}
