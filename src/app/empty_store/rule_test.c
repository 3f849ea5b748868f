#include "app/empty_store/rule.h"

#include "kit/test.h"

#define ETCD .etcd = ANSWERED
#define BACKUP ETCD, .bucket = ANSWERED, .has_backup = true
#define AUTOMATIC .restores_if_empty = true
#define PROBED .has_probed_writer = true
#define SILENT BACKUP, AUTOMATIC, PROBED, .is_silent = true
#define CONTROLLED BACKUP, .has_controller = true

TEST(empty_store_rule, each_case_has_its_finding)
{
    static const struct {
        struct empty_store_facts facts;
        enum empty_store_finding finding;
    } rows[] = {
        {{CONTENT_USED}, EMPTY_MAY_START},
        {{CONTENT_NONE, .is_wanted_empty = true}, EMPTY_MAY_START},
        {{CONTENT_PARTIAL, .is_wanted_empty = true}, EMPTY_RESTORE_UNFINISHED},
        {{CONTENT_PARTIAL, AUTOMATIC, .is_manual_restore = true}, EMPTY_RESTORE_UNFINISHED},
        {{CONTENT_NONE}, EMPTY_ASK_ETCD},

        {{CONTENT_RESTORED, ETCD, .is_in_etcd = true}, EMPTY_MAY_START},
        {{CONTENT_NONE, ETCD, .is_group_running = true}, EMPTY_MAY_START},
        {{CONTENT_NONE, ETCD, .is_group_marked = true}, EMPTY_MAY_START},
        {{CONTENT_PARTIAL, AUTOMATIC, ETCD, .is_group_running = true}, EMPTY_RESUME_RESTORE},
        {{CONTENT_NONE, ETCD, .is_in_etcd = true}, EMPTY_ASK_BUCKET},

        {{CONTENT_NONE, ETCD, .bucket = FAILED}, EMPTY_BUCKET_FAILED},
        {{CONTENT_NONE, .etcd = FAILED, .bucket = ANSWERED}, EMPTY_MAY_START},
        {{CONTENT_NONE, .etcd = FAILED, .bucket = ANSWERED, .has_backup = true}, EMPTY_ETCD_FAILED},
        {{CONTENT_RESTORED, BACKUP, .is_at_restored_point = true}, EMPTY_MAY_START},
        {{CONTENT_RESTORED, BACKUP}, EMPTY_RESTORE_OUTDATED},
        {{CONTENT_RESTORED, BACKUP, .is_at_restored_point = true, .has_hidden_writer = true},
         EMPTY_RESTORE_OUTDATED},
        {{CONTENT_NONE, BACKUP}, EMPTY_BESIDE_BACKUP},

        {{CONTENT_NONE, CONTROLLED}, EMPTY_PROBE_WRITER},
        {{CONTENT_NONE, CONTROLLED, PROBED}, EMPTY_BESIDE_BACKUP},
        {{CONTENT_NONE, CONTROLLED, PROBED, .is_writer_listening = true}, EMPTY_MAY_START},
        {{CONTENT_NONE, CONTROLLED, PROBED, .has_seen_write = true}, EMPTY_MAY_START},

        {{CONTENT_NONE, BACKUP, AUTOMATIC}, EMPTY_PROBE_WRITER},
        {{CONTENT_NONE, BACKUP, AUTOMATIC, PROBED}, EMPTY_WRITER_QUIET},
        {{CONTENT_NONE, SILENT}, EMPTY_WRITER_GONE},
        {{CONTENT_PARTIAL, SILENT}, EMPTY_WRITER_GONE},
        {{CONTENT_NONE, SILENT, .has_manual_shard = true}, EMPTY_RESTORE_UNFINISHED},
        {{CONTENT_NONE, SILENT, .is_writer_listening = true}, EMPTY_WRITER_LISTENS},
        {{CONTENT_NONE, SILENT, .has_hidden_writer = true}, EMPTY_WRITER_HIDDEN},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        if (empty_store_decide(&rows[i].facts) != rows[i].finding) fail_msg("row %zu", i);
    }
}

static struct empty_store_facts make_facts(unsigned choices)
{
    struct empty_store_facts f = {0};
    bool *flags[] = {&f.is_wanted_empty,   &f.restores_if_empty,    &f.is_manual_restore,
                     &f.has_manual_shard,  &f.has_controller,       &f.is_in_etcd,
                     &f.is_group_running,  &f.is_group_marked,      &f.has_backup,
                     &f.has_seen_write,    &f.is_at_restored_point, &f.has_hidden_writer,
                     &f.has_probed_writer, &f.is_writer_listening,  &f.is_silent};
    for (size_t i = 0; i < sizeof flags / sizeof *flags; i++, choices /= 2)
        *flags[i] = choices % 2;
    f.content = choices % 4;
    f.etcd = choices / 4 % 3;
    f.bucket = choices / 12;
    return f;
}

TEST(empty_store_rule, no_combination_overwrites_a_store_or_displaces_a_backup)
{
    for (unsigned choices = 0; choices < 36u << 15; choices++) {
        struct empty_store_facts f = make_facts(choices);
        enum empty_store_finding finding = empty_store_decide(&f);
        if (finding == EMPTY_WRITER_GONE || finding == EMPTY_RESUME_RESTORE)
            EXPECT(f.restores_if_empty && f.content <= CONTENT_PARTIAL);
        if (finding == EMPTY_WRITER_GONE) {
            EXPECT(f.etcd == ANSWERED && f.bucket == ANSWERED && f.has_probed_writer);
            EXPECT(f.is_silent && !f.is_writer_listening && !f.has_hidden_writer);
        }
        if (finding != EMPTY_MAY_START) continue;
        EXPECT(f.content != CONTENT_PARTIAL);
        bool may_have_backup = f.bucket != ANSWERED || f.has_backup;
        bool has_source = f.is_group_running || f.is_group_marked || f.has_controller;
        if (f.content == CONTENT_NONE && may_have_backup) EXPECT(f.is_wanted_empty || has_source);
    }
}
