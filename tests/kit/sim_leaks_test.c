/* The leak check passes over the jobs and mail of a killed process, and over nothing else. */
#include "kit/sim_loop.h"
#include "kit/test.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

enum { BLOCKS = 20 }; /* A stale pointer on the stack may hide one or two. */

enum ending { KILLED_AT_ONCE, KILLED_LATER, NOT_KILLED };

/* NULL without the address sanitizer. */
// NOLINTNEXTLINE(bugprone-reserved-identifier)
__attribute__((weak)) void __lsan_do_leak_check(void);

static void forget_work(struct work *work)
{
    (void)work;
}

static void forget_mail(struct mail *mail)
{
    (void)mail;
}

static void start_jobs(void *tasks)
{
    for (int i = 0; i < BLOCKS; i++) {
        struct work *work = must_zero(sizeof *work);
        work->run = work->done = forget_work;
        tasks_work(tasks, work);
    }
}

static void post_mail(void *tasks)
{
    for (int i = 0; i < BLOCKS; i++) {
        struct mail *mail = must_zero(sizeof *mail);
        mail->deliver = forget_mail;
        tasks_post(tasks, mail);
    }
}

static void run_world(void (*allocate)(void *tasks), enum ending ending)
{
    struct sim_options options = sim_options_default(1);
    struct sim *sim = sim_new(&options);
    struct sim_process *process = sim_process_new(sim, "10.0.0.1");
    struct loop *loop = sim_loop_new(process);
    sim_call(loop, allocate, &loop->tasks);
    if (ending == KILLED_AT_ONCE) sim_process_kill(process);
    sim_run_for(sim, 100);
    if (ending == KILLED_LATER) sim_process_kill(process);
    sim_free(sim);
}

static bool fails_at_exit(void (*allocate)(void *tasks), enum ending ending)
{
    int status = 0;
    fflush(NULL);
    pid_t child = fork();
    if (!child) {
        int null_fd = open("/dev/null", O_WRONLY);
        if (null_fd >= 0) dup2(null_fd, STDERR_FILENO);
        run_world(allocate, ending);
        exit(0);
    }
    EXPECT(child > 0 && waitpid(child, &status, 0) == child);
    return status != 0;
}

TEST(leaks, the_unfinished_jobs_and_mail_of_a_killed_process_are_no_leak)
{
    EXPECT(!fails_at_exit(start_jobs, KILLED_AT_ONCE));
    EXPECT(!fails_at_exit(post_mail, KILLED_AT_ONCE));
}

TEST(leaks, memory_that_a_process_loses_fails_a_sanitized_program_even_after_a_kill)
{
    bool is_sanitized = __lsan_do_leak_check != NULL;
    EXPECT_EQ(fails_at_exit(start_jobs, NOT_KILLED), is_sanitized);
    EXPECT_EQ(fails_at_exit(start_jobs, KILLED_LATER), is_sanitized);
    EXPECT_EQ(fails_at_exit(post_mail, KILLED_LATER), is_sanitized);
}
