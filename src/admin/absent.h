/* absent.h: the broker groups that are down and may hold a part of a topic.
 *
 * A group that is wholly down is in no route, and the name servers do not remember its topics. So
 * each such group of the topic's clusters counts. Thread: loop.
 */
#ifndef SKYLARK_ADMIN_ABSENT_H
#define SKYLARK_ADMIN_ABSENT_H

#include "admin/job.h"

/* As job_topic_masters(), and leaves those groups in job->absent, for job_report_absent(). The
 * option --broker-name limits them to that group. */
void absent_find_with_masters(struct job *job, struct slice topic, job_phase *next);

#endif
