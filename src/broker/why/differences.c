/* Reports consumers whose subscriptions differ in mode share, and the messages that a group has
 * skipped for such a difference in any mode. */
#include "broker/why/differences.h"

#include "base/printable.h"
#include "broker/classes/share.h"
#include "broker/classes/skips.h"

/* A loss is reported for this long, unless the group's offsets are reset before. */
enum { LOSS_SHOWN_MS = 24 * 60 * 60 * 1000 };

static const char *name_variant(struct diagnosis *diagnosis, const struct class_variant *variant)
{
    if (!variant->filters.count) return "nothing";
    const struct class_filter *first = &variant->filters.items[0];
    const char *more = "";
    if (variant->filters.count > 1) {
        more = answer_format(diagnosis->answer, " and %zu more topic%s", variant->filters.count - 1,
                             variant->filters.count > 2 ? "s" : "");
    }
    return answer_format(diagnosis->answer, "\"%.*s\" of topic %.*s%s (%lld connected)",
                         SLICE_ARG(answer_excerpt(first->expression)), SLICE_ARG(first->topic),
                         more, (long long)variant->consumers);
}

static const char *describe_absence(struct diagnosis *diagnosis, const struct class_report *class)
{
    for (size_t i = 0; i < class->variants.count; i++) {
        if (class->variants.items[i].consumers) continue;
        return answer_format(diagnosis->answer,
                             ". A subscription ends after %lld s without a consumer, and the "
                             "group then passes the messages that wait for it",
                             (long long)(share_absence_ms(diagnosis->broker) / 1000));
    }
    return "";
}

void differences_check_variants(struct diagnosis *diagnosis, const struct class_report *class)
{
    size_t count = class->variants.count;
    if (count < 2) return;
    const char *older = name_variant(diagnosis, &class->variants.items[count - 2]);
    const char *newer = name_variant(diagnosis, &class->variants.items[count - 1]);
    bool serves_all = share_serves_all(diagnosis->broker, class->stored_as);
    enum cause cause = serves_all ? CAUSE_SUBSCRIPTIONS_SHARED : CAUSE_SUBSCRIPTIONS_UNSERVED;
    if (!findings_add(diagnosis, cause, (int64_t)count)) return;
    findings_describe(diagnosis, "group %.*s has %zu subscriptions, %s %s and %s. %s%s",
                      SLICE_ARG(diagnosis->group), count, count > 2 ? "among them" : "namely",
                      older, newer,
                      serves_all ? "Each message goes to one consumer that subscribes to it"
                                 : "Orderly, pull and lite pull consumers keep their queues, so "
                                   "the messages there that only others want are skipped or wait",
                      describe_absence(diagnosis, class));
}

void differences_report_replaced(struct diagnosis *diagnosis, const struct class_report *class)
{
    if (!class->variants.count || !findings_add(diagnosis, CAUSE_CLASS_REPLACED, 1)) return;
    findings_describe(diagnosis,
                      "no consumer has subscribed to %s for %lld s. Its messages are kept for %lld "
                      "min more, and do not count as the group's lag",
                      name_variant(diagnosis, &class->variants.items[0]),
                      (long long)(class->empty_ms / 1000),
                      (long long)(class->expires_in_ms / 60000));
}

static void check_ended(struct diagnosis *diagnosis)
{
    const struct broker *b = diagnosis->broker;
    struct ended_subscription ended;
    char left[TIME_TEXT_MAX], until[TIME_TEXT_MAX];
    if (diagnosis->only || !share_find_ended(b, diagnosis->group, &ended)) return;
    if (tasks_wall_ms(b->tasks) - ended.ended_ms > LOSS_SHOWN_MS) return;
    findings_set_topic(diagnosis, arena_copy(&diagnosis->answer->arena, ended.topic));
    if (!findings_add(diagnosis, CAUSE_SUBSCRIPTION_ENDED, 1)) return;
    time_text(ended.ended_ms + b->cfg->broker.class_reserved_ms, until);
    findings_describe(diagnosis,
                      "the subscription \"%.*s\" of topic %.*s lost its last consumer at %s. The "
                      "group passes the messages that only it matches. %s%s",
                      SLICE_ARG(answer_excerpt(ended.expression)), SLICE_ARG(ended.topic),
                      time_text(ended.left_ms, left),
                      ended.is_kept ? "A consumer gets them if it returns before "
                                    : "Its kind of consumer gets them only after an offset reset",
                      ended.is_kept ? until : "");
}

void differences_check_losses(struct diagnosis *diagnosis)
{
    check_ended(diagnosis);
    const struct skip_total *total = skips_total(diagnosis->broker, diagnosis->group);
    char first[TIME_TEXT_MAX], last[TIME_TEXT_MAX];
    if (!total || diagnosis->only) return;
    if (tasks_wall_ms(diagnosis->broker->tasks) - total->last_ms > LOSS_SHOWN_MS) return;
    findings_set_topic(diagnosis, arena_copy(&diagnosis->answer->arena, slice_text(total->topic)));
    if (!findings_add(diagnosis, CAUSE_SUBSCRIBED_MESSAGES_SKIPPED, total->messages)) return;
    findings_describe(diagnosis,
                      "group %.*s has skipped %s%lld message%s while its consumers subscribed "
                      "differently, from %s to %s",
                      SLICE_ARG(diagnosis->group), total->is_exact ? "" : "up to ",
                      (long long)total->messages, total->messages == 1 ? "" : "s",
                      time_text(total->first_ms, first), time_text(total->last_ms, last));
}
