/* sessions.h: the logins of browsers, in memory only.
 *
 * A session keeps the password, because every request to a broker is signed with it. Its memory is
 * overwritten when it ends. Thread: loop.
 */
#ifndef SKYLARK_CONSOLE_SESSIONS_H
#define SKYLARK_CONSOLE_SESSIONS_H

#include "console/user_check.h"
#include "os/tasks.h"

enum {
    SESSION_TOKEN_CHARS = 64,
    /* A further login ends the session, of that user or of all, that was unused for longest. */
    SESSIONS_PER_USER = 64,
    SESSIONS_MAX = 1024,
    SESSION_IDLE_MS = 60 * 60 * 1000,
    SESSION_LIFETIME_MS = 12 * 60 * 60 * 1000,
};

struct session {
    struct list_node node;
    char token[SESSION_TOKEN_CHARS + 1];
    struct admin_credentials credentials;
    struct user_facts facts;
    int64_t begun_ms, used_ms;
    int64_t checked_ms; /* When a broker last accepted the credentials. */
};

struct sessions {
    struct tasks *tasks;
    struct list by_use; /* The least recently used comes first. */
    size_t count;
    struct timer expiry;
};

void sessions_init(struct sessions *sessions, struct tasks *tasks);
void sessions_done(struct sessions *sessions);

/* Returns NULL if the kernel gives no random bytes. A session may end in any later call or turn. */
struct session *sessions_begin(struct sessions *sessions,
                               const struct admin_credentials *credentials);
/* Returns the session with this token and counts it as used; NULL if there is none. */
struct session *sessions_find(struct sessions *sessions, struct slice token);
/* NULL is fine. */
void sessions_end(struct sessions *sessions, struct session *session);

#endif
