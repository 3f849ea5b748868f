/* The strategies as a user configures them, against results recorded from the Java client. */
#include "client/strategy.h"

#include "kit/test.h"

#include <stdio.h>

enum { MOST = 64, NAME_BYTES = 64 };

struct recorded {
    struct slice strategy, current;
    BEAN_LIST(struct slice) clients, queues, result, config, rooms;
};

#define ROW(name, type)                                                                                                          \
    {                                                                                                                            \
#name, offsetof(struct recorded, name), &bean_##type, NULL, false                                                        \
    }
static const struct bean_field rows[] = {ROW(strategy, text), ROW(current, text), ROW(clients, texts), ROW(queues, texts),
                                         ROW(result, texts),  ROW(config, texts), ROW(rooms, texts)};
static const struct bean recorded_bean = BEAN(struct recorded, rows, NULL);

static char *text_of(struct slice s, struct arena *arena) { return memcpy(arena_take(arena, s.n + 1), s.p, s.n); }

/* "TopicTest@broker@id" */
static struct sky_queue queue_of(struct slice name, struct arena *arena)
{
    char *text = text_of(name, arena), *id = strrchr(text, '@');
    struct sky_queue q = {.broker = strchr(text, '@') + 1};
    *id = 0;
    EXPECT(slice_to_i32(slice_text(id + 1), &q.id));
    return q;
}

static const char *before_dash(void *room, const char *name, bool is_broker)
{
    EXPECT_EQ(is_broker, strstr(name, "broker") != NULL);
    snprintf(room, NAME_BYTES, "%.*s", (int)strcspn(name, "-"), name);
    return room;
}

static struct sky_strategy *configure(const struct recorded *v, struct arena *arena)
{
    static const char *const names[] = {"AVG", "AVG_BY_CIRCLE", "CONSISTENT_HASH", "CONFIG", "MACHINE_ROOM"};
    struct sky_strategy *s = sky_strategy_new();
    const char *name = text_of(v->strategy, arena), *inner = strchr(name, '-');
    size_t kind = 0;
    if (inner) sky_strategy_set_nearby(s, before_dash, arena_take(arena, NAME_BYTES));
    while (kind < 5 && strcmp(names[kind], inner ? inner + 1 : name) != 0) kind++;
    EXPECT(!sky_strategy_set_allocation(s, (enum sky_allocation)kind));
    for (size_t i = 0; i < v->rooms.count; i++) EXPECT(!sky_strategy_add_room(s, text_of(v->rooms.items[i], arena)));
    for (size_t i = 0; i < v->config.count; i++) {
        struct sky_queue q = queue_of(v->config.items[i], arena);
        EXPECT(!sky_strategy_add_queue(s, "TopicTest", &q));
    }
    return s;
}

/* False: it is about a client that is no member. */
static bool check(const struct recorded *v, struct arena *arena)
{
    const char *clients[MOST];
    struct sky_queue queues[MOST];
    bool mine[MOST];
    size_t self = MOST;
    EXPECT(v->clients.count <= MOST && v->queues.count <= MOST);
    for (size_t i = 0; i < v->clients.count; i++) {
        clients[i] = text_of(v->clients.items[i], arena);
        if (self == MOST && slice_eq(v->clients.items[i], v->current)) self = i;
    }
    if (self == MOST) return false;
    for (size_t i = 0; i < v->queues.count; i++) queues[i] = queue_of(v->queues.items[i], arena);
    struct sky_strategy *s = configure(v, arena), copy;
    strategy_copy(s, &copy);
    sky_strategy_free(s);
    sky_strategy_allocate(&copy, "TopicTest", clients, v->clients.count, self, queues, v->queues.count, mine);
    strategy_done(&copy);
    for (size_t i = 0; i < v->queues.count; i++) {
        bool expected = false;
        for (size_t k = 0; k < v->result.count; k++) expected |= slice_eq(v->result.items[k], v->queues.items[i]);
        EXPECT_EQ(mine[i], expected);
    }
    return true;
}

TEST(strategy, all_six_choose_what_the_java_client_chose)
{
    struct buf file = test_fixture("vectors/allocate.jsonl");
    struct arena arena = ARENA_EMPTY;
    int checked = 0;
    for (struct slice rest = buf_slice(&file), line; slice_split(&rest, '\n', &line) && line.n;) {
        struct recorded v;
        EXPECT_OK(bean_decode(&recorded_bean, line, &arena, "vector", &v));
        checked += check(&v, &arena);
    }
    EXPECT_EQ(checked, 263);
    arena_done(&arena);
    buf_done(&file);
}
