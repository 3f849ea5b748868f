/* announcer.h: makes the proxy a known member at its name servers.
 *
 * Facts: docs/internals/protocol/members.md. Thread: loop. All but announcer_new() accept NULL.
 */
#ifndef SKYLARK_PROXY_ROUTING_ANNOUNCER_H
#define SKYLARK_PROXY_ROUTING_ANNOUNCER_H

struct announcer;
struct proxy;

/* Copies both texts. */
struct announcer *announcer_new(struct proxy *proxy, const char *name, const char *address);
/* A connection to a name server has closed, and with it that server's way to ask the proxy. */
void announcer_note_closed(struct announcer *announcer);
/* Tells the name servers that the proxy shuts down in order. */
void announcer_leave(struct announcer *announcer);
/* Must follow the end of the proxy's connections to the name servers. */
void announcer_free(struct announcer *announcer);

#endif
