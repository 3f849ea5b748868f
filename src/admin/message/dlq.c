/* Dead letters: dlq list, dlq show, dlq resend. They lie in topic %DLQ%GROUP. */
#include "admin/message/letters.h"
#include "admin/topic/topic.h"

static bool is_not_of_all(const struct params *p) { return param_has(p, "id") || !param_has(p, "all"); }

#define FROM_OFFSET {"offset", NULL, PARAM_VALUE, "N", "Start at this offset of the dead-letter queue."}

static const struct param show_params[] = {
    {"group", NULL, PARAM_WORD, "GROUP", NULL},
    {"id", NULL, PARAM_WORDS, "ID", NULL},
    FROM_OFFSET,
    {"limit", NULL, PARAM_VALUE, "N", "Maximum number of messages (default and at most 10000)."},
    {"no-body", NULL, PARAM_SWITCH, NULL, "Leave out the bodies."},
    {.name = NULL},
};
static const struct param resend_params[] = {
    {"group", NULL, PARAM_WORD, "GROUP", NULL},
    {"id", NULL, PARAM_WORDS, "ID", NULL},
    {"all", NULL, PARAM_SWITCH, NULL, "Resend all dead letters of the group."},
    FROM_OFFSET,
    {"rate", NULL, PARAM_VALUE, "N", "Send at most this many per second, from 1 to 100000."},
    {.name = NULL},
};

const struct command dlq_commands[] = {
    {.name = "dlq list", .start = topic_list_dead_letters, .timeout_ms = 10000,
     .summary = "List consumer groups that have dead letters."},
    {.name = "dlq show", .params = show_params, .start = letters_show, .timeout_ms = 30000,
     .summary = "Show the messages in a group's dead-letter queue.",
     .help = "List the messages in a consumer group's dead-letter queue, each with its\n"
             "original topic and message id. ID is the id of the dead letter or of the\n"
             "original message. After --limit messages or 32 MiB the command stops and prints\n"
             "the offset to continue from.\n\n"
             "Example:\n"
             "  skylark admin dlq show billing\n"},
    {.name = "dlq resend", .params = resend_params, .start = letters_resend, .timeout_ms = 600000, .is_harmless = is_not_of_all,
     .asks = "resends all dead letters of this group to their topics, where every group receives "
             "them:",
     .summary = "Resend dead letters to their original topics.",
     .help = "Resend a consumer group's dead letters to their original topics as new\n"
             "messages, which every group subscribed to the topic receives. They also stay\n"
             "in the dead-letter queue. If a broker stops responding, a topic may not be\n"
             "written, or after 100 rejected sends, the command stops and prints the offset\n"
             "to continue from. It takes up to 1,000 ids. With --rate, --timeout applies to\n"
             "each batch, not to the whole.\n\n"
             "Example:\n"
             "  skylark admin dlq resend billing --all\n"},
    {.name = NULL},
};
