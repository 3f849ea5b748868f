#include "mqtt/index/index_kit.h"

#include <stdio.h>
#include <string.h>

unsigned kit_draw(uint64_t *state, unsigned limit)
{
    *state = *state * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (unsigned)(*state >> 33) % limit;
}

static struct kit_name draw_name(uint64_t *state, bool with_wildcards)
{
    /* '!' and '\1' sort before '/' as bytes, and '%' right after '$'. */
    static const char *const words[] = {
        "a", "a", "b", "", "a!", "a\1", "ab", "$s", "$", "%", "longer than eight"};
    struct kit_name name = {""};
    unsigned levels = 1 + kit_draw(state, 3);
    for (unsigned i = 0; i < levels; i++) {
        const char *word = words[kit_draw(state, sizeof words / sizeof *words)];
        if (with_wildcards && kit_draw(state, 3) == 0) word = "+";
        if (with_wildcards && i + 1 == levels && kit_draw(state, 4) == 0) word = "#";
        if (levels == 1 && !*word) word = "a";
        size_t used = strlen(name.text);
        snprintf(name.text + used, sizeof name.text - used, "%s%s", i ? "/" : "", word);
    }
    return name;
}

struct kit_name kit_draw_topic(uint64_t *state)
{
    return draw_name(state, false);
}

struct kit_name kit_draw_filter(uint64_t *state)
{
    return draw_name(state, true);
}

bool kit_matches(const char *filter, const char *topic)
{
    if (*topic == '$' && (*filter == '+' || *filter == '#')) return false;
    for (; *filter; filter++) {
        if (*filter == '#' || (!*topic && strcmp(filter, "/#") == 0)) return true;
        if (*filter == '+')
            topic += strcspn(topic, "/");
        else if (*filter == *topic)
            topic++;
        else
            return false;
    }
    return !*topic;
}
