/* admin.h - what an administrator asks of a cluster and has done in it: one typed function an operation, and the commands that print them.
 * Facts    docs/internals/protocol/why.md, docs/internals/protocol/transactions.md
 * Shape    an operation asks name servers, then brokers, all at once; whoever has not answered by its deadline has failed
 * Threads  loop
 * Owns     results, and the texts in them, are good until admin_free. What an operation is given must stay until `done` runs
 * Errors   USAGE; TIMEOUT, CLOSED, NETWORK, ADDRESS: nobody answered (admin_is_silence); others: the answer is an error */
#ifndef SKYLARK_ADMIN_ADMIN_H
#define SKYLARK_ADMIN_ADMIN_H

#include "base/arena.h"
#include "codec/body/body_transaction.h"
#include "codec/body/body_why.h"
#include "codec/remoting/header.h"

#include <stdio.h>

struct loop;
struct admin;

struct fs;
struct tls;

/* The user that signs requests. */
struct admin_credentials {
    char access_key[256]; /* Empty: requests are not signed. */
    char secret_key[1025];
    char source[256]; /* Where they come from, for error messages. */
};

/* The part of a list that the caller shows. An operation may leave out the rows after it. */
struct admin_first_rows {
    int32_t count;     /* 0: all rows. */
    struct slice sort; /* A column; empty for the operation's own order. */
    bool is_descending;
};

struct admin_options {
    struct loop *loop;
    struct slice namesrv;       /* "host:port", several separated by ; - all are asked */
    struct slice broker;        /* "host:port": this broker alone is asked, and no name server; p NULL: none */
    int64_t timeout_ms;         /* of an operation as a whole */
    const struct tls *tls;      /* for all connections; NULL: plaintext */
    struct admin_credentials credentials;
    struct admin_first_rows first_rows;
    bool skips_states;          /* The caller needs no state of a group or topic. */
    /* Returns the address at which to reach a server, valid until the next call. May be NULL. */
    struct slice (*redirect)(void *ctx, struct slice address);
    void *redirect_ctx;
};

/* For one operation after the other. */
struct admin *admin_new(const struct admin_options *o);
/* Ends what is under way; its `done` does not run. Not inside of a `done`. NULL is fine. */
void admin_free(struct admin *a);

/* Runs exactly once; e is the receiver's. */
typedef void admin_done(void *ctx, err_t e);

/* Nobody answered, as far as the error tells; false for NULL. */
bool admin_is_silence(err_t e);

enum admin_refusal {
    ADMIN_REFUSAL_NONE,   /* The error does not concern the caller's credentials. */
    ADMIN_REFUSAL_LOGIN,  /* The credentials are missing or wrong. */
    ADMIN_REFUSAL_RIGHTS, /* No ACL entry allows the request. */
    ADMIN_REFUSAL_SUPER,  /* The request is for Super users only. */
};

/* Classifies the text of a server's error. */
enum admin_refusal admin_classify_refusal(struct slice text);
/* Takes `e`, and returns it with advice added if a server refused these credentials. */
err_t admin_advise(err_t e, const struct admin_credentials *credentials) MUST_CHECK;

/* --- results --- */

struct admin_broker {
    struct slice cluster;       /* p NULL, like the name: not known, as only its address was given */
    struct slice name;
    struct slice address;
};

/* A broker that was asked and did not answer, or refused. */
struct admin_failure {
    struct admin_broker broker;
    struct slice text;
    bool silent;                /* nothing came from it */
    bool is_warning;            /* It is shown like the others, but does not fail the command. */
};

struct admin_failures {
    BEAN_LIST(struct admin_failure) list;
};

struct admin_reason {
    struct admin_broker broker;
    struct why why;
    enum { BROKER_HAS_EXPLAINED, BROKER_IS_DOWN, BROKER_CANNOT_EXPLAIN } absence;
    /* The broker's own part of why.sentence, if the tool has added to it. Otherwise summary.p is NULL. */
    struct slice summary;
};

struct admin_reasons {
    BEAN_LIST(struct admin_reason) list;
    struct admin_failures failures;
};

struct admin_transaction {
    struct admin_broker broker;
    struct open_transaction row;
    struct slice message_id;    /* of the half message, as admin_transaction_resume takes it; p NULL: the broker's address is a name */
};

struct admin_transactions {
    int64_t open;               /* on all brokers that answered, also those that were not asked for */
    int64_t omitted;            /* They match, but come after admin_options.first_rows. */
    BEAN_LIST(struct admin_transaction) list;
    struct admin_failures failures;
};

struct admin_resumed {
    struct admin_broker broker;
    struct slice message_id;
};

/* --- operations. An operation of many brokers fails when none of them answered well; those that did not are in `failures` --- */

/* Makes the operations admin_why_*() also judge the rights of this user, who connects from
 * `source_ip`. Each has p NULL if absent, and stays until admin_free. */
void admin_why_for_user(struct admin *a, struct slice user, struct slice source_ip);
/* Why does a queue not move for a group? One reason, of the broker that has the queue; broker_name p NULL: there is but one.
 * Errors: INVALID (no broker has the queue, or several), TOPIC_NOT_FOUND, NOT_FOUND (no such broker). */
void admin_why_queue(struct admin *a, const struct why_queue_header *h, struct slice broker_name, struct admin_reasons *out,
                     admin_done *done, void *ctx);
/* Where is a message? Of all masters of the topic, the newest one that knows it, else what the first one says. */
void admin_why_message(struct admin *a, const struct why_message_header *h, struct admin_reasons *out, admin_done *done, void *ctx);
/* Why does a group not consume as expected? Of each master. */
void admin_why_group(struct admin *a, const struct why_group_header *h, struct admin_reasons *out, admin_done *done, void *ctx);
/* Why is a send refused? Of each master of the topic; of all masters when it has no route. */
void admin_why_send(struct admin *a, const struct why_send_header *h, struct admin_reasons *out, admin_done *done, void *ctx);

/* The transactions that are open, of all masters, oldest first within a broker; group and topic p NULL: any. */
void admin_transaction_list(struct admin *a, struct slice topic, struct slice group, struct admin_transactions *out,
                            admin_done *done, void *ctx);
/* Has the producer asked again, from the beginning. `id` is the UNIQ_KEY of an open transaction, or the message id of a half message.
 * Errors: NOT_FOUND (it is neither), REFUSED (it has ended). */
void admin_transaction_resume(struct admin *a, struct slice topic, struct slice id, struct admin_resumed *out, admin_done *done, void *ctx);

/* --- commands --- */

enum admin_status { ADMIN_FINE, ADMIN_FAILED, ADMIN_USAGE, ADMIN_NOBODY };
enum admin_consent { ADMIN_NO, ADMIN_YES, ADMIN_NOT_ASKED };

/* Calls `each` for the entries of a column family, in order, until it fails; one that is missing has none. Key and value are borrowed. */
typedef err_t admin_rocksdb_entry(void *ctx, struct slice key, struct slice value);
typedef err_t admin_rocksdb_reader(const char *path, const char *family, admin_rocksdb_entry *each, void *ctx);

/* All are false for a file that does not exist. */
struct admin_file_facts {
    bool is_readable_by_others; /* Its group counts as others. */
    bool is_owned_by_other;
};

struct admin_call {
    struct loop *loop;
    const char *namesrv;        /* without -n; NULL: 127.0.0.1:9876 */
    FILE *out, *err;
    int width;                  /* of the terminal that out is; 0: it is none */
    int err_width;              /* The same of err. */
    bool is_mqadmin;            /* Text is printed in the layouts of the Java tool. */
    bool colour;                /* of out */
    bool progress;              /* err is a terminal, where long work may say how far it is */
    /* Asks the user before something is destroyed; ADMIN_NOT_ASKED: there is nobody to ask. NULL likewise. */
    enum admin_consent (*consent)(const char *question);
    /* What stands in a file beside the program, as a text that stays: the profiles; p NULL: there are none. NULL likewise. */
    struct slice (*profiles)(void);
    err_t (*read_file)(const char *path, struct slice *out);   /* one that the user named; the text stays; NULL: there are none */
    /* Up to `most` bytes of such a file, from `at` on: *n of them, 0 at its end; NULL: there are none. */
    err_t (*read_part)(const char *path, int64_t at, size_t most, uint8_t *out, size_t *n);
    err_t (*write_file)(const char *path, struct slice text);  /* with the folders that are missing; NULL: there are none */
    err_t (*create_file)(const char *path, FILE **out);        /* Opens a file as write_file does. May be NULL. */
    admin_rocksdb_reader *read_rocksdb;                        /* NULL: there are none */
    /* Sets up TLS from the options --tls (`wanted`) and --tls-config (`path`, p NULL if absent).
     * *out stays valid until `done`, and is NULL for plaintext. NULL: TLS is not available. */
    err_t (*open_tls)(bool wanted, struct slice path, const struct tls **out);
    uint64_t random;            /* a seed */
    const char *profile;        /* without --profile; NULL: none */
    const char *profiles_path;  /* The file that `profiles` reads; NULL if there is none. */
    const char *access_key, *secret_key; /* From the environment; NULL if not set. */
    struct slice (*expand_home)(struct slice path); /* Replaces a leading "~/". May be NULL. */
    const char *(*read_variable)(const char *name); /* Of the environment. May be NULL. */
    const char *tools_path;              /* mqadmin's conf/tools.yml; NULL if there is none. */
    struct admin_file_facts (*inspect_file)(const char *path); /* May be NULL. */
    struct fs *fs; /* For the directories that a user names; NULL if there are none. */
    void (*done)(void *ctx, enum admin_status status);
    void *ctx;
};

/* The word by which the scripts of shell completion ask for candidates. */
#define ADMIN_COMPLETE "__complete"

/* What stands behind `skylark admin`: argv[0] is "admin". done runs exactly once, maybe before this returns. The call is copied,
 * argv stays until then. */
void admin_command(const struct admin_call *call, int argc, char **argv);

/* Returns whether a command begins with this word. */
bool admin_has_command(const char *word);

/* Checks definitions files and their secrets, as far as that needs no broker. Errors: CONFIG, IO. */
err_t admin_check_definitions_file(const struct admin_call *call, const struct slice *paths,
                                   size_t count) MUST_CHECK;

/* Finds credentials as a command does, given its --profile and --credentials; each may be NULL.
 * *out_namesrv is the profile's name servers, with p NULL if it has none. Errors: USAGE. */
err_t admin_find_access(const struct admin_call *call, const char *profile_name, const char *path,
                        struct slice *out_namesrv, struct admin_credentials *out) MUST_CHECK;

/* Finds a profile's tlsConfig; p is NULL if it has none. Errors: USAGE. */
err_t admin_find_tls_path(const struct admin_call *call, const char *profile_name,
                          struct slice *out) MUST_CHECK;

#endif
