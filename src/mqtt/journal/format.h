/* format.h: the constants of the journal's stored format (docs/internals/protocol/mqtt-journal.md).
 */
#ifndef SKYLARK_MQTT_JOURNAL_FORMAT_H
#define SKYLARK_MQTT_JOURNAL_FORMAT_H

enum {
    JOURNAL_VERSION = 1,
    JOURNAL_HEADER_BYTES = 2, /* The version and the flags. */
    JOURNAL_BATCH_FIRST = 1,
    JOURNAL_BATCH_LAST = 2,
};

/* Each entry starts with its type, and the id of a session or group, or 0. */
enum entry_type {
    ENTRY_CHECKPOINT_BEGIN = 1,
    ENTRY_CHECKPOINT_END = 2,
    ENTRY_SESSION = 3,
    ENTRY_SESSION_END = 4,
    ENTRY_CONNECTED = 5,
    ENTRY_DISCONNECTED = 6,
    ENTRY_WILL = 7,
    ENTRY_WILL_END = 8,
    ENTRY_SUBSCRIBE = 9,
    ENTRY_UNSUBSCRIBE = 10,
    ENTRY_SCAN = 11,
    ENTRY_SCAN_POSITION = 12,
    ENTRY_SCAN_END = 13,
    ENTRY_GROUP = 14,
    ENTRY_GROUP_END = 15,
    ENTRY_ENQUEUE = 16,
    ENTRY_DEQUEUE = 17,
    ENTRY_FULL = 18,
    ENTRY_FLIGHT = 19,
    ENTRY_FLIGHT_RELEASED = 20,
    ENTRY_FLIGHT_END = 21,
    ENTRY_RECEIVED = 22,
    ENTRY_RECEIVED_END = 23,
    ENTRY_RETAINED = 24,
    ENTRY_RETAINED_END = 25,
    ENTRY_TYPE_END
};

/* Every release skips an UNSUBSCRIBE with the id 0, so its bytes can carry an extension: one of
 * these types, and its fields. An unknown one is skipped. */
enum extension_type {
    EXTENSION_RETAINED_OWNER = 1,
    EXTENSION_OVERTAKEN = 2,
    EXTENSION_PAGE = 3,
    EXTENSION_PAGED = 4,
};

/* The flags of a delivery, message or subscription. */
enum {
    FLAG_QOS = 3,
    FLAG_RETAIN = 4, /* Of a subscription: Retain As Published. */
    FLAG_NO_LOCAL = 8,
};

/* No stored number is larger, so sums of a few cannot overflow. */
#define JOURNAL_NUMBER_MAX ((1ULL << 60) - 1)

#endif
