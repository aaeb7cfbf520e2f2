/* probes.h - fresh proof that a host's agent runs. Pure.
 *
 * A host that has lost power looks alive for up to 15 seconds. Before a step that relies on a host,
 * the leader therefore asks it, and counts only the answer to a question from after the decision.
 */
#ifndef SKEIN_AGENT_CORE_TERM_PROBES_H
#define SKEIN_AGENT_CORE_TERM_PROBES_H

#include "agent/core/base/step.h"

/* A running host answers within this time, and an answer counts for no longer. */
#define PROBE_TIMEOUT_MS 3000

struct probe;

struct probes {
    struct probe *items; /* owned; one for each host that was ever asked */
    size_t n, cap;
};

void probes_done(struct probes *probes);

/* The questions for one decision. Everything is borrowed. */
struct probe_round {
    struct probes *probes;
    struct step *s;
    msec since; /* mono */
};

/* For a decision that the leader repeats until it can act. Renews *since if that is 0 or too old.
 */
struct probe_round probes_continue_round(struct probes *probes, struct step *s, msec *since);

/* Returns true if the host has answered in this round. Otherwise it is asked, so call again soon.
 */
bool probes_confirm(const struct probe_round *round, const char *host);

/* After probes_confirm() has returned false: true if the host has missed repeated questions, and
 * false if its answer may just be on its way. */
bool probes_is_overdue(const struct probe_round *round, const char *host);

/* Returns false if the reply belongs to another request. */
bool probes_take_reply(struct probes *probes, const char *from, const Skein__Reply *reply);

#endif
