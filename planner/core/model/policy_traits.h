/* policy_traits.h - in which decisions a policy takes part, without running Lua. Pure.
 *
 * The leader records a version's hooks when it is activated. A search of the source stands in if
 * there is no record: until that is committed, for a version that does not load, and in a cluster
 * or a snapshot of version 0.7. It errs towards a trait that the policy lacks, which costs time.
 * Assuming every trait instead would let a policy that does not load refuse all migrations. */
#ifndef SKEIN_PLANNER_CORE_MODEL_POLICY_TRAITS_H
#define SKEIN_PLANNER_CORE_MODEL_POLICY_TRAITS_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#define POLICY_MEMORY_MAX 16384 /* bytes of c.memory, as JSON */

struct policy_traits {
    bool has_trigger;
    bool has_shared_hooks; /* allow, prefer or limits */
    bool has_plan;         /* which can keep hosts awake */
    bool guards;           /* its filter or its rules bind other policies */
};

struct policy_traits policy_traits_from_hooks(char *const *hooks, size_t n_hooks, bool guards);
struct policy_traits policy_traits_from_source(const char *source, size_t len);
/* Takes a manifest, or an item {"source", "hooks", "guards"} of a snapshot's guards. */
struct policy_traits policy_traits_from_json(const json_t *item);

/* Returns true if the policy affects other decisions than its own plans. Snapshots contain the
 * sources of such policies. */
static inline bool policy_traits_affect_others(struct policy_traits traits)
{
    return traits.has_shared_hooks || traits.has_plan || traits.guards;
}

#endif
