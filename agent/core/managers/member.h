/* member.h - a host that belongs to another manager. Pure.
 *
 * It asks one of the holders of the credentials what the manager knows of it, again and again, and
 * the next one when that is silent or has no news. Only the holders that its own configuration
 * names are believed. With each question it says whether it is closed (cordon, drain,
 * maintenance, standby), so that the manager learns of that, too. */
#ifndef SKEIN_AGENT_CORE_MANAGERS_MEMBER_H
#define SKEIN_AGENT_CORE_MANAGERS_MEMBER_H

#include "agent/core/base/step.h"
#include "agent/core/orders/admin.h"

struct member; /* opaque */

struct member *member_new(const struct node_conf *conf);
void member_free(struct member *m); /* NULL is fine */

struct member_host {
    const struct admin *orders; /* of people; NULL: they are not known yet */
    bool busy;                  /* a VM leaves or arrives */
    bool sleeps;                /* or is about to */
};

void member_tick(struct member *m, struct step *s, const struct member_host *host);
msec member_deadline(const struct member *m);
/* True: it was the answer to its question, and there is news: observe again. */
bool member_reply(struct member *m, struct step *s, const char *from, const Skein__Reply *reply);

/* Lays what it has heard over an observation of this host (part.h). */
void member_lay_over(struct member *m, const struct step *s, Skein__HostDetail *detail);
/* Returns why this host has no current data from the manager, or NULL. The caller frees it. */
char *member_problem(const struct member *m, const struct node_manager *conf, msec mono);
/* The holder that answered last: whom to ask for a move; "": none has. */
const char *member_holder(const struct member *m);

#endif
