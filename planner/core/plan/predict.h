/* predict.h - how long a migration takes, how long the guest stands still, how much crosses the
 * link, and the way chosen for it. Pure.
 * Pre-copy as a geometric series: round k copies what was dirtied during round k-1, never more than
 * the writable working set (Akoush et al., MASCOTS 2010; Strunk, 2012).
 *
 * What was measured corrects it: a link that carried less than it is said to is reckoned as it was,
 * and a VM that sent more or less than the series says (at the rate it had then) is reckoned by the
 * same factor the next time. */
#ifndef SKEIN_PLANNER_CORE_PLAN_PREDICT_H
#define SKEIN_PLANNER_CORE_PLAN_PREDICT_H

#include "planner/core/constraints/problem.h"

#define PREDICT_PREPARATION_CPU_MS 500 /* how long preparing a migration occupies a CPU core */

/* out_count and in_count: moves of the same step that share the source's and destination's link. */
void predict_move(const struct model *m, int vm, int from, int to, bool copy_storage,
                  int64_t out_count, int64_t in_count, struct migration_choice *ret_how,
                  struct planner_estimate *ret);

/* Like predict_move(), for an action of the problem. Optional work gets only a share of the link.
 */
void predict_action(const struct planner_problem *p, bool copy_storage, int64_t out_count,
                    int64_t in_count, struct planner_action *a);

/* Estimates migration `a` again after a change. `a` is one of the step's n actions, or a copy.
 * If the change made a single connection unsafe (model/rekey.h), `a` gets parallel connections. */
void predict_again(const struct model *m, const struct planner_action *step, int n,
                   struct planner_action *a);

/* Like predict_again(), but assumes that `sharing` migrations use each of the action's links. */
void predict_migration_time_on_shared_link(const struct model *m, int64_t sharing,
                                           struct planner_action *a);

/* Estimates an action of the type PLAN_PREPARE_COPY, which reads and sends at the same time. */
void predict_preparation(const struct model *m, struct planner_action *a);

bool predict_migration_supports_zstd(const struct model *m, const struct model_vm *vm, int from,
                                     int to);
bool predict_vm_has_migration_settings_tag(const struct model_vm *vm); /* see model/way.h */
/* Returns true if the single connection that a request, a tag or a policy chose is not used. */
bool predict_replaces_single_connection(const struct model *m, const struct planner_action *a);
/* Names the origin of a limit of the kind SPEED_BOUND_SETTING, for example "the request". */
const char *predict_describe_bandwidth_setting(const struct model *m,
                                               const struct planner_action *a);
/* Returns true if the link's speed is configured, or the migration crosses sites. */
bool predict_link_speed_is_known(const struct model *m, const struct planner_action *a);
/* Returns true if the action uses a link whose speed is not configured, observed or measured. */
bool predict_action_assumes_link_speed(const struct model *m, const struct planner_action *a);
/* Returns the rate that the migration is expected to get if it is alone on its links. */
int64_t predict_link_mib_s(const struct model *m, const struct planner_action *a);

/* Returns the duration of a step of n > 0 migrations, allowing for migrations that have to queue
 * for a concurrency slot or for a link's bandwidth budget. */
int64_t predict_step_duration_ms(const struct model *m, const struct planner_action *step, int n);

/* Returns true if the migration ends within its downtime limit and without throttling the guest,
 * while `sharing` migrations use its links. */
bool predict_converges(const struct model *m, const struct planner_action *a, int64_t sharing);

/* Returns true if the VM dirties memory so fast that a migration over its host's link would need
 * throttling, or would send the memory several times. */
bool predict_migration_converges_slowly(const struct model *m, int vm);

/* As predict_move(), for a way that a person chose, alone on its links; *how as predict_move() left
 * it. A requested bandwidth replaces the default, up to the admin's cap. */
void predict_as_asked(const struct model *m, int vm, int from, int to,
                      const struct migration_choice *asked, struct migration_choice *how,
                      struct planner_estimate *ret);

#endif
