/* event_log.h: counts the log lines of a flow's servers. Thread: the test's. */
#ifndef SKYLARK_TESTS_FLOW_EVENT_LOG_H
#define SKYLARK_TESTS_FLOW_EVENT_LOG_H

void event_log_start(void);
/* Returns how often the text has been logged since the start. */
int event_log_count(const char *text);
void event_log_stop(void);

#endif
