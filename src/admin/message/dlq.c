/* Dead letters: dlq list, show, export, resend, edit and dismiss. They lie in topic %DLQ%GROUP. */
#include "admin/message/letters.h"
#include "admin/topic/topic.h"

static bool is_not_of_all(const struct params *p) { return param_has(p, "id") || !param_has(p, "all"); }

static bool spares_other_groups(const struct params *p)
{
    return is_not_of_all(p) || param_has(p, "only-group");
}

#define FROM_OFFSET {"offset", NULL, PARAM_VALUE, "N", "Start at this offset of the dead-letter queue."}
#define ONLY_PENDING {"pending", NULL, PARAM_SWITCH, NULL, "Leave out resent and dismissed letters."}

static const struct param show_params[] = {
    {"group", NULL, PARAM_WORD, "GROUP", NULL},
    {"id", NULL, PARAM_WORDS, "ID", NULL},
    FROM_OFFSET,
    {"limit", NULL, PARAM_VALUE, "N", "Maximum number of messages (default and at most 10000)."},
    {"no-body", NULL, PARAM_SWITCH, NULL, "Leave out the bodies."},
    ONLY_PENDING,
    {.name = NULL},
};
static const struct param export_params[] = {
    {"group", NULL, PARAM_WORD, "GROUP", NULL},
    {"format", NULL, PARAM_VALUE, "FORMAT", "jsonl (default) or csv."},
    {"output", NULL, PARAM_VALUE, "FILE", "Write to this file."},
    FROM_OFFSET,
    {"limit", NULL, PARAM_VALUE, "N", "Maximum number of messages (default: all; over HTTP, at most 50000)."},
    ONLY_PENDING,
    {.name = NULL},
};
static const struct param dismiss_params[] = {
    {"group", NULL, PARAM_WORD, "GROUP", NULL},
    {"id", NULL, PARAM_WORDS, "ID", NULL},
    {"all", NULL, PARAM_SWITCH, NULL, "Dismiss all pending dead letters of the group."},
    FROM_OFFSET,
    {.name = NULL},
};
static const struct param resend_params[] = {
    {"group", NULL, PARAM_WORD, "GROUP", NULL},
    {"id", NULL, PARAM_WORDS, "ID", NULL},
    {"all", NULL, PARAM_SWITCH, NULL, "Resend all pending dead letters of the group."},
    {"only-group", NULL, PARAM_SWITCH, NULL, "Deliver only to this group, not to the topic."},
    {"to-topic", NULL, PARAM_SWITCH, NULL, "Send to the original topic, for all of its groups (the default)."},
    {"again", NULL, PARAM_SWITCH, NULL, "Include letters that were resent or dismissed."},
    FROM_OFFSET,
    {"rate", NULL, PARAM_VALUE, "N", "Send at most this many per second, from 1 to 100000."},
    {.name = NULL},
};
static const struct param edit_params[] = {
    {"group", NULL, PARAM_WORD, "GROUP", NULL},
    {"id", NULL, PARAM_WORD, "ID", NULL},
    EDIT_PARAMS,
    {"again", NULL, PARAM_SWITCH, NULL, "Also take a letter that was resent or dismissed."},
    {"to-topic", NULL, PARAM_SWITCH, NULL, "Send to the original topic, for all of its groups."},
    {.name = NULL},
};

#define SHAPE_REST "rest:[brokerAddr! offset:int! letters:int!]?"
#define API_LETTER_IDS                                                                             \
    API_PARAM("ids", .option = "id", .max = 255, .max_items = PARAM_REPEATS_MAX,                   \
              .help = "The ids of the dead letters, or of their original messages.")

const struct command dlq_commands[] = {
    {.name = "dlq list", .start = topic_list_dead_letters, .timeout_ms = 10000,
     .summary = "List consumer groups that have dead letters.",
     .result = "deadLetters:[group! brokerName letters:int pending:int lastUpdateTimestamp:time]!",
     .routes = API_ROUTES({"GET", "/dead-letters", "listDeadLetterQueues", .list = "deadLetters"})},
    {.name = "dlq show", .params = show_params, .start = letters_show, .timeout_ms = 30000,
     .summary = "Show the messages in a group's dead-letter queue.",
     .help = "List the messages in a consumer group's dead-letter queue, each with its\n"
             "original topic and message id. ID is the id of the dead letter or of the\n"
             "original message. After --limit messages or 32 MiB the command stops and prints\n"
             "the offset to continue from.\n\n"
             "Example:\n"
             "  skylark admin dlq show billing\n",
     .result =
         "message? nextOffset:int " SHAPE_REST
         " deadLetters:[msgId offsetId originTopic originMessageId brokerName queueOffset:int! "
         "tags keys reconsumeTimes:int storeTimestamp:time bodySize:int body reason state]!",
     .routes =
         API_ROUTES({"GET", "/dead-letters/{group}", "listDeadLetters",
                     API_PARAMS(API_GROUP, {"offset", API_OFFSET_RULE},
                                {"limit", API_RANGE(1, 1000), .unless_given = "50",
                                 .help = "Maximum number of messages (default 50)."},
                                {"pending", API_BOOLEAN},
                                {"format", .choices = "json|csv",
                                 .help = "With csv, the answer is that of exportDeadLetters."},
                                API_BROKER),
                     .fixed_option = "no-body", .csv_route = "exportDeadLetters"})},
    {.name = "dlq resend", .params = resend_params, .start = letters_resend, .timeout_ms = 600000, .is_harmless = spares_other_groups,
     .asks = "resends all dead letters of this group to their topics, where every group receives "
             "them (--only-group spares the others):",
     .summary = "Resend dead letters to their group, or to their topics.",
     .help = "With --only-group, the group gets its dead letters again, in order and with\n"
             "new attempts. Without it, they go to their original topics as new messages,\n"
             "which every group and rule of the topic receives. They stay in the\n"
             "dead-letter queue, marked as resent. If a broker stops responding, a topic may\n"
             "not be written, or after 100 rejected sends, the command stops and prints the\n"
             "offset to continue from. It takes up to 1,000 ids. With --rate, --timeout\n"
             "applies to each batch, not to the whole.\n\n"
             "Example:\n"
             "  skylark admin dlq resend billing --all --only-group\n",
     .result = "message sent:int marked:int resent:[msgId topic queueOffset:int]? warning? " SHAPE_REST,
     .routes = API_ROUTES(
         {"POST", "/dead-letters/{group}/resend", "resendDeadLetters",
          API_PARAMS(API_GROUP, API_LETTER_IDS, {"onlyGroup", API_BOOLEAN}, {"toTopic", API_BOOLEAN}, {"again", API_BOOLEAN},
                     {"all", API_BOOLEAN}, {"offset", API_OFFSET_RULE},
                     {"rate", API_RANGE(1, 100000)}, API_BROKER),
          .one_of = "ids|all", .kind = API_BACKGROUND})},
    {.name = "dlq edit", .params = edit_params, .start = letters_edit, .timeout_ms = 50000,
     .summary = "Resend a changed copy of one dead letter.",
     .help = "Give a group one of its dead letters again, with another body, tag, keys or\n"
             "properties. This needs Pub on the original topic, and the group's filter must\n"
             "match the copy. The letter itself stays unchanged, and is marked as resent.\n\n"
             "Example:\n"
             "  skylark admin dlq edit billing 7F0000010A1B2C3D4E5F000000000001 \\\n"
             "    --body-file order.json\n",
     .result = "message sent:int marked:int resent:[msgId topic queueOffset:int]",
     .routes = API_ROUTES({"POST", "/dead-letters/{group}/{id}/edit", "editDeadLetter",
                           API_PARAMS(API_GROUP, API_MESSAGE_ID, API_EDIT, {"toTopic", API_BOOLEAN},
                                      {"again", API_BOOLEAN})})},
    {.name = "dlq dismiss", .params = dismiss_params, .start = letters_dismiss, .timeout_ms = 600000,
     .is_harmless = is_not_of_all,
     .asks = "dismisses all pending dead letters of this group:",
     .summary = "Mark dead letters as needing no further action.",
     .help = "Mark dead letters as dismissed, so that 'dlq resend --all' and 'doctor' leave\n"
             "them out. They stay in the queue until they expire, and 'dlq resend --again'\n"
             "still resends them.\n\n"
             "Example:\n"
             "  skylark admin dlq dismiss billing --all\n",
     .result = "message dismissed:int " SHAPE_REST,
     .routes = API_ROUTES({"POST", "/dead-letters/{group}/dismiss", "dismissDeadLetters",
                           API_PARAMS(API_GROUP, API_LETTER_IDS, {"all", API_BOOLEAN},
                                      {"offset", API_OFFSET_RULE}, API_BROKER),
                           .one_of = "ids|all"})},
    {.name = "dlq export", .params = export_params, .start = letters_export, .timeout_ms = 60000,
     .summary = "Write a group's dead letters as JSON Lines or CSV.",
     .help = "Write dead letters with their properties and whole bodies. A body that is not\n"
             "UTF-8 text is in bodyBase64. The command fails if a broker does not answer. A\n"
             "large export is written as it is read, and is incomplete after a failure. Over\n"
             "HTTP, an export has at most 50,000 letters or 32 MiB.\n\n"
             "Example:\n"
             "  skylark admin dlq export billing --format csv --output billing.csv\n",
     .result = "letters:int",
     .routes = API_ROUTES(
         {"GET", "/dead-letters/{group}/export", "exportDeadLetters",
          API_PARAMS(API_GROUP, {"format", .choices = "jsonl|csv"}, {"offset", API_OFFSET_RULE},
                     {"limit", API_RANGE(1, 50000)}, {"pending", API_BOOLEAN}, API_BROKER),
          .kind = API_DOWNLOAD})},
    {.name = NULL},
};
