/* self_approval.h - request and approve in one command, if the roster allows self-approval.
 *
 * A command approves its own plans only on a terminal, or with both --yes and --wait. In all other
 * cases the plan waits, so that scripts can request a plan first and approve it later. */
#ifndef SKEIN_AGENT_CTL_PLAN_SELF_APPROVAL_H
#define SKEIN_AGENT_CTL_PLAN_SELF_APPROVAL_H

#include "agent/ctl/common/sign.h"
#include "agent/ctl/plan/wait.h"
#include "proto/base/hash.h"

#define SELF_APPROVAL_HELP                                                                         \
    "If the roster allows self-approval, as it does after skein setup, the command shows the\n"    \
    "plan, asks once, and runs the plan. In a script, use --yes --wait for the same result.\n"     \
    "Otherwise the plan waits for skein plan approve.\n\n"

#define WIDE_PLAN_ENTRY                                                                            \
    HELP_ENTRY("-o wide", "also show the tuning of each migration, and the plan's digest")

struct self_approval {
    const struct cli *cli;
    const struct signer *signer;
    bool enabled;          /* this command approves its plans */
    bool ask;              /* the user must confirm first */
    bool possible;         /* the roster allows self-approval, whatever the options are */
    const json_t *printed; /* borrowed; see plan_view_for_requester() */
    msec announced;        /* the lifetime of approvals that was printed last, or 0 */
};

/* Borrows cli and signer. */
struct self_approval self_approval_open(const struct cli *cli, const struct signer *signer,
                                        const struct sign_args *sign, const struct wait_args *wait);

/* Fetches a plan and verifies its digest. *ret is safe to print. */
int plan_fetch_verified(const struct cli *cli, const char *id, json_t **ret,
                        char ret_digest[HASH_HEX_SIZE], struct err *err);
/* Prints the lifetime of the user's approval, and warns if a signature expires before the plan is
 * predicted to end. Returns the lifetime that the plan needs, for sign_post_for(). *announced is
 * the lifetime that was printed last, which is not printed again. */
msec plan_announce_approval(FILE *to, const json_t *doc, const struct signer *signer,
                            msec *announced);

/* Shows and approves a waiting plan of a drain or restore that the user has confirmed. The
 * confirmation covers the actions whose member `side` ("from" or "to") is one of the hosts; a plan
 * with other migrations needs another confirmation. A refusal is printed and clears a->enabled.
 * Returns false after a temporary error, such as an election: call it again. */
bool self_approve_for_hosts(struct self_approval *a, const char *id, const char *side,
                            const char *const *hosts, size_t n_hosts);

/* Continues after the agent has answered a request with a plan: confirms, approves and follows the
 * plan, or else calls wait_answered(). Returns the exit status. */
int self_approve_request(struct self_approval *a, const json_t *answer,
                         const struct wait_args *wait);

/* Tells the user how to run the next request in one step, if that is possible. */
void self_approval_hint(const struct self_approval *a);

bool plan_awaits_approval(const json_t *doc);
bool plan_approved_by(const json_t *doc, const char *person);
/* Returns the command that approves, rejects, cancels, pauses or resumes the verified plan. */
json_t *plan_make_vote(const char *type, const json_t *doc, const char *digest, bool rollback);

#endif
