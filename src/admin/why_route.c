#include "admin/why_route.h"

#include "admin/refusals/survey.h"
#include "admin/why_findings.h"
#include "base/shell_word.h"
#include "base/text.h"

void why_check_route(struct admin *admin, const struct master *master, bool is_routed,
                     struct why *why)
{
    struct pair *verdict = why_find_fact(why, "sendVerdict");
    bool is_unregistered = !is_routed && why_find_fact(why, "perm");
    if ((!is_unregistered && !master->is_read_only) || !why_accepts_sends(why)) return;
    why_prepend_cause(admin, why, (struct why_cause){SLICE("route"), true, .count = 1});
    struct why_cause *cause = why->causes.items;
    if (is_unregistered) {
        cause->finding = SLICE("this broker has the topic, but the name servers have no route for "
                               "it, so producers cannot find it");
        cause->remedy = SLICE("If that lasts for 30 s, see 'skylark admin route diff'");
    } else {
        cause->finding =
            SLICE("the route offers no writable queue of this broker, so producers do not send to "
                  "it; without another broker they report \"No route info\"");
        cause->remedy =
            refusal_printf(admin, READ_ONLY_ROUTE_ADVICE, SHELL_WORD(master->broker.name));
    }
    why->sentence =
        refusal_printf(admin, "%.*s. %.*s", SLICE_ARG(cause->finding), SLICE_ARG(cause->remedy));
    if (verdict) verdict->value = SLICE("obstacle");
}

static void withdraw_creation(struct admin *admin, struct why *why)
{
    const char *remedy = "It may be on a broker group that is down, so start that group first";
    struct slice finding = SLICE("the topic does not exist on this broker");
    for (size_t i = 0; i < why->causes.count; i++) {
        struct why_cause *cause = &why->causes.items[i];
        if (!text_contains(cause->remedy, "admin topic create")) continue;
        cause->remedy = slice_text(remedy);
        finding = cause->finding;
    }
    if (text_contains(why->sentence, "admin topic create"))
        why->sentence = refusal_printf(admin, "%.*s. %s", SLICE_ARG(finding), remedy);
}

void why_fail_for_down_groups(struct admin *admin, struct admin_reasons *reasons)
{
    reasons->failures = missing_add_to_failures(admin, MISSING_GROUP, reasons->failures);
    for (size_t i = 0; i < reasons->failures.list.count; i++)
        reasons->failures.list.items[i].is_warning = false;
}

bool why_suspect_down_groups(struct admin *admin, struct admin_reasons *reasons)
{
    if (!missing_list(admin, MISSING_GROUP).list.count) return false;
    for (size_t i = 0; i < reasons->list.count; i++) {
        if (why_find_fact(&reasons->list.items[i].why, "perm")) return false;
    }
    for (size_t i = 0; i < reasons->list.count; i++)
        withdraw_creation(admin, &reasons->list.items[i].why);
    why_fail_for_down_groups(admin, reasons);
    return true;
}

void why_compare_brokers(struct admin *admin, struct admin_reasons *reasons)
{
    const struct admin_reason *busiest = reasons->list.items;
    for (size_t i = 1; i < reasons->list.count; i++) {
        if (why_read_silence(&reasons->list.items[i].why) < why_read_silence(&busiest->why))
            busiest = &reasons->list.items[i];
    }
    for (size_t i = 0; i < reasons->list.count; i++) {
        struct why *why = &reasons->list.items[i].why;
        const struct pair *verdict = why_find_fact(why, "sendVerdict");
        const struct pair *silence = why_find_fact(why, "noSendsFor");
        if (!silence || !verdict || !slice_eq(verdict->value, SLICE("clear"))) continue;
        if (why_read_silence(why) <= why_read_silence(&busiest->why)) continue;
        while (why->causes.count &&
               why_explains_silence(why->causes.items[why->causes.count - 1].name))
            why->causes.count--;
        why->sentence = refusal_printf(
            admin,
            "a valid message would be accepted. None has arrived here for %.*s, but the topic has "
            "got messages on %.*s since. That is normal with few messages or FIFO keys. With many, "
            "check the producers' queue selector, and that they reach this broker's address",
            SLICE_ARG(silence->value), SLICE_ARG(busiest->broker.name));
    }
}
