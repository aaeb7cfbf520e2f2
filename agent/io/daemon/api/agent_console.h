/* agent_console.h - the web page at this agent's HTTPS address, and who is signed in there by a
 * passkey. Signing in lets one look; whatever changes something is signed by itself, so that a
 * stolen session orders nothing. Sessions live in memory and end with the agent. */
#ifndef SKEIN_AGENT_IO_DAEMON_API_AGENT_CONSOLE_H
#define SKEIN_AGENT_IO_DAEMON_API_AGENT_CONSOLE_H

#include "agent/io/certificates/trust_store.h"
#include "agent/io/http/http.h"
#include "proto/base/units.h"

struct console; /* opaque; belongs to the loop thread */

struct console *console_new(const struct trust_store *trust, const char *host); /* borrows trust */
void console_free(struct console *c);                                           /* NULL is fine */

/* Paths that answer everybody: the page's files, and /console/session. */
bool console_serves(const char *path);
/* GET /console/session: who looks, and the challenge to sign; POST: an assertion over it, which
 * begins a session. guest: whoever the door knows already, or "". */
void console_call(struct console *c, struct http *http, uint64_t token, const char *guest,
                  msec wall, const Skein__ApiCall *call);
/* Whose session is that? ERR_UNAUTHENTICATED: nobody's, or it is over; judged by today's roster. */
int console_admit(struct console *c, const char *cookie, msec wall, char ret_name[NAME_SIZE],
                  struct err *err);

#endif
