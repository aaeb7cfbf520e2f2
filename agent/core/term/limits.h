/* limits.h - the leader's timeouts and limits. */
#ifndef SKEIN_AGENT_CORE_TERM_LIMITS_H
#define SKEIN_AGENT_CORE_TERM_LIMITS_H

#define LEADER_RESEND_MS 2000    /* start, query and look, until there is an answer that counts */
#define LEADER_SILENT_MS 10000   /* a source that long without an answer: look at the destination */
#define LEADER_PROOF_MS 10000    /* both sides must look the same that long to decide without it */
#define LEADER_UNKNOWN_MS 600000 /* undecided that long: an operator is needed */
#define LEADER_HELD_UP_MS 120000 /* a host that long away holds up no moves between others */
#define LEADER_STALLED_MS 300000 /* longer than all attempts to start an action take */
#define LEADER_ATTEMPTS 4        /* permits an action gets before it has failed */
#define LEADER_ATTEMPTS_LATE 8   /* ... where its source, a busy host, had no time to begin */
#define LEADER_RETRY_MS 2000     /* before the second one, twice that before the third ... */
#define LEADER_RETURN_MS 15000   /* a host that is away after an attempt gets this to come back */
/* of the world: policies leave a VM alone after a move, well or not */
#define LEADER_COOLDOWN_MS 60000
/* evaluations in a row before a waiting plan is replaced or dropped ... */
#define LEADER_DISAGREED 3
#define LEADER_STAND_MS 30000 /* ... and so much time between the first and the last of them */
/* until hosts have told where VMs are after a plan: policies wait for it */
#define LEADER_SEEN_MS 6000
/* How long a new leader waits for the first report of each host. */
#define LEADER_FIRST_REPORTS_MS (2 * (msec)LEADER_SEEN_MS)
#define LEADER_UNSEEN_MS 20000  /* by then, a new leader has heard of every running host */
#define LEADER_STOPPED_MS 45000 /* without planning for this long, the health has an error */
#define LEADER_SETTLE_MS 30000  /* of the world: a policy rests after its plan was carried out */
/* An action that validation refuses for this long is cancelled. Five observations of a host: one
 * outlying measurement must not cost an approval. */
#define LEADER_INVALID_MS 15000
/* A policy that moves nothing for this long is blocked: longer than a host needs to cool after a
 * plan, or, if a cooldown refuses its moves, than the shipped policies' cooldowns. */
#define LEADER_BLOCKED_MS ((msec)15 * 60000)
#define LEADER_BLOCKED_COOLDOWN_MS ((msec)35 * 60000)
#define LEADER_CHECK_FINDINGS 3 /* of a body that the checker refused, in the audit */

#define LEADER_PROPOSAL_MS 10000   /* a proposal without an answer for so long may be made again */
#define LEADER_EVALUATION_MS 60000 /* likewise an evaluation */
#define LEADER_HOME_MS 5000        /* between two plannings of what comes home */
#define LEADER_REVISIT_MS 10000
#define LEADER_KEY_SIZE 160
#define LEADER_TEXT_MAX 1000 /* bytes of a reason or message in an entry */

#endif
