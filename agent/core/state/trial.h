/* trial.h - applies commands to a copy of the state, to learn whether the voters accept them. Pure.
 */
#ifndef SKEIN_AGENT_CORE_STATE_TRIAL_H
#define SKEIN_AGENT_CORE_STATE_TRIAL_H

#include "agent/core/state/state.h"

/* The parts of the state that can be large, and are copied only if a command depends on them. */
struct trial_needs {
    const char (*plans)[PLAN_ID_SIZE];
    size_t n_plans;
    bool settings, inventory, roll;
    const json_t *only_keys; /* the commands depend on no other settings and tags; may be NULL */
};

/* The copy has no history, and borrows the agreed roster from st. Free it with trial_free(). */
int trial_new(const struct state *st, const struct trial_needs *needs, struct state **ret,
              struct err *err);
void trial_free(struct state *trial);
DEFINE_CLEANUP(struct state, trial_free)

/* Returns the voters' refusal of an unsigned command, if it conflicts with the state at this time.
 * `source` is the text of the policy version that the command names, or NULL. */
int trial_check_command(const struct state *st, const struct trust_command *c, const json_t *source,
                        msec wall, struct err *err);
/* Returns true if that check copies the inventory of all VMs. */
bool trial_needs_inventory(const json_t *command);

/* votes.c: applies a command whose signature has been verified. */
int state_apply_command(struct state *st, const struct trust_command *c,
                        const Skein__EnvelopePut *put, struct err *err);

#endif
