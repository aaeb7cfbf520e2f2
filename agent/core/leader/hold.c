/* leader/hold.c - stability: what a policy wants must have been wanted for a while, so that a spike
 * in what is measured moves nothing. A new planner begins to count anew. */
#include "agent/core/leader/leader_priv.h"

void leader_wanted(struct evaluator *e, const struct step *s)
{
    if (e->wanted++ == 0)
        e->wanted_since = moment_world(&s->now);
}

void leader_unwanted(struct evaluator *e)
{
    e->wanted = 0;
}

/* What protects people's machines, or what people wait for, does not wait. */
static bool is_urgent(const char *class)
{
    return strcmp(class, "safety") == 0 || strcmp(class, "drain") == 0 ||
           strcmp(class, "user") == 0;
}

char *leader_held(const struct leader *d, const struct step *s, const struct evaluator *e,
                  const struct evaluated *answer, const char *class)
{
    unsigned runs = MAX(d->conf->policy_agreement, answer->agreement);
    msec hold = MAX(d->conf->policy_hold, answer->hold);
    msec held = sat_sub(moment_world(&s->now), e->wanted_since);
    if (is_urgent(class) || (e->wanted >= runs && held >= hold))
        return NULL;
    if (e->wanted < runs)
        return xasprintf(
            "the policy has proposed the plan in %u of the required %u consecutive evaluations",
            e->wanted, runs);
    return xasprintf("wanted for %lld of %lld s", (long long)held / 1000, (long long)hold / 1000);
}
