#include "kit/broker_watch.h"

#include "broker/broker.h"
#include "broker/feature_table.h"
#include "kit/sim_fs.h"

#include <stdlib.h>

/* A broker with more rows is checked less often. Counting rows, not time, keeps runs repeatable. */
enum { ROWS_PER_TURN = 16 };

struct watched_broker {
    struct list_node node;
    struct turn_hook hook;
    struct broker *broker;
    size_t turns_to_skip;
};

static struct list watched = {{&watched.head, &watched.head}};
bool broker_watch_warms_disks;

typeof(broker_new) __real_broker_new, __wrap_broker_new;
typeof(broker_free) __real_broker_free, __wrap_broker_free;
typeof(store_open) __real_store_open, __wrap_store_open;

static void check_broker(void *ctx)
{
    struct watched_broker *watch = ctx;
    struct broker *b = watch->broker;
    if (watch->turns_to_skip) {
        watch->turns_to_skip--;
    } else if (!b->stopping) {
        broker_check_invariants(b);
        watch->turns_to_skip = b->features->checked_rows / ROWS_PER_TURN;
    }
}

/* The list keeps its brokers reachable, so the leak check would not report one. */
__attribute__((destructor)) static void forget_brokers(void)
{
    list_init(&watched);
}

err_t __wrap_store_open(const struct store_options *options, struct fs *fs, struct tasks *tasks,
                        struct store **out)
{
    if (broker_watch_warms_disks) sim_fs_warm((struct sim_fs *)fs);
    return __real_store_open(options, fs, tasks, out);
}

err_t __wrap_broker_new(const struct broker_options *options, struct broker **out)
{
    if (broker_watch_warms_disks && options->store) sim_fs_warm((struct sim_fs *)options->fs);
    err_t e = __real_broker_new(options, out);
    if (e) return e;
    struct watched_broker *watch = must_alloc(sizeof *watch);
    *watch = (struct watched_broker){.hook = {.run = check_broker, .ctx = watch}, .broker = *out};
    list_add(&watched, &watch->node);
    tasks_on_turn_end((*out)->tasks, &watch->hook);
    return NULL;
}

err_t __wrap_broker_free(struct broker *b)
{
    LIST_EACH(&watched, node) {
        struct watched_broker *watch = LIST_OWNER(node, struct watched_broker, node);
        if (watch->broker != b) continue;
        tasks_off_turn_end(b->tasks, &watch->hook);
        list_remove(node);
        free(watch);
    }
    return __real_broker_free(b);
}
