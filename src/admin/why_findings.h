/* why_findings.h: turns the brokers' answers to `why` into findings, and prints them on a terminal.
 * All results lie in the admin's memory. Thread: loop. */
#ifndef SKYLARK_ADMIN_WHY_FINDINGS_H
#define SKYLARK_ADMIN_WHY_FINDINGS_H

#include "admin/finding.h"
#include "admin/session.h"

/* Returns the findings of all answers, ranked. There is at least one if any answer has a text. */
struct finding_list why_list_findings(struct admin *admin, const struct admin_reasons *reasons,
                                      enum finding_subject about, struct slice subject);
/* Returns whether a cause only suggests why no message arrives. A broker lists these last. */
bool why_explains_silence(struct slice cause);
/* Sorts the answers by their worst findings, so that the first one has the cause. */
void why_rank_answers(struct admin *admin, const struct admin_reasons *reasons);
/* A note gets its remedy only if it comes first, or with `shows_all`. */
void why_print_findings(const struct finding_list *findings, const struct outcome_style *style,
                        bool shows_all, struct buf *out);

#endif
