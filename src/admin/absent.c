#include "admin/absent.h"

static void take_left_out(struct job *job)
{
    job->absent = job->left_out;
    for (size_t i = 0; i < job->absent.list.count; i++)
        job->absent.list.items[i].is_warning = false;
    job->surveyed(job);
}

void absent_find_with_masters(struct job *job, struct slice topic, job_phase *next)
{
    job->surveyed = next;
    job_topic_masters(job, topic, take_left_out);
}
