#include "sim/model/announcements.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

enum { PHRASE_BYTES = 96 };

/* Adds the numbers that follow the phrase in the lines about one broker group. */
static long add_numbers_after(const char *output, const char *phrase, const char *broker)
{
    long sum = 0;
    for (const char *at = output; (at = strstr(at, phrase)); at++) {
        if (memmem(at, strcspn(at, "\n"), broker, strlen(broker)))
            sum += strtol(at + strlen(phrase), NULL, 10);
    }
    return sum;
}

static long count_at(const char *output, const char *group, const char *broker)
{
    long messages = 0;
    for (const char *const *verb = NAMES("has not consumed", "skips"); *verb; verb++) {
        char phrase[PHRASE_BYTES];
        snprintf(phrase, sizeof phrase, "warning: group %s %s ", group, *verb);
        messages += add_numbers_after(output, phrase, broker);
    }
    /* A broker that a group has not reached since the topic was created counts only the total. */
    return messages ? messages : add_numbers_after(output, "topic delete: warning: ", broker);
}

int announcements_count(const char *output, const char *group)
{
    if (strstr(output, "an unknown number of")) return SENDS_MAX;
    long messages = 0;
    for (const char *const *broker = NAMES("broker-a", "broker-b", "broker-c"); *broker; broker++)
        messages += count_at(output, group, *broker);
    return messages < SENDS_MAX ? (int)messages : SENDS_MAX;
}

void announcements_add(struct announcements *all, int topic, int reader, int messages)
{
    struct history *h = &all->model->history;
    if (!messages) return;
    assert(all->count < ANNOUNCEMENTS_MAX);
    log_info("sim.announced group=%s messages=%d", h->readers[reader].name, messages);
    all->each[all->count++] = (struct announcement){topic, reader, h->count, messages};
    history_announce_loss(h, 1U << topic, 1U << reader);
}

/* Each announcement takes the oldest missing messages. Returns one that is left over, or NULL. */
static const struct send *find_unexcused(const struct announcements *all,
                                         const struct announcement *of)
{
    const struct history *h = &all->model->history;
    const struct announcement *a = all->each, *end = a + all->count;
    int used = 0;
    for (int i = 0; i < of->sends; i++) {
        const struct send *s = &h->sends[i];
        if (s->topic != of->topic || !s->is_acknowledged || s->is_consumed[of->reader]) continue;
        for (; a < end; a++, used = 0) {
            bool applies = a->topic == of->topic && a->reader == of->reader && i < a->sends;
            if (applies && used < a->messages) break;
        }
        if (a == end) return s;
        used++;
    }
    return NULL;
}

static const struct announcement *find_too_small(const struct announcements *all)
{
    for (const struct announcement *a = all->each; a < all->each + all->count; a++)
        if (find_unexcused(all, a)) return a;
    return NULL;
}

static bool covers_all_losses(void *all)
{
    return !find_too_small(all);
}

void announcements_check(struct announcements *all)
{
    const struct history *h = &all->model->history;
    model_wait(all->model, covers_all_losses, all);
    const struct announcement *a = find_too_small(all);
    if (a)
        ledger_fail(h->ledger, "lost: %s lacks more than the %d announced messages of %s: also %s",
                    h->readers[a->reader].name, a->messages, h->topics[a->topic].name,
                    find_unexcused(all, a)->id);
}
