/* same_site.h: keeps the pages of other sites from using a visitor's browser against the console.
 *
 * A program that sends none of a browser's headers passes, if its Host is known. No I/O.
 * Thread: any.
 */
#ifndef SKYLARK_CONSOLE_SAME_SITE_H
#define SKYLARK_CONSOLE_SAME_SITE_H

#include "http/http.h"

/* Splits the value of a Host header. *out_port is empty without a port. False: it is malformed. */
bool same_site_split_host(struct slice authority, struct slice *out_name, struct slice *out_port);

/* Returns whether Host is an IP address, localhost, or one of `names` (separated by commas). With
 * any other name, its owner may have pointed it at this machine (DNS rebinding). */
bool same_site_knows_host(const struct http_request *request, const char *names);

/* Returns whether a browser makes the request for a page of another origin. With `allows_links`,
 * following a link to the console does not count. */
bool same_site_is_foreign(const struct http_request *request, bool allows_links);

#endif
