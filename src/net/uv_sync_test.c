#include "kit/test.h"
#include "net/loop.h"
#include "os/file.h"
#include "os/threads.h"

#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

struct fixture {
    struct sync_request request;
    struct loop *loop;
    char *folder;
    int results;
    err_t e;
};

static void note_result(struct sync_request *request, err_t e)
{
    struct fixture *f = LIST_OWNER(request, struct fixture, request);
    f->results++;
    f->e = e;
    real_loop_stop(f->loop);
}

static void open_fixture(struct fixture *f)
{
    char path[512];
    *f = (struct fixture){.request = {.done = note_result}, .folder = test_folder()};
    snprintf(path, sizeof path, "%s/log", f->folder);
    EXPECT_OK(real_loop_new(&f->loop));
    EXPECT_OK(fs_open(fs_real(), path, FILE_CREATE, &f->request.file));
    EXPECT_OK(file_write_at(f->request.file, 0, "x", 1));
}

static void close_fixture(struct fixture *f)
{
    real_loop_free(f->loop);
    file_close(f->request.file);
    test_folder_remove(f->folder);
}

static void stop_loop(void *loop)
{
    real_loop_stop(loop);
}

/* Asks after a sleep, and repeatedly, because a loaded machine can make the loop look busy. */
static bool start_sync(struct fixture *f)
{
    struct timer timer;
    timer_init(&timer, stop_loop, f->loop);
    for (int attempt = 0; attempt < 50; attempt++) {
        if (tasks_sync_file(&f->loop->tasks, &f->request)) return true;
        timer_start(&f->loop->tasks, &timer, 2);
        real_loop_run(f->loop);
    }
    return false;
}

static bool has_kernel_support(void)
{
    unsigned long context = 0;
    return !syscall(SYS_io_setup, 1L, &context) && !syscall(SYS_io_destroy, context);
}

TEST(uv_sync, each_sync_reports_once_and_the_last_one_when_the_loop_is_freed)
{
    struct fixture f;
    open_fixture(&f);
    int count = has_kernel_support() ? 3 : 0;
    for (int i = 0; i < count; i++) {
        EXPECT(start_sync(&f));
        EXPECT(!tasks_sync_file(&f.loop->tasks, &f.request));
        EXPECT_EQ(f.results, i);
        if (i + 1 < count) real_loop_run(f.loop);
        EXPECT_OK(f.e);
    }
    close_fixture(&f);
    EXPECT_EQ(f.results, count);
}

TEST(uv_sync, a_busy_loop_leaves_the_sync_to_a_worker)
{
    struct fixture f;
    open_fixture(&f);
    if (start_sync(&f)) real_loop_run(f.loop);
    usleep(2000);
    EXPECT(!tasks_sync_file(&f.loop->tasks, &f.request));
    close_fixture(&f);
}

struct refusal {
    unsigned call;
    int number;
    int accepted_max;
    int accepted, synced;
};

/* The filter applies only to this thread. */
static void sync_under_filter(void *ctx)
{
    struct refusal *refusal = ctx;
    struct sock_filter rules[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, refusal->call, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | (unsigned)refusal->number),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    struct sock_fprog program = {sizeof rules / sizeof *rules, rules};
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)) return;
    if (prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program)) return;
    struct fixture f;
    open_fixture(&f);
    for (int i = 0; i < 2 && start_sync(&f); i++) {
        refusal->accepted++;
        real_loop_run(f.loop);
        refusal->synced += !f.e;
    }
    close_fixture(&f);
}

TEST(uv_sync, a_refused_system_call_leaves_the_sync_to_a_worker)
{
    struct refusal refusals[] = {
        {SYS_io_setup, ENOSYS, 0},  {SYS_io_setup, EAGAIN, 0},  {SYS_io_getevents, EPERM, 0},
        {SYS_io_submit, EINVAL, 1}, {SYS_io_submit, EAGAIN, 2},
    };
    for (size_t i = 0; i < sizeof refusals / sizeof *refusals; i++) {
        struct thread *thread = NULL;
        EXPECT_OK(thread_start("test", sync_under_filter, &refusals[i], &thread));
        thread_join(thread);
        EXPECT(refusals[i].accepted <= refusals[i].accepted_max);
        EXPECT_EQ(refusals[i].synced, refusals[i].accepted);
    }
}
