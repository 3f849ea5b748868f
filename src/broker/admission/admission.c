/* admission.c: runs the checks that origins.def asks for. This is a hot path. */
#include "broker/admission/checks.h"

#include "broker/disk/disk.h"
#include "broker/resize/layout/layout.h"

#include <assert.h>

enum cell { YES, EACH, GATE, ROUTE, OWN_FORM, DONE, SEND, OWED, NO };
enum stage { BROKER, TOPIC, MESSAGE };
enum scope { ALL_TOPICS, ONE_TOPIC };

static const uint8_t cells[][ADMISSION_CHECKS] = {
#define ORIGIN(name, deleted, ...) [FROM_##name] = {__VA_ARGS__},
#define INDIRECT(name, ...)
#include "broker/admission/origins.def"
};

/* If the first column is not DELETED(...), its pasted name is unknown to the compiler. */
#define REQUIRE_DELETED(...) (sizeof #__VA_ARGS__ > 1)
#define REQUIRE_COLUMNS(name, deleted, ...)                                                        \
    _Static_assert(REQUIRE_##deleted, #name " has an empty DELETED()");                            \
    _Static_assert(sizeof((uint8_t[]){__VA_ARGS__}) == ADMISSION_CHECKS,                           \
                   #name " needs one column for each check");
#define ORIGIN REQUIRE_COLUMNS
#define INDIRECT(name, ...)
#include "broker/admission/origins.def"

#define YES an_indirect_origin_cannot_run_a_check
#define EACH YES
#define ORIGIN(name, ...)
#define INDIRECT REQUIRE_COLUMNS
#include "broker/admission/origins.def"
#undef YES
#undef EACH

/* With a constant stage, the compiler keeps only direct calls of that stage's checks. */
static inline __attribute__((always_inline)) err_t run_stage(struct admission *a, enum stage wanted)
{
    const uint8_t *row = cells[a->origin];
#define ADMISSION_CHECK(name, stage, scope)                                                        \
    if ((stage) == wanted && row[CHECK_##name] == YES) {                                           \
        err_t e = admit_##name(a);                                                                 \
        if (rarely(e)) {                                                                           \
            a->failed = CHECK_##name;                                                              \
            return e;                                                                              \
        }                                                                                          \
    }
#include "broker/admission/checks.def"
    return NULL;
}

err_t admission_check_broker(struct admission *a)
{
    return run_stage(a, BROKER);
}

err_t admission_check_topic(struct admission *a)
{
    return run_stage(a, TOPIC);
}

err_t admission_check_message(struct admission *a)
{
    return run_stage(a, MESSAGE);
}

err_t admission_check(struct admission *a)
{
    err_t e = admission_check_broker(a);
    if (!e) e = admission_check_topic(a);
    return e ? e : admission_check_message(a);
}

err_t admission_check_size(struct admission *a, size_t body_bytes)
{
    a->body_bytes = body_bytes;
    err_t e = admit_size(a);
    if (rarely(e)) a->failed = CHECK_size;
    return e;
}

static bool hold_call(const struct admission *a)
{
    if (a->failed == CHECK_layout)
        return layout_hold_send(a->broker, a->call, a->header->topic, a->header->layout_version);
    return a->failed == CHECK_saved && disk_unsaved(a->broker, a->call, a->topic);
}

bool admission_defer_call(const struct admission *a, err_t e)
{
    if (usually(!e) || !hold_call(a)) return false;
    err_drop(e, "the request begins again");
    return true;
}

/* --- probes --- */

static const struct check {
    const char *name;
    enum scope scope;
    err_t (*admit)(struct admission *a);
    void (*advise)(const struct advice *advice);
} checks[] = {
#define ADMISSION_CHECK(name, stage, scope) {#name, scope, admit_##name, advise_##name},
#include "broker/admission/checks.def"
};

static void probe_check(struct admission *a, const struct check *check, struct send_obstacles *out)
{
    err_t e = check->admit(a);
    if (!e) return;
    char address[ADDR_TEXT_MAX];
    struct send_obstacle *obstacle = &out->items[out->count++];
    *obstacle = (struct send_obstacle){.check = check->name};
    check->advise(&(struct advice){a->broker, a->header->topic, a->topic,
                                   addr_format(&a->broker->advertised, address), e, obstacle});
    assert(obstacle->remedy.n);
    if (!obstacle->finding.n) buf_put_slice(&obstacle->finding, slice_text(err_text(e)));
    err_free(e);
}

void admission_probe(struct broker *b, struct call *call, const struct slice *topic,
                     struct send_obstacles *out)
{
    struct send_header header = {.topic = topic ? *topic : SLICE(""),
                                 .default_topic = SLICE("TBW102")};
    struct admission a = {b, FROM_SEND, .is_probe = true, .call = call, .header = &header};
    out->count = 0;
    for (size_t i = 0; i < ADMISSION_CHECKS; i++) {
        enum cell cell = cells[FROM_SEND][i];
        bool stops_sends = cell == YES || cell == GATE || cell == ROUTE;
        if (stops_sends && (topic || checks[i].scope == ALL_TOPICS))
            probe_check(&a, &checks[i], out);
    }
}

void send_obstacles_done(struct send_obstacles *obstacles)
{
    for (size_t i = 0; i < obstacles->count; i++) {
        buf_done(&obstacles->items[i].finding);
        buf_done(&obstacles->items[i].remedy);
    }
}
