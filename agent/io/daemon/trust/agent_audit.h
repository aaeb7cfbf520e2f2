/* agent_audit.h - the agent's audit beyond its own disk: the notary, its anchors, and the events
 * that peers tell each other. One object that agent.c opens, feeds and closes.
 * Belongs to the loop thread. */
#ifndef SKEIN_AGENT_IO_DAEMON_TRUST_AGENT_AUDIT_H
#define SKEIN_AGENT_IO_DAEMON_TRUST_AGENT_AUDIT_H

#include <jansson.h>

#include "agent/core/node.h"
#include "agent/io/audit/notary.h"

struct agent_audit; /* opaque */

struct agent;

int agent_audit_open(struct agent *agent, struct agent_audit **ret, struct err *err);
struct notary *agent_audit_notary(const struct agent_audit *a);
void agent_audit_stop(struct agent_audit *a); /* nothing goes out any more; closes its handles */
void agent_audit_free(struct agent_audit *a); /* after the loop has run out */

void agent_audit_tick(struct agent_audit *a, struct moment now);
/* A record of this host's that is on the disk now, in their order. */
void agent_audit_recorded(struct agent_audit *a, const json_t *record);
/* AUDIT and EVENT frames. */
void agent_audit_frame(struct agent_audit *a, struct moment now, const char *host,
                       const Skein__Frame *frame);
void agent_audit_peer(struct agent_audit *a, const char *host, bool up);
/* To every linked peer. */
void agent_audit_tell_all(struct agent_audit *a, const Skein__Frame *frame);
bool agent_audit_call(struct agent_audit *a, struct moment now, uint64_t token,
                      const Skein__ApiCall *call);

#endif
