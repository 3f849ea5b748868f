/* survey.h: asks the name servers for the brokers, and then one broker of each name.
 *
 * The console uses it to learn whether a login is needed, and whether one is valid. Connections
 * are shared by all surveys, and each request is signed by itself. Thread: loop.
 */
#ifndef SKYLARK_CONSOLE_SURVEY_H
#define SKYLARK_CONSOLE_SURVEY_H

#include "admin/admin.h"
#include "codec/remoting/frame.h"
#include "console/console.h"

enum { SURVEY_TIMEOUT_MS = 2000, SURVEY_FIELDS_MAX = 3 };

struct surveyor;
struct survey;

/* The master, or another replica while there is none. Valid until the survey ends. */
struct survey_broker {
    struct survey *survey;
    struct slice name, address;
};

/* `reply` is NULL if the broker did not answer. It may ask the same broker again. */
typedef void survey_answered(void *ctx, const struct survey_broker *broker,
                             const struct frame *reply);

struct survey_request {
    int32_t code;
    struct frame_field fields[SURVEY_FIELDS_MAX]; /* Their bytes stay until the survey ends. */
    size_t field_count;
    survey_answered *answered;
};

/* Runs once, after all answers. `failure` is NULL if a broker is registered; otherwise it says
 * why none was asked. */
typedef void survey_ended(void *ctx, const char *failure);

/* The cluster's texts outlive the surveyor. */
struct surveyor *surveyor_new(struct loop *loop, const struct console_cluster *cluster);
/* Surveys that are running end first, as if no server answered. */
void surveyor_free(struct surveyor *surveyor);

/* Sends the request to every broker. An empty access key leaves it unsigned. `ended` may run
 * before this returns. */
void surveyor_start(struct surveyor *surveyor, const struct admin_credentials *credentials,
                    const struct survey_request *request, survey_ended *ended, void *ctx);
/* Sends a further request, from within `answered`. */
void survey_ask(const struct survey_broker *broker, const struct survey_request *request);

#endif
